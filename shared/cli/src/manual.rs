//! Generates a man page for each command from its clap definition.

use clap::{Arg, Command};
use roff::{Inline, Roff, bold, italic, roman};

use crate::inline;
use crate::page::Page;

/// The help heading of options that all subcommands accept.
const GLOBAL: &str = "Global options";

/// The sources of a program's man pages.
pub struct Manual<'a> {
    pub command: Command,
    /// Returns the extra sections of a page, such as `dynamo-node-run`. They follow the generated ones.
    pub sections: &'a dyn Fn(&str) -> Vec<Section>,
}

/// A section of a manual page.
#[derive(Debug, Clone)]
pub enum Section {
    /// Pairs of a description and its command lines.
    Examples(&'static [(&'static str, &'static str)]),
    /// A title, and terms with their definitions.
    Terms(&'static str, &'static [(&'static str, &'static str)]),
    /// Like `Terms`, for entries computed at run time.
    List(&'static str, Vec<(String, String)>),
    /// Headings within the list of commands, each with the name of its first command.
    CommandGroups(Vec<(&'static str, &'static str)>),
    /// References such as `dynamo-node.toml(5)`. The section defaults to 1.
    SeeAlso(&'static [&'static str]),
}

impl Manual<'_> {
    /// A page for the program, and for each of its commands and their aliases.
    pub fn pages(&self) -> Vec<Page> {
        let mut tree = self.command.clone().disable_help_subcommand(true);
        tree.build();
        let mut pages = Vec::new();
        self.pages_of(&tree, None, &mut pages);
        pages
    }

    fn pages_of(&self, command: &Command, parent: Option<&str>, pages: &mut Vec<Page>) {
        let name = name_of(command);
        pages.push(self.page(command, &name, parent));
        for child in command.get_subcommands().filter(|child| !child.is_hide_set()) {
            self.pages_of(child, Some(&name), pages);
            // These are copies, because `man -l` cannot follow a `.so` link.
            for alias in child.get_visible_aliases() {
                pages.push(self.page(child, &format!("{name}-{alias}"), Some(&name)));
            }
        }
    }

    fn page(&self, command: &Command, name: &str, parent: Option<&str>) -> Page {
        let mut roff = Roff::new();
        heading(&mut roff, "NAME");
        let about = command.get_about().map_or_default(ToString::to_string);
        roff.text([roman(format!("{name} - {}", about.trim_end_matches('.')))]);
        heading(&mut roff, "SYNOPSIS");
        roff.text(synopsis(command));
        heading(&mut roff, "DESCRIPTION");
        let description = command.get_long_about().or(command.get_about());
        paragraphs(&mut roff, &description.map_or_default(ToString::to_string));
        let aliases: Vec<&str> = command.get_visible_aliases().collect();
        if !aliases.is_empty() {
            roff.control("PP", []).text([roman("Aliases: "), bold(aliases.join(", "))]);
        }
        let (explained, sections): (Vec<_>, Vec<_>) = (self.sections)(&name_of(command))
            .into_iter()
            .partition(|section| matches!(section, Section::Examples(_)));
        // Examples with descriptions replace those from the help.
        if explained.is_empty() {
            examples(&mut roff, command);
        }
        explained.into_iter().for_each(|section| section.write(&mut roff, parent));
        options(&mut roff, command, parent);
        commands(&mut roff, command, &sections);
        for section in sections {
            section.write(&mut roff, parent);
        }
        Page::of_manual(name, "1", roff)
    }
}

/// The page name, such as `dynamo-ctl-plan-commit`.
fn name_of(command: &Command) -> String {
    command.get_display_name().unwrap_or_else(|| command.get_name()).to_owned()
}

fn heading(roff: &mut Roff, title: &str) {
    // A title is a single argument even if it has several words.
    roff.control("SH", [title]);
}

fn paragraphs(roff: &mut Roff, text: &str) {
    for (at, paragraph) in text.split("\n\n").enumerate() {
        if at > 0 {
            roff.control("PP", []);
        }
        roff.text(inline::render_help(paragraph.trim()));
    }
}

/// Writes an indented, preformatted block.
pub(crate) fn verbatim(roff: &mut Roff, lines: &str) {
    roff.control("RS", ["4"]).control("nf", []);
    for line in lines.lines() {
        roff.text([roman(line)]);
    }
    roff.control("fi", []).control("RE", []);
}

fn is_global(argument: &Arg) -> bool {
    argument.get_help_heading() == Some(GLOBAL)
}

fn shown(command: &Command) -> impl Iterator<Item = &Arg> {
    command.get_arguments().filter(|argument| !argument.is_hide_set())
}

/// For example `dynamo-ctl put [OPTION]... KEY VALUE`.
fn synopsis(command: &Command) -> Vec<Inline> {
    let name = command.get_bin_name().unwrap_or_else(|| command.get_name());
    let mut line = vec![bold(name)];
    for option in shown(command).filter(|argument| !argument.is_positional() && argument.is_required_set()) {
        line.push(roman(" "));
        line.extend(option_syntax(option, "|"));
    }
    line.extend([roman(" ["), italic("OPTION"), roman("]...")]);
    for positional in command.get_positionals().filter(|argument| !argument.is_hide_set()) {
        let many = if takes_many(positional) { "..." } else { "" };
        line.push(roman(if positional.is_required_set() { " " } else { " [" }));
        line.push(italic(value_of(positional)));
        line.push(roman(format!("{many}{}", if positional.is_required_set() { "" } else { "]" })));
    }
    if command.has_subcommands() {
        line.extend([roman(" "), italic("COMMAND")]);
    }
    line
}

fn takes_many(argument: &Arg) -> bool {
    argument.get_num_args().is_some_and(|range| range.max_values() > 1)
        || matches!(argument.get_action(), clap::ArgAction::Append)
}

fn value_of(argument: &Arg) -> String {
    let names = argument.get_value_names().unwrap_or_default();
    if names.is_empty() {
        return argument.get_id().as_str().to_uppercase();
    }
    names.iter().map(clap::builder::Str::as_str).collect::<Vec<_>>().join(" ")
}

/// For example `-b, --bucket NAME`.
fn option_syntax(option: &Arg, between: &str) -> Vec<Inline> {
    let short = option.get_short().map(|short| format!("-{short}"));
    let long = option.get_long_and_visible_aliases().into_iter().flatten().map(|long| format!("--{long}"));
    let mut inlines: Vec<Inline> =
        short.into_iter().chain(long).flat_map(|name| [roman(between), bold(name)]).skip(1).collect();
    if option.get_action().takes_values() {
        let is_optional = option.get_num_args().is_some_and(|range| range.min_values() == 0);
        inlines.push(roman(if is_optional { "[=" } else { " " }));
        inlines.push(italic(value_of(option)));
        inlines.push(roman(if is_optional { "]" } else { "" }));
    }
    inlines
}

fn options(roff: &mut Roff, command: &Command, parent: Option<&str>) {
    let own: Vec<&Arg> = shown(command).filter(|argument| !is_global(argument)).collect();
    if !own.is_empty() {
        heading(roff, "OPTIONS");
        let (positionals, options): (Vec<&Arg>, Vec<&Arg>) =
            own.iter().partition(|argument| argument.is_positional());
        for argument in positionals.into_iter().chain(options) {
            option(roff, argument);
        }
    }
    let global: Vec<&Arg> = shown(command).filter(|argument| is_global(argument)).collect();
    if !global.is_empty() {
        heading(roff, "GLOBAL OPTIONS");
        if parent.is_none() {
            return global.into_iter().for_each(|argument| option(roff, argument));
        }
        let program = command.get_bin_name().and_then(|name| name.split(' ').next()).unwrap_or_default();
        let names: Vec<String> =
            global.iter().filter_map(|argument| Some(format!("--{}", argument.get_long()?))).collect();
        roff.text([roman(format!("{}: see ", names.join(", "))), bold(program), roman("(1).")]);
    }
}

fn option(roff: &mut Roff, argument: &Arg) {
    roff.control("TP", []);
    if argument.is_positional() {
        roff.text([italic(value_of(argument))]);
    } else {
        roff.text(option_syntax(argument, ", "));
    }
    let long = argument.get_long_help();
    let help = long.or(argument.get_help()).map_or_default(ToString::to_string);
    for (at, paragraph) in help.split("\n\n").enumerate() {
        if at > 0 {
            roff.control("IP", []);
        }
        let mut line = inline::render_help(paragraph.trim());
        if at == 0 {
            line.extend(default_and_variable(argument));
        }
        roff.text(line);
    }
    values(roff, argument);
}

fn default_and_variable(argument: &Arg) -> Vec<Inline> {
    let mut inlines = Vec::new();
    let defaults: Vec<String> =
        argument.get_default_values().iter().map(|value| value.to_string_lossy().into_owned()).collect();
    if !defaults.is_empty() && argument.get_action().takes_values() && !argument.is_hide_default_value_set() {
        inlines.push(roman(format!(" [default: {}]", defaults.join(" "))));
    }
    if let Some(variable) = argument.get_env() {
        inlines.extend([roman(" [environment: "), bold(variable.to_string_lossy()), roman("]")]);
    }
    inlines
}

fn values(roff: &mut Roff, argument: &Arg) {
    let possible = argument.get_possible_values();
    let shown: Vec<_> = possible.iter().filter(|value| !value.is_hide_set()).collect();
    if shown.is_empty() || !argument.get_action().takes_values() || argument.is_hide_possible_values_set() {
        return;
    }
    roff.control("RS", []);
    for value in shown {
        let help = value.get_help().map_or_default(ToString::to_string);
        roff.control("TP", []).text([bold(value.get_name())]).text(inline::render_help(&help));
    }
    roff.control("RE", []);
}

fn commands(roff: &mut Roff, command: &Command, sections: &[Section]) {
    if !command.has_subcommands() {
        return;
    }
    heading(roff, "COMMANDS");
    for child in command.get_subcommands().filter(|child| !child.is_hide_set()) {
        for section in sections {
            if let Section::CommandGroups(groups) = section
                && let Some((title, _)) = groups.iter().find(|(_, first)| *first == child.get_name())
            {
                roff.control("SS", [*title]);
            }
        }
        roff.control("TP", []);
        roff.text([bold(name_of(child)), roman("(1)")]);
        roff.text(inline::render_help(&child.get_about().map_or_default(ToString::to_string)));
    }
}

/// The example lines of a command's help, without their heading.
pub fn examples_of(command: &Command) -> Vec<String> {
    let help = command.get_before_help().map_or_default(ToString::to_string);
    help.replace("\\\n    ", "").lines().skip(1).map(|line| line.trim().to_owned()).collect()
}

/// Continues a command with backslashes, so that it can be pasted from a terminal of 80 columns.
pub fn continued(command: &str) -> String {
    /// Leaves room for a man page's margins, and the backslash.
    const WIDTH: usize = 66;
    let mut quote = None;
    let mut lines = vec![String::new()];
    let words = command.split_inclusive(|letter| {
        if quote.map_or("'\"".contains(letter), |open| open == letter) {
            quote = quote.xor(Some(letter));
        }
        letter == ' ' && quote.is_none()
    });
    for word in words {
        match lines.last_mut() {
            Some(line) if line.len() + word.len() <= WIDTH => line.push_str(word),
            _ => lines.push(word.to_owned()),
        }
    }
    lines.join("\\\n  ")
}

fn examples(roff: &mut Roff, command: &Command) {
    let examples = examples_of(command);
    if examples.is_empty() {
        return;
    }
    heading(roff, "EXAMPLES");
    verbatim(roff, &examples.iter().map(|line| continued(line)).collect::<Vec<_>>().join("\n"));
}

impl Section {
    fn write(self, roff: &mut Roff, parent: Option<&str>) {
        match self {
            Self::Examples(examples) => {
                heading(roff, "EXAMPLES");
                for (at, (purpose, lines)) in examples.iter().enumerate() {
                    if at > 0 {
                        roff.control("PP", []);
                    }
                    roff.text(inline::render_help(purpose));
                    roff.control("PP", []);
                    verbatim(roff, lines);
                }
            }
            Self::Terms(title, terms) => list(roff, title, terms),
            Self::List(title, terms) => list(roff, title, &terms),
            Self::CommandGroups(_) => {}
            Self::SeeAlso(pages) => see_also(roff, pages, parent),
        }
    }
}

fn list<T: AsRef<str>>(roff: &mut Roff, title: &str, terms: &[(T, T)]) {
    heading(roff, title);
    for (term, meaning) in terms {
        roff.control("TP", []).text([bold(term.as_ref())]).text(inline::render_help(meaning.as_ref()));
    }
}

fn see_also(roff: &mut Roff, pages: &[&str], parent: Option<&str>) {
    heading(roff, "SEE ALSO");
    let others = pages.iter().copied().filter(|page| Some(*page) != parent);
    let references = parent.into_iter().chain(others).map(|page| {
        let (name, section) = page.trim_end_matches(')').split_once('(').unwrap_or((page, "1"));
        [bold(name), roman(format!("({section})"))]
    });
    roff.text(references.collect::<Vec<_>>().join(&roman(", ")));
}

#[cfg(test)]
mod tests {
    use clap::ArgAction;

    use super::*;

    fn page(name: &str) -> String {
        let join = Command::new("join")
            .visible_alias("add")
            .about("Let somebody in")
            .long_about("Let somebody in.\n\nNot before `plan commit`.")
            .before_help("Examples:\n  tool join anna\n  tool join anna --weight 2")
            .arg(Arg::new("who").value_name("WHO").required(true).action(ArgAction::Append).help("Who"))
            .arg(Arg::new("weight").long("weight").value_name("N").default_value("1").help("How much"))
            .arg(
                Arg::new("dry")
                    .short('n')
                    .long("dry-run")
                    .visible_alias("check")
                    .action(ArgAction::SetTrue)
                    .help("Only look"),
            )
            .arg(Arg::new("as").long("as").required(true).value_parser(["guest", "member"]).help("As what"));
        let output = Arg::new("output")
            .short('o')
            .long("output")
            .global(true)
            .help_heading(GLOBAL)
            .env("TOOL_OUTPUT")
            .help("How");
        let tool = Command::new("tool").about("A tool").arg(output).subcommand(join);
        let sections = |_: &str| vec![Section::SeeAlso(&["other", "tool.toml(5)"])];
        let pages = Manual { command: tool, sections: &sections }.pages();
        pages.into_iter().find(|page| page.name == name).unwrap().contents
    }

    #[test]
    fn man_page_covers_the_command_definition() {
        let page = page("tool-join.1");
        for wanted in [
            ".TH TOOL-JOIN 1 ",
            "tool\\-join \\- Let somebody in\n",
            "\\fB\\-\\-weight\\fR \\fIN\\fR",
            "\\fB\\-n\\fR, \\fB\\-\\-dry\\-run\\fR, \\fB\\-\\-check\\fR",
            "Aliases: \\fBadd\\fR",
            " \\fB\\-\\-as\\fR \\fIAS\\fR",
            "\\fIWHO\\fR...",
            "Not before \\fBplan commit\\fR.",
            "How much [default: 1]",
            "\\fBguest\\fR",
            "\\-\\-output: see \\fBtool\\fR(1).",
            "tool join anna \\-\\-weight 2\n",
            ".SH \"SEE ALSO\"\n\\fBtool\\fR(1), \\fBother\\fR(1), \\fBtool.toml\\fR(5)\n",
        ] {
            assert!(page.contains(wanted), "no {wanted} in\n{page}");
        }
        assert!(page.find(".SH EXAMPLES") < page.find(".SH OPTIONS"), "{page}");
    }

    #[test]
    fn an_alias_has_the_page_of_its_command() {
        let [alias, command] = ["tool-add.1", "tool-join.1"].map(page);
        assert!(alias.contains("tool\\-add \\- Let somebody in\n"), "{alias}");
        assert_eq!(alias.split_once("SYNOPSIS").unwrap().1, command.split_once("SYNOPSIS").unwrap().1);
    }

    #[test]
    fn a_program_lists_its_commands() {
        let page = page("tool.1");
        assert!(page.contains("[environment: \\fBTOOL_OUTPUT\\fR]"), "{page}");
        assert!(page.contains(".SH COMMANDS\n.TP\n\\fBtool\\-join\\fR(1)\nLet somebody in\n"), "{page}");
    }
}
