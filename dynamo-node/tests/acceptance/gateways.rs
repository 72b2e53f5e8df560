//! Minimal blocking clients for a node's HTTP and Redis ports. Keys and values are short, plain text.

use std::error::Error;
use std::io::{BufRead, BufReader, Read, Write};
use std::net::{SocketAddr, TcpStream};

use dynamo_node::Config;
use dynamo_testkit::wait::TIMEOUT;

use crate::fixture::Fixture;

pub(crate) type Outcome<T> = Result<T, Box<dyn Error + Send + Sync>>;

/// The bucket that Redis clients use by default.
pub(crate) const REDIS_BUCKET: &str = "redis-0";

#[derive(Debug, Clone, Copy)]
pub(crate) struct Gateway {
    http: SocketAddr,
    redis: SocketAddr,
}

impl Gateway {
    pub(crate) fn of(fixture: &Fixture, n: usize) -> Self {
        let gateway = Config::read(&fixture.cluster.node(n).join("node.toml")).unwrap().gateway;
        Self { http: gateway.http_listen.unwrap(), redis: gateway.redis_listen.unwrap() }
    }

    /// Sends a request about a key of the default bucket, and returns the body of a successful response.
    pub(crate) fn http(self, method: &str, key: &str, body: &str) -> Outcome<String> {
        self.http_with(method, key, "", body)
    }

    /// Like [`Self::http`], with more header lines.
    pub(crate) fn http_with(self, method: &str, key: &str, headers: &str, body: &str) -> Outcome<String> {
        self.request(method, &format!("/v1/buckets/default/keys/{key}"), headers, body)
    }

    pub(crate) fn ready(self) -> Outcome<String> {
        self.request("GET", "/health/ready", "", "")
    }

    fn request(self, method: &str, path: &str, headers: &str, body: &str) -> Outcome<String> {
        let host = self.http;
        let length = body.len();
        let head = format!("{method} {path} HTTP/1.0\r\n{headers}Host: {host}");
        let mut response = String::new();
        send(host, &format!("{head}\r\nContent-Length: {length}\r\n\r\n{body}"))?
            .read_to_string(&mut response)?;
        match response.split_once("\r\n\r\n") {
            Some((head, body)) if head.split(' ').nth(1).is_some_and(|status| status.starts_with('2')) => {
                Ok(body.to_owned())
            }
            _ => Err(response.into()),
        }
    }

    /// Sends inline commands on one connection, and returns the raw replies.
    pub(crate) fn session(self, commands: &[&str]) -> Outcome<String> {
        Ok(std::io::read_to_string(send(self.redis, &format!("{}\r\nQUIT\r\n", commands.join("\r\n")))?)?)
    }

    /// Sends an inline command, and returns its status or value.
    pub(crate) fn redis(self, command: &str) -> Outcome<String> {
        let mut lines = send(self.redis, &format!("{command}\r\n"))?.lines();
        let mut next = || Outcome::Ok(lines.next().ok_or("the connection was closed")??);
        match next()? {
            line if line.starts_with('+') => Ok(line),
            line if line.starts_with('$') && line != "$-1" => next(),
            line => Err(line.into()),
        }
    }
}

fn send(address: SocketAddr, request: &str) -> Outcome<BufReader<TcpStream>> {
    let mut stream = TcpStream::connect(address)?;
    stream.set_read_timeout(Some(TIMEOUT))?;
    stream.write_all(request.as_bytes())?;
    Ok(BufReader::new(stream))
}
