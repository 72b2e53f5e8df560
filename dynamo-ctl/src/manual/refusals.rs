//! The situations in which a command refuses to run, or does only part of its work.

type Terms = &'static [(&'static str, &'static str)];

const UNCONFIRMED: (&str, &str) =
    ("The backup is unconfirmed", "Reads all of it and exits 3, or 0 with `--bucket`.");
const DOUBTFUL: (&str, &str) = (
    "The newest backup has a doubtful date",
    "Names the candidates, and exits 2 until you choose with `--backup ID`. If all dates are doubtful, it uses the newest and says so.",
);

pub(super) fn of(page: &str) -> Option<Terms> {
    Some(match page {
        "dynamo-ctl-restore" => &[
            (
                "The backup is of another cluster, and a bucket already has keys",
                "On a terminal, `restore` asks first, because merging them cannot be undone.",
            ),
            (
                "Backups of several clusters, nodes or bucket sets",
                "`restore` lists the newest of each and asks for `--backup ID`. Expect this once your timer has backed up a replacement cluster.",
            ),
            (
                "Keys cannot be written",
                "The other keys and buckets are restored, and the exit status is 3. After 100 timeouts or similar errors, the rest of that bucket is skipped and counted as failed.",
            ),
            (
                "A key's siblings exceed 32 MiB in total, as they can after a network partition",
                "Those that fit are restored; `restore` names the key and exits 3. `backup cat --key` prints them all.",
            ),
            (
                "A bucket seems to be missing, and too few members respond to confirm that",
                "Nothing is restored, and the exit status is 6. `--bucket` still restores an existing one.",
            ),
            (
                "create or prune runs meanwhile",
                "Both work, and `prune` keeps the backup that is being restored. That needs file locks, or write access to `pins/` in object storage; without them, `restore` warns and continues. A `prune` before release 0.5 ignores restores.",
            ),
            (
                "A layer is corrupt",
                "`restore` and `backup cat` use the intact files, name the others and exit 3. Fetch those from another copy and repeat.",
            ),
            ("A manifest is corrupt", "That backup is unreadable. Choose another with `--backup`."),
            UNCONFIRMED,
            DOUBTFUL,
        ],
        "dynamo-ctl-backup-cat" => &[UNCONFIRMED, DOUBTFUL],
        "dynamo-ctl-backup-verify" => &[
            ("The newest backup is unconfirmed", "Exits 10."),
            ("The newest backup has a doubtful date", "Exits 10 with `--max-age`."),
        ],
        "dynamo-ctl-backup-prune" => &[
            ("A backup is unconfirmed", "No confirmed backup is removed in its favour."),
            ("A backup has a doubtful date", "Keeps what the rules select with or without that backup."),
        ],
        "dynamo-ctl-import" => &[
            (
                "--delete would remove over nine tenths of a bucket, or of its keys in the filter",
                "Changes nothing and exits 9, even with `--yes`, unless the Redis URL names the database.",
            ),
            (
                "With --delete, one Redis database is empty, and its bucket has no record of an import",
                "Keeps and names its keys, imports the rest, and exits 3, unless the URL names the database.",
            ),
            (
                "A bucket has changed since the last import from Redis, or cannot be read from a majority",
                "Asks first. Without a terminal or `--yes`, it exits 2. Expired keys are no change.",
            ),
            (
                "A bucket has keys, but no record of an import, as after one that was killed",
                "Asks too. It proceeds only if the nodes can show that nobody else wrote: none has restarted since, or has had another client.",
            ),
        ],
        _ => return None,
    })
}
