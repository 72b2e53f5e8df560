//! Bucket commands against a fake cluster.

use dynamo_types::error::Failure;
use dynamo_types::id::BucketId;
use dynamo_types::map::ConflictPolicy;
use dynamo_types::wire::admin::BucketExpects;
use dynamo_types::wire::control::Command;
use dynamo_types::wire::settings::{BucketConfig, BucketConfigPatch};

use crate::tests::fake::FakeCluster;

fn with_carts(fixture: &FakeCluster) {
    fixture.with(|fake| {
        let mut carts = BucketConfig::new("carts".parse().unwrap());
        carts.w = Some(3);
        fake.buckets.insert(BucketId(0xca), carts);
    });
}

#[tokio::test]
async fn bucket_set_creates_or_updates() {
    let fixture = FakeCluster::new();
    with_carts(&fixture);
    let dry = fixture.run("bucket set clicks --conflicts lww --ttl 1h --dry-run").await;
    assert!(dry.out.starts_with("would create:\nbucket clicks\n"), "{dry:?}");
    assert!(dry.out.contains("\nttl                     1h0m    bucket\n"), "{dry:?}");
    assert!(dry.out.contains("\ncollection-entries-max  4096    default\n"), "{dry:?}");
    assert!(dry.err.contains("only the newest of concurrent writes"), "{dry:?}");
    assert!(fixture.with(|fake| fake.commands.is_empty()));

    let created = fixture.run("bucket set clicks --conflicts lww --create -o json").await;
    assert_eq!(created.code, 0, "{created:?}");
    let json = created.json();
    assert_eq!((&json["created"], &json["before"], &json["version"]), (&true.into(), &().into(), &6.into()));
    assert_eq!(
        (&json["after"]["id"], &json["after"]["conflict_policy"]),
        (&"0000000000000009".into(), &"lww".into())
    );
    let mut patch = BucketConfigPatch::default();
    patch.conflict_policy = Some(ConflictPolicy::Lww);
    let wanted = Command::ConfigureBucket {
        name: "clicks".parse().unwrap(),
        expects: BucketExpects::Absent,
        patch: Box::new(patch),
    };
    assert_eq!(fixture.with(|fake| fake.commands.pop()), Some(wanted));

    let changed = fixture.run("bucket set carts --w default --r 1 --ttl 1h").await;
    assert!(changed.out.starts_with("changed:\nbucket carts (00000000000000ca)\n"), "{changed:?}");
    assert!(changed.out.contains("\nw             3 -> 2        cluster\n"), "{changed:?}");
    assert!(
        changed.err.contains("note: R=1 + W=2 <= N=3: a read may miss an acknowledged write\n"),
        "{changed:?}"
    );
    assert!(changed.err.contains("existing values are not affected"), "{changed:?}");
    let Some(Command::ConfigureBucket { expects, patch, .. }) = fixture.with(|fake| fake.commands.pop())
    else {
        panic!("not told")
    };
    assert_eq!((expects, patch.w, patch.r), (BucketExpects::Either, Some(None), Some(Some(1))));

    let same = fixture.run("bucket set carts --w 3").await;
    assert!(same.out.starts_with("unchanged:\n"), "{same:?}");
    assert!(fixture.with(|fake| fake.commands.is_empty()), "nobody was asked for nothing");
}

#[tokio::test]
async fn invalid_bucket_commands_send_no_admin_request() {
    let fixture = FakeCluster::new();
    with_carts(&fixture);
    for (code, line, expected) in [
        (5, "bucket set carts --create", "bucket carts already exists"),
        (4, "bucket set cart --no-create", "did you mean carts?"),
        (4, "bucket show cart", "did you mean carts?"),
        (4, "bucket delete cart", "did you mean carts?"),
        (2, "bucket set carts", "no settings given for existing bucket carts"),
        (2, "bucket set carts --w 4", "w=4 is out of range: w must be between 1 and N=3"),
        (2, "bucket set carts --value-max 2KiB", "exceeds the cluster's limit"),
    ] {
        let ran = fixture.run(line).await;
        assert_eq!((ran.code, ran.out.as_str()), (code, ""), "{line}: {ran:?}");
        assert!(ran.err.contains(expected), "{line}: {ran:?}");
    }
    assert!(fixture.with(|fake| fake.commands.is_empty()));
    let reason = "the bucket default cannot be deleted".to_owned();
    fixture.with(|fake| fake.refusal = Some(Failure::Refused { reason }));
    assert_eq!(fixture.run("bucket delete default --confirm=default").await.code, 9);
}

#[tokio::test]
async fn a_bucket_is_deleted_by_its_id_once_its_name_was_confirmed() {
    let fixture = FakeCluster::new();
    with_carts(&fixture);
    let unconfirmed = fixture.run("bucket delete carts").await;
    assert_eq!(unconfirmed.code, 2, "{unconfirmed:?}");
    assert!(unconfirmed.err.contains("hint: pass --confirm=carts to confirm"), "{unconfirmed:?}");
    assert_eq!(fixture.run("bucket delete carts --confirm=cart").await.code, 2);
    let dry = fixture.run("bucket delete carts --dry-run").await;
    assert!(
        dry.out.starts_with(
            "would delete bucket carts (00000000000000ca), which contains an unknown number of keys"
        ),
        "{dry:?}"
    );
    assert!(fixture.with(|fake| fake.commands.is_empty()));

    let deleted = fixture.run("bucket delete carts --confirm=carts -o json").await;
    assert_eq!((deleted.code, &deleted.json()["id"]), (0, &"00000000000000ca".into()), "{deleted:?}");
    assert_eq!(
        fixture.with(|fake| fake.commands.pop()),
        Some(Command::DeleteBucket { bucket: BucketId(0xca) })
    );
    assert_eq!(fixture.run("bucket list -o name").await.out, "default\n");
    let gone = fixture.run("get cart:42 --bucket carts").await;
    assert_eq!(gone.code, 4);
    assert!(gone.err.starts_with("error: bucket `carts` does not exist\n"), "{gone:?}");
    assert_eq!(fixture.run("keys --bucket carts").await.code, 4);
}

#[tokio::test]
async fn bucket_deleted_during_listing_is_not_found() {
    let fixture = FakeCluster::new();
    fixture.with(|fake| fake.requests = Box::new(|_| Err(Failure::UnknownBucket)));
    let listed = fixture.run("keys").await;
    assert_eq!((listed.code, listed.out.as_str()), (4, ""), "{listed:?}");
    assert!(listed.err.starts_with("error: bucket `default` no longer exists\n"), "{listed:?}");
}
