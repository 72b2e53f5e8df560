//! Redis commands. The first byte selects the size of each read, and whether the client has authenticated.

#![no_main]

use dynamo_node::fuzz::redis::{decode, parse};

libfuzzer_sys::fuzz_target!(init: dynamo_fuzz::write_seeds(seeds), |input: &[u8]| check(input));

fn check(input: &[u8]) {
    let [mode, sent @ ..] = input else { return };
    let size = usize::from(mode / 2) + 1;
    let is_authenticated = mode % 2 == 1;
    let whole = decode([sent].into_iter(), is_authenticated);
    assert_eq!(decode(sent.chunks(size), is_authenticated), whole, "the size of reads does not matter");
    let (commands, _) = whole;
    for command in &commands {
        if let Err(reply) = parse(&command[0], &command[1..]) {
            let line = reply.strip_suffix(b"\r\n").unwrap();
            assert!(!line.contains(&b'\r') && !line.contains(&b'\n'), "an error is one line");
        }
    }
    let packed: Vec<_> = commands.iter().map(|command| pack(command)).collect();
    assert_eq!(decode(packed.iter().map(Vec::as_slice), true), (commands, None));
}

fn pack(args: &[impl AsRef<[u8]>]) -> Vec<u8> {
    let bulk = |arg: &[u8]| [format!("${}\r\n", arg.len()).as_bytes(), arg, b"\r\n"].concat();
    [
        format!("*{}\r\n", args.len()).into(),
        args.iter().map(|arg| bulk(arg.as_ref())).collect::<Vec<_>>().concat(),
    ]
    .concat()
}

fn seeds() -> Vec<Vec<u8>> {
    let arguments = [
        "k",
        "c[^a-z]?\\*",
        "k 1",
        "k -9223372036854775808",
        "k 9223372036854775807 GT",
        "k 1 -1.5e300",
        "k 0 -1",
        "k v NX GET PX 9",
        "k v XX KEEPTTL",
        "k v IFEQ w",
        "k EXAT 9223372036854775",
        "k PERSIST",
        "k AQ v EX 1",
        "2 a b LIMIT 1",
        "0 MATCH * COUNT 9 TYPE set",
        "k 0 MATCH * COUNT 9 NOVALUES",
        "k -3 WITHVALUES",
        r#""\x41\n" 'a\'b'"#,
    ];
    let lines =
        dynamo_types::redis::commands().flat_map(|name| arguments.map(|rest| format!("{name} {rest}\r\n").into()));
    lines.chain([pack(&["SET", "k", "a\r\nb"]).repeat(2)]).map(|sent| [vec![7], sent].concat()).collect()
}
