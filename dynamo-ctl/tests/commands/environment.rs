//! Empty or invalid environment variables, and an unwritable standard output.

use dynamo_testkit::{Lab, Output};

fn shell(lab: &Lab, line: &str, variables: &[(&str, &str)]) -> Output {
    lab.shell_in(lab.path(), line, variables)
}

/// Compose files, unit files and build systems often set empty variables.
#[test]
fn empty_variable_counts_as_unset() {
    let lab = Lab::new();
    let names = ["DYNAMO_PROFILE", "DYNAMO_CONFIG", "DYNAMO_TIMEOUT", "DYNAMO_OUTPUT", "DYNAMO_BUCKET"];
    for name in names {
        let shown = shell(&lab, "dynamo-ctl config show --origin", &[(name, "")]);
        assert_eq!(shown.code, 0, "{name}: {shown:?}");
        assert!(!shown.text().contains("environment"), "{name}: {shown:?}");
    }
    for line in ["dynamo-top --version", "dynamo-top --batch --demo -n 1"] {
        assert_eq!(shell(&lab, line, &[("DYNAMO_PROFILE", ""), ("DYNAMO_CONFIG", "")]).code, 0);
    }
    let check = shell(&lab, "dynamo-node check", &[("DYNAMO_NODE_CONFIG", "")]);
    assert!(check.stderr.contains("/etc/dynamo/node.toml"), "{check:?}");
}

#[test]
fn flags_override_variables_and_errors_name_the_variable() {
    let lab = Lab::new();
    let wrong = [("DYNAMO_OUTPUT", "xml"), ("DYNAMO_TIMEOUT", "5M")];
    for line in ["dynamo-ctl -o json --timeout 2s config show", "dynamo-ctl config show -o json --timeout 2s"]
    {
        let shown = shell(&lab, line, &wrong);
        assert_eq!(shown.code, 0, "{line}: {shown:?}");
    }
    for (name, value) in wrong {
        let outcome = shell(&lab, "dynamo-ctl config show", &[(name, value)]);
        assert_eq!(outcome.code, 2, "{outcome:?}");
        assert!(outcome.stderr.contains(&format!("for the variable {name}")), "{outcome:?}");
        assert!(outcome.stderr.contains(value) && !outcome.stderr.contains("for '--"), "{outcome:?}");
    }
    let bucket = shell(&lab, "dynamo-ctl get k", &[("DYNAMO_BUCKET", "a b")]);
    assert!(bucket.code == 2 && bucket.stderr.contains("for the variable DYNAMO_BUCKET"), "{bucket:?}");
    let help = shell(&lab, "dynamo-ctl --help", &wrong);
    assert!(help.code == 0 && help.text().contains("DYNAMO_OUTPUT"), "{help:?}");
}

#[test]
fn help_fails_if_stdout_is_unwritable() {
    let lab = Lab::new();
    assert_eq!(shell(&lab, "dynamo-ctl --help > /dev/full", &[]).code, 1);
    assert_eq!(shell(&lab, "dynamo-ctl --help | head -c1", &[]).code, 0);
}

#[test]
fn empty_or_zero_variables_do_not_force_colour() {
    let lab = Lab::new();
    let line = "dynamo-ctl explain hints";
    for (name, value) in [("CLICOLOR_FORCE", "0"), ("CLICOLOR_FORCE", ""), ("NO_COLOR", "")] {
        let plain = shell(&lab, line, &[(name, value)]);
        assert!(plain.code == 0 && !plain.text().contains('\u{1b}'), "{name}={value}: {plain:?}");
    }
}

#[test]
fn unbracketed_ipv6_address_gets_a_hint() {
    let outcome = shell(&Lab::new(), "dynamo-ctl profile add six --address ::1:7400", &[]);
    assert!(outcome.code == 2 && outcome.stderr.contains("[::1]:7400"), "{outcome:?}");
}
