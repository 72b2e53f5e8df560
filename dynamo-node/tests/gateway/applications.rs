//! Real clients of other languages against a real cluster.

use std::fs;

use dynamo_testkit::values::Values;
use dynamo_testkit::{Cluster, Lab};

use crate::fixture::{REDIS_PY, allow_transactions, script};

const HTTP_PAGE: &str = include_str!("../../../shared/docs/reference/http.md");

const CLIENTS: &str = "type curl jq redis-cli redis-server redis-benchmark \
    && python3 -c 'import redis, openapi_spec_validator' \
    && node -e 'require(\"redis\"), require(\"ioredis\")'";

pub(crate) const FRAMEWORKS: &str = "python3 -c 'import django, django_redis, dogpile.cache, flask, flask_caching, \
    flask_session, limits, redis' && node -e 'require(\"keyv\")'";

/// The first program in this language on the man page, with the cluster's addresses.
fn example(cluster: &Cluster, language: &str) -> String {
    example_in(HTTP_PAGE, cluster, language)
}

fn example_in(section: &str, cluster: &Cluster, language: &str) -> String {
    let source = section.split_once(&format!("```{language}\n")).unwrap().1.split_once("```").unwrap().0;
    let with_node = |source: String, node: usize| {
        source.replace(&format!("127.0.0.1:{}", 7699 + node), &cluster.gateway(node, "http"))
    };
    (1..=3).fold(source.to_owned(), with_node)
}

#[test]
fn the_carts_of_the_manual_lose_nothing() {
    let lab = Lab::new();
    lab.require("type curl jq node python3");
    let cluster = lab.dev(&["--partitions", "16"]);
    let run = |language: &str, program: &str, key: &str| {
        let source = example(&cluster, language).replace("cart:9", key).replace("cart:10", key);
        lab.shell_in(lab.path(), &format!("{program} \"$SOURCE\""), &[("SOURCE", &source)])
    };
    let programs = [("sh", "bash -c"), ("js", "node --input-type=module -e"), ("python", "python3 -c")];
    for (language, program) in &programs[..2] {
        run(language, program, "names").expect_code(0);
    }
    assert_eq!(lab.ctl(&["get", "names"]).text(), r#"["bread","eggs","jam","milk"]"#);

    for seed in 0..20 {
        let key = format!("seed:{seed}");
        let siblings = Values::new(seed).conflict().siblings;
        siblings.iter().for_each(|value| _ = lab.ctl_with_stdin(&["put", &key, "-"], value).expect_code(0));
        for (language, program) in programs {
            assert_ne!(run(language, program, &key).code, 0, "{language} merged {key}");
        }
        assert!(lab.ctl(&["get", &key, "--all"]).stdout.starts_with(&siblings.join(&b'\n')), "{key}");
    }

    fs::write(lab.path().join("cart.py"), example(&cluster, "python")).unwrap();
    script(&lab, &cluster, "web/cart_model");
    script(&lab, &cluster, "web/cart_failover");
}

#[test]
fn the_carts_of_the_manual_take_additions_without_a_read_quorum() {
    let lab = Lab::new();
    lab.require("type curl jq node python3");
    let cluster = lab.dev(&["--nodes", "5", "--partitions", "32"]);
    for (language, file) in [("sh", "cart.sh"), ("js", "cart.js"), ("python", "cart.py")] {
        fs::write(lab.path().join(file), example(&cluster, language)).unwrap();
    }
    script(&lab, &cluster, "web/cart_outage");
}

#[test]
fn the_sessions_of_the_manual_follow_their_model_through_a_cut_and_a_kill() {
    let lab = Lab::new();
    lab.require("type python3");
    let cluster = lab.dev(&["--nodes", "4", "--zones", "2", "--partitions", "16"]);
    let section = HTTP_PAGE.split_once("## Sessions").unwrap().1;
    fs::write(lab.path().join("sessions.py"), example_in(section, &cluster, "python")).unwrap();
    script(&lab, &cluster, "web/session_model");
}

#[test]
fn keys_stay_text_in_every_shell() {
    let lab = Lab::new();
    lab.require("type python3 zsh fish");
    script(&lab, &lab.dev(&["--nodes", "1", "--partitions", "8"]), "hostile_keys");
}

#[test]
fn a_generated_python_client_reads_and_writes() {
    let lab = Lab::new();
    lab.require("python3 -c 'import openapi_python_client'");
    script(&lab, &lab.dev(&["--nodes", "1", "--partitions", "8"]), "web/generated_client");
}

#[test]
fn clients_of_other_languages_are_served() {
    let lab = Lab::new();
    lab.require(CLIENTS);
    let mut cluster = lab.dev(&["--nodes", "4", "--partitions", "16"]);
    allow_transactions(&lab, &mut cluster);
    script(&lab, &cluster, "over_http");
    script(&lab, &cluster, "like_redis");

    let file = cluster.node(4).join("node.toml");
    let open = fs::read_to_string(&file).unwrap();
    fs::write(&file, open.replace("http_listen = \"127.0.0.1", "http_listen = \"0.0.0.0")).unwrap();
    let refused = lab.run("dynamo-node", &["check", "--config", file.to_str().unwrap()]).expect_code(2);
    assert!(refused.stderr.contains("plain_text is true, but"), "{refused:?}");
    let guarded =
        open.replace("plain_text = true\nanonymous = true", "databases = [\"default\"]\nconnections_max = 8");
    fs::write(&file, guarded).unwrap();
    cluster.terminate(4);
    cluster.restart(4);
    lab.await_health();
    script(&lab, &cluster, "guarded");
    script(&lab, &cluster, "node_killed");
}

#[test]
fn random_commands_get_the_replies_of_redis() {
    let lab = Lab::new();
    lab.require("type python3 redis-cli redis-server");
    let mut cluster = lab.dev(&["--nodes", "4", "--partitions", "16"]);
    allow_transactions(&lab, &mut cluster);
    script(&lab, &cluster, "commands/like_redis_random");
}

#[test]
fn redis_counters_sets_and_hashes_lose_no_update_and_need_no_majority() {
    let lab = Lab::new();
    lab.require("type redis-cli && python3 -c 'import redis'");
    let mut cluster = lab.dev(&["--nodes", "3", "--partitions", "16"]);
    script(&lab, &cluster, "commands/typed_keys");
    cluster.terminate(2);
    cluster.terminate(3);
    script(&lab, &cluster, "commands/typed_keys_minority");
}

#[test]
fn a_redis_cart_is_writable_on_both_sides_of_a_partition() {
    let lab = Lab::new();
    lab.require(REDIS_PY);
    script(
        &lab,
        &lab.dev(&["--nodes", "4", "--zones", "2", "--partitions", "16"]),
        "commands/typed_keys_split",
    );
}

#[test]
fn frameworks_run_unmodified_while_a_node_is_killed() {
    let lab = Lab::new();
    lab.require(FRAMEWORKS);
    let cluster = lab.dev(&["--nodes", "3", "--partitions", "16"]);
    for name in ["libraries", "libraries_node_killed", "libraries"] {
        script(&lab, &cluster, name);
    }
}
