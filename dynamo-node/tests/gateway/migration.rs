//! Moving from a real Redis server, and back.

use dynamo_testkit::Lab;

use crate::fixture::script;

const TOOLS: &str = "type redis-server redis-cli openssl && python3 -c 'import django, django_redis, redis'";

#[test]
fn every_key_is_copied_or_named() {
    let lab = Lab::new();
    lab.require(TOOLS);
    lab.clock_library();
    script(&lab, &lab.dev(&["--partitions", "16"]), "migration/migration");
}

#[test]
fn an_import_destroys_nothing_unasked() {
    let lab = Lab::new();
    lab.require(TOOLS);
    script(&lab, &lab.dev(&["--nodes", "1", "--partitions", "16"]), "migration/migration_guards");
}

#[test]
fn a_source_with_tls_and_users_goes_to_the_configured_buckets() {
    let lab = Lab::new();
    lab.require(TOOLS);
    let mut cluster = lab.dev(&["--nodes", "1", "--partitions", "16"]);
    cluster.reconfigure(1, "[gateway]", "[gateway]\ndatabases = [\"default\", \"carts\"]");
    lab.await_health();
    script(&lab, &cluster, "migration/migration_secure");
}

#[test]
fn a_django_user_stays_logged_in() {
    let lab = Lab::new();
    lab.require(TOOLS);
    script(&lab, &lab.dev(&["--partitions", "16"]), "migration/migration_django");
}
