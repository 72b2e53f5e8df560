//! A real S3 server, SeaweedFS, on a loopback address of its own.

use dynamo_testkit::network::reserve;
use dynamo_testkit::wait::TIMEOUT;
use dynamo_testkit::{Lab, await_until, own_network};

const IDENTITIES: &str = r#"{"identities": [{"name": "test", "actions": ["Admin", "Read", "Write", "List"],
    "credentials": [{"accessKey": "access", "secretKey": "secret"}]}]}"#;

/// It has the bucket `backups`, and stops with its lab.
pub(super) struct S3Server {
    /// A shell command that sets the variables for it.
    pub(super) exports: String,
}

/// SeaweedFS names Unix sockets in /tmp after its ports, so servers on different addresses must not share those.
fn own_ports() -> [u16; 4] {
    let first = 2_000 + reserve("dynamo-test-s3", 0..1_000).next().unwrap() * 4;
    [0, 1, 2, 3].map(|offset| first + offset)
}

impl S3Server {
    pub(super) fn start(lab: &Lab) -> Self {
        lab.require("type weed");
        let ip = format!("{}.1", own_network());
        let [master, volume, filer, s3] = own_ports();
        std::fs::write(lab.path().join("s3.json"), IDENTITIES).unwrap();
        lab.bash(&format!(
            "mkdir s3 && (weed server -dir=s3 -ip={ip} -ip.bind={ip} -master.telemetry=false -master.volumeSizeLimitMB=256 -volume.max=32 \
             -master.port={master} -volume.port={volume} -filer.port={filer} -s3.port={s3} \
             -volume.minFreeSpace=0 -filer.localSocket=$PWD/filer.sock -s3 -s3.localSocket=$PWD/s3.sock -s3.port.iceberg=0 -s3.config=s3.json > s3.log 2>&1 & echo $! > s3.pid)"
        ))
        .expect_code(0);
        let exports = format!(
            "export AWS_ENDPOINT_URL=http://{ip}:{s3} AWS_ACCESS_KEY_ID=access AWS_SECRET_ACCESS_KEY=secret NO_PROXY={ip};"
        );
        let is_listening = || std::net::TcpStream::connect(format!("{ip}:{s3}")).is_ok();
        assert!(await_until(3 * TIMEOUT, is_listening), "{}", lab.bash("cat s3.log").text());
        lab.bash(&format!(
            "echo s3.bucket.create -name backups | weed shell -master={ip}:{master} -filer={ip}:{filer}"
        ))
        .expect_code(0);
        Self { exports }
    }
}
