//! Starts Cassandra's nodes from a directory of jars, without its shell scripts.

use std::fs;
use std::net::{Ipv4Addr, SocketAddr};
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

use serde_json::{Value, json};

use crate::BoxError;
use crate::report::print_error;
use crate::system::CommitLog;
use crate::system::servers::{self, Servers, is_installed};

/// The driver expects the same port on every node, so each has its own address.
const HOSTS: [Ipv4Addr; 3] = [Ipv4Addr::LOCALHOST, Ipv4Addr::new(127, 0, 0, 2), Ipv4Addr::new(127, 0, 0, 3)];

const STARTUP_TIMEOUT: Duration = Duration::from_mins(5);

/// The allocator that Cassandra's start script loads.
const JEMALLOC: &str = "libjemalloc.so.2";

/// The garbage collector is tuned as in an installation on Java 17.
const JVM_OPTIONS: &str = "-Xms3G -Xmx3G -Xss256k -XX:+AlwaysPreTouch -XX:+PerfDisableSharedMem \
    -XX:+UseG1GC -XX:G1HeapRegionSize=16m -XX:MaxGCPauseMillis=300 -XX:MaxTenuringThreshold=1 \
    -XX:InitiatingHeapOccupancyPercent=70 -XX:G1RSetUpdatingPauseTimePercent=5 -XX:+ParallelRefProcEnabled \
    -Djava.net.preferIPv4Stack=true -Dio.netty.tryReflectionSetAccessible=true -Dcassandra-foreground=yes \
    -Dcassandra.storagedir=. -Dcassandra.triggers_dir=. -Dlogback.configurationFile=logback.xml";

/// The JDK's packages that Cassandra accesses by reflection, by module.
const OPENED: [(&str, &str); 6] = [
    (
        "java.base",
        "java.io java.lang java.lang.module java.lang.ref java.lang.reflect java.math java.net java.nio \
         java.util java.util.concurrent java.util.concurrent.atomic sun.nio.ch jdk.internal.loader \
         jdk.internal.math jdk.internal.misc jdk.internal.module jdk.internal.ref jdk.internal.reflect \
         jdk.internal.util jdk.internal.util.jar",
    ),
    ("java.management.rmi", "com.sun.jmx.remote.internal.rmi"),
    ("java.rmi", "sun.rmi.registry sun.rmi.server"),
    ("java.sql", "java.sql"),
    ("jdk.management", "com.sun.management.internal"),
    ("jdk.unsupported", "sun.misc"),
];

/// Without a configuration, every debug message would be logged.
const LOGGING: &str = r#"<configuration>
  <appender name="console" class="ch.qos.logback.core.ConsoleAppender">
    <encoder><pattern>%date %level %message%n</pattern></encoder>
  </appender>
  <root level="INFO"><appender-ref ref="console"/></root>
</configuration>"#;

/// Returns the servers, and their addresses for clients.
pub(super) async fn start(
    jars: &Path,
    commit_log: CommitLog,
    directory: &Path,
) -> Result<(Servers, Vec<SocketAddr>), BoxError> {
    let jars = Jars::find(jars)?;
    if !is_installed("java") {
        return Err("Cassandra needs Java 17 on PATH (Debian: openjdk-17-jre-headless)".into());
    }
    let has_jemalloc = has_jemalloc();
    if !has_jemalloc {
        print_error("Cassandra runs without jemalloc, which may slow it down (Debian: libjemalloc2)");
    }
    let [client_port, peer_port] = servers::free_tcp()?.map(|address| address.port());
    let mut children = Vec::new();
    // One at a time, because each node chooses its tokens by those of the others.
    for host in HOSTS {
        let home = std::path::absolute(directory.join(format!("cassandra-{peer_port}-{host}")))?;
        let config = home.join("cassandra.yaml");
        fs::create_dir_all(&home)?;
        // JSON is valid YAML.
        fs::write(&config, settings(host, client_port, peer_port, commit_log).to_string())?;
        fs::write(home.join("logback.xml"), LOGGING)?;
        let mut java = jars.command(&config);
        if has_jemalloc {
            java.env("LD_PRELOAD", JEMALLOC);
        }
        let mut child = servers::spawn(&mut java, &home)?;
        child.await_log("Startup complete", STARTUP_TIMEOUT).await?;
        children.push(child);
    }
    Ok((Servers::new(children), HOSTS.map(|host| SocketAddr::from((host, client_port))).into()))
}

/// The storage engine is that of `cassandra_latest.yaml`, which the project recommends for new clusters.
fn settings(host: Ipv4Addr, client_port: u16, peer_port: u16, commit_log: CommitLog) -> Value {
    let (sync, sync_period) = match commit_log {
        CommitLog::Batch => ("batch", "0ms"),
        CommitLog::Periodic => ("periodic", "10000ms"),
    };
    json!({
        "cluster_name": "bench",
        "listen_address": host,
        "rpc_address": host,
        "storage_port": peer_port,
        "native_transport_port": client_port,
        "seed_provider": [{
            "class_name": "org.apache.cassandra.locator.SimpleSeedProvider",
            "parameters": [{ "seeds": format!("{}:{peer_port}", Ipv4Addr::LOCALHOST) }],
        }],
        "endpoint_snitch": "SimpleSnitch",
        "partitioner": "org.apache.cassandra.dht.Murmur3Partitioner",
        "num_tokens": 16,
        "allocate_tokens_for_local_replication_factor": 3,
        "auto_bootstrap": false,
        "internode_compression": "dc",

        "commitlog_sync": sync,
        "commitlog_sync_period": sync_period,
        "commitlog_disk_access_mode": "auto",
        "trickle_fsync": true,

        "storage_compatibility_mode": "NONE",
        "memtable": { "configurations": { "default": { "class_name": "TrieMemtable" } } },
        "memtable_allocation_type": "offheap_objects",
        "sstable": { "selected_format": "bti" },
        "uuid_sstable_identifiers_enabled": true,
        "column_index_size": "4KiB",
        "key_cache_size": "0MiB",
        "default_compaction": {
            "class_name": "UnifiedCompactionStrategy",
            "parameters": { "scaling_parameters": "T4" },
        },
    })
}

/// The dynamic loader complains about a library that it cannot preload.
fn has_jemalloc() -> bool {
    Command::new("true").env("LD_PRELOAD", JEMALLOC).output().is_ok_and(|output| output.stderr.is_empty())
}

struct Jars {
    all: Vec<PathBuf>,
    /// Measures the size of objects for Cassandra.
    agent: PathBuf,
}

impl Jars {
    /// An installation keeps most or all of them in `lib`.
    fn find(directory: &Path) -> Result<Self, BoxError> {
        let directory = std::path::absolute(directory)?;
        let entries = [directory.join("lib"), directory.clone()].into_iter().flat_map(fs::read_dir).flatten();
        let paths = entries.flatten().map(|entry| entry.path());
        let all: Vec<_> =
            paths.filter(|path| path.extension().is_some_and(|ending| ending == "jar")).collect();
        let is_agent =
            |jar: &&PathBuf| jar.file_name().is_some_and(|name| name.to_string_lossy().starts_with("jamm-"));
        let agent = all.iter().find(is_agent).cloned().ok_or_else(|| {
            format!(
                "{} has no jamm-*.jar; name a Cassandra 5 installation, or the jars of cassandra-all and its dependencies",
                directory.display()
            )
        })?;
        Ok(Self { all, agent })
    }

    fn command(&self, config: &Path) -> Command {
        let mut java = Command::new("java");
        java.args(JVM_OPTIONS.split_whitespace());
        for (module, packages) in OPENED {
            java.args(
                packages
                    .split_whitespace()
                    .map(|package| format!("--add-opens={module}/{package}=ALL-UNNAMED")),
            );
        }
        let class_path: Vec<_> = self.all.iter().map(|jar| jar.to_string_lossy()).collect();
        java.arg(format!("-javaagent:{}", self.agent.display()));
        java.arg(format!("-Dcassandra.config=file://{}", config.display()));
        java.args(["-cp", &class_path.join(":"), "org.apache.cassandra.service.CassandraDaemon"]);
        java
    }
}
