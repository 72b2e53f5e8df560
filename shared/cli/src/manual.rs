//! Generates a man page for each command: `clap_mangen` renders its definition, and the caller adds sections.

use std::io::{self, Write};

use clap::{Arg, Command};
use clap_mangen::Man;
use roff::{Roff, bold, roman};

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
    /// A page for the program and for each of its commands, and a link for each alias.
    pub fn pages(&self) -> Vec<Page> {
        let mut tree = self.command.clone().disable_help_subcommand(true);
        tree.build();
        let mut pages = Vec::new();
        self.pages_of(&tree, None, &mut pages);
        pages
    }

    fn pages_of(&self, command: &Command, parent: Option<&str>, pages: &mut Vec<Page>) {
        let name = name_of(command);
        pages.push(self.page(command, parent));
        for child in command.get_subcommands().filter(|child| !child.is_hide_set()) {
            self.pages_of(child, Some(name), pages);
            let link = |alias| Page::link(&format!("{name}-{alias}"), name_of(child));
            pages.extend(child.get_visible_aliases().map(link));
        }
    }

    fn page(&self, command: &Command, parent: Option<&str>) -> Page {
        let man = Man::new(for_page(command.clone(), parent));
        let (explained, sections): (Vec<_>, Vec<_>) = (self.sections)(name_of(command))
            .into_iter()
            .partition(|section| matches!(section, Section::Examples(_)));
        let mut before = Roff::new();
        // Examples with descriptions replace those from the help.
        if explained.is_empty() {
            examples(&mut before, command);
        }
        explained.into_iter().for_each(|section| section.write(&mut before, parent));
        let mut after = Roff::new();
        if parent.is_some() {
            global_options(&mut after, command);
        }
        commands(&mut after, command, &sections);
        sections.into_iter().for_each(|section| section.write(&mut after, parent));

        let body = [
            rendered(|out| man.render_name_section(out)),
            rendered(|out| man.render_synopsis_section(out)),
            rendered(|out| man.render_description_section(out)),
            rendered(|out| before.to_writer(out)),
            rendered(|out| man.render_options_section(out)),
            rendered(|out| after.to_writer(out)),
        ];
        let mut page = Page::of_manual(name_of(command), "1", Roff::new());
        page.contents.extend(body);
        page
    }
}

/// Adapts a command to `clap_mangen`, which omits aliases, and would list every option in the synopsis.
fn for_page(mut command: Command, parent: Option<&str>) -> Command {
    let usage = command.render_usage().to_string();
    let aliases: Vec<&str> = command.get_visible_aliases().collect();
    let mut description =
        command.get_long_about().or(command.get_about()).map_or_default(ToString::to_string);
    if !aliases.is_empty() {
        description = format!("{description}\n\nAliases: `{}`", aliases.join(", "));
    }
    let adapted = |argument: Arg| {
        let is_hidden = argument.is_hide_set() || parent.is_some() && is_global(&argument);
        // `clap_mangen` omits a description that `-h` omits.
        argument.hide(is_hidden).hide_short_help(false)
    };
    command
        .override_usage(usage.trim_start_matches("Usage:").to_owned())
        .long_about(description)
        .mut_args(adapted)
}

/// Renders sections without the preamble that `roff` repeats for each, and sets `code` in bold.
fn rendered(write: impl FnOnce(&mut dyn Write) -> io::Result<()>) -> String {
    let mut bytes = Vec::new();
    write(&mut bytes).expect("writing to memory cannot fail");
    let text = String::from_utf8_lossy(&bytes).replace(&Roff::new().render(), "");
    // `mandoc` warns of the breaks before a list of possible values.
    let text = text.replace(".br\n\n.br\n", "\n");
    text.split_inclusive('\n').map(with_code_in_bold).collect()
}

fn with_code_in_bold(line: &str) -> String {
    if !line.matches('`').count().is_multiple_of(2) {
        return line.to_owned();
    }
    let fonts = [r"\fR", r"\fB"].into_iter().cycle();
    fonts.zip(line.split('`')).flat_map(<[&str; 2]>::from).skip(1).collect()
}

/// The page name, such as `dynamo-ctl-plan-commit`.
fn name_of(command: &Command) -> &str {
    command.get_display_name().unwrap_or_else(|| command.get_name())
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

/// Refers to the program's page for the options that all commands accept.
fn global_options(roff: &mut Roff, command: &Command) {
    let global = command.get_arguments().filter(|argument| is_global(argument) && !argument.is_hide_set());
    let names: Vec<String> =
        global.filter_map(|argument| Some(format!("--{}", argument.get_long()?))).collect();
    if !names.is_empty() {
        let program = command.get_bin_name().and_then(|name| name.split(' ').next()).unwrap_or_default();
        roff.control("SH", ["GLOBAL OPTIONS"]);
        roff.text([roman(format!("{}: see `{program}`(1).", names.join(", ")))]);
    }
}

/// Lists the subcommands, under the headings of their groups.
fn commands(roff: &mut Roff, command: &Command, sections: &[Section]) {
    if !command.has_subcommands() {
        return;
    }
    roff.control("SH", ["COMMANDS"]);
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
        roff.text([roman(child.get_about().map_or_default(ToString::to_string))]);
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
    roff.control("SH", ["EXAMPLES"]);
    verbatim(roff, &examples.iter().map(|line| continued(line)).collect::<Vec<_>>().join("\n"));
}

impl Section {
    fn write(self, roff: &mut Roff, parent: Option<&str>) {
        match self {
            Self::Examples(examples) => {
                roff.control("SH", ["EXAMPLES"]);
                for (at, (purpose, lines)) in examples.iter().enumerate() {
                    if at > 0 {
                        roff.control("PP", []);
                    }
                    roff.text([roman(*purpose)]);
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
    roff.control("SH", [title]);
    for (term, meaning) in terms {
        roff.control("TP", []).text([bold(term.as_ref())]).text([roman(meaning.as_ref())]);
    }
}

fn see_also(roff: &mut Roff, pages: &[&str], parent: Option<&str>) {
    roff.control("SH", ["SEE ALSO"]);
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
            .arg(Arg::new("dry").short('n').long("dry-run").action(ArgAction::SetTrue).help("Only look"))
            .arg(Arg::new("as").long("as").required(true).value_parser(["guest", "member"]).help("As what"));
        let output = Arg::new("output")
            .short('o')
            .long("output")
            .global(true)
            .hide_short_help(true)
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
            "\\fBtool join\\fR [OPTIONS] \\-\\-as <as> <WHO>...\n",
            "\\fB\\-\\-weight\\fR \\fI<N>\\fR [default: 1]\nHow much",
            "\\fB\\-n\\fR, \\fB\\-\\-dry\\-run\\fR",
            "Aliases: \\fBadd\\fR",
            "Not before \\fBplan commit\\fR.",
            "\nguest\n",
            "\\-\\-output: see \\fBtool\\fR(1).",
            "tool join anna \\-\\-weight 2\n",
            ".SH \"SEE ALSO\"\n\\fBtool\\fR(1), \\fBother\\fR(1), \\fBtool.toml\\fR(5)\n",
        ] {
            assert!(page.contains(wanted), "no {wanted} in\n{page}");
        }
        assert!(page.find(".SH EXAMPLES") < page.find(".SH OPTIONS"), "{page}");
    }

    #[test]
    fn an_alias_links_to_the_page_of_its_command() {
        assert_eq!(page("tool-add.1"), ".so man1/tool-join.1\n");
    }

    #[test]
    fn only_a_pair_of_backticks_marks_code() {
        assert_eq!(with_code_in_bold("see `plan show` now"), r"see \fBplan show\fR now");
        assert_eq!(with_code_in_bold("a ` alone"), "a ` alone");
    }

    #[test]
    fn a_program_lists_its_commands() {
        let page = page("tool.1");
        assert!(page.contains("\nHow\n"), "{page}");
        assert!(page.contains("\\fBTOOL_OUTPUT\\fR environment variable"), "{page}");
        assert!(page.contains(".SH COMMANDS\n.TP\n\\fBtool\\-join\\fR(1)\nLet somebody in\n"), "{page}");
    }
}
