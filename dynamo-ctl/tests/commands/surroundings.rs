//! Empty or invalid environment variables, and an unwritable standard output.

use dynamo_testkit::{Lab, Output};

fn shell(lab: &Lab, line: &str, variables: &[(&str, &str)]) -> Output {
    lab.shell_in(lab.path(), line, variables)
}

/// Compose files, unit files and build systems often set empty variables.
#[test]
fn an_empty_variable_is_none() {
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
fn a_flag_goes_before_its_variable_and_a_wrong_variable_is_named() {
    let lab = Lab::new();
    let wrong = [("DYNAMO_OUTPUT", "xml"), ("DYNAMO_TIMEOUT", "5M")];
    for line in ["dynamo-ctl -o json --timeout 2s config show", "dynamo-ctl config show -o json --timeout 2s"]
    {
        let shown = shell(&lab, line, &wrong);
        assert_eq!(shown.code, 0, "{line}: {shown:?}");
    }
    for (name, value) in wrong {
        let told = shell(&lab, "dynamo-ctl config show", &[(name, value)]);
        assert_eq!(told.code, 2, "{told:?}");
        assert!(told.stderr.contains(&format!("for the variable {name}")), "{told:?}");
        assert!(told.stderr.contains(value) && !told.stderr.contains("for '--"), "{told:?}");
    }
    let bucket = shell(&lab, "dynamo-ctl get k", &[("DYNAMO_BUCKET", "a b")]);
    assert!(bucket.code == 2 && bucket.stderr.contains("for the variable DYNAMO_BUCKET"), "{bucket:?}");
    let help = shell(&lab, "dynamo-ctl --help", &wrong);
    assert!(help.code == 0 && help.text().contains("DYNAMO_OUTPUT"), "{help:?}");
}

#[test]
fn help_that_cannot_be_written_is_no_success() {
    let lab = Lab::new();
    assert_eq!(shell(&lab, "dynamo-ctl --help > /dev/full", &[]).code, 1);
    assert_eq!(shell(&lab, "dynamo-ctl --help | head -c1", &[]).code, 0);
}

#[test]
fn colour_is_decided_by_what_variables_say() {
    let lab = Lab::new();
    let line = "dynamo-ctl explain hints";
    for (name, value) in [("CLICOLOR_FORCE", "0"), ("CLICOLOR_FORCE", ""), ("NO_COLOR", "")] {
        let plain = shell(&lab, line, &[(name, value)]);
        assert!(plain.code == 0 && !plain.text().contains('\u{1b}'), "{name}={value}: {plain:?}");
    }
}

#[test]
fn an_ipv6_address_without_brackets_is_answered_with_how_it_is_written() {
    let told = shell(&Lab::new(), "dynamo-ctl profile add six --address ::1:7400", &[]);
    assert!(told.code == 2 && told.stderr.contains("[::1]:7400"), "{told:?}");
}
