use proptest::collection::vec;
use proptest::prelude::*;
use proptest::sample::select;
use proptest::test_runner::RngSeed;

use super::*;

fn eval(source: &str) -> Outcome {
    run(source.as_bytes(), &[], &[], &mut |_, _| Err(Error::new("stopped by the host")))
}

#[track_caller]
fn assert_fails(source: &str, expected: &str) {
    let outcome = eval(source);
    assert!(matches!(&outcome, Err(error) if error.to_string().contains(expected)), "{source}: {outcome:?}");
}

#[test]
fn only_harmless_globals_exist() {
    let names = "ARGV KEYS _G _VERSION assert bit cjson error getmetatable ipairs math next pairs pcall rawequal rawget rawset redis select \
                 setmetatable string table tonumber tostring type unpack xpcall";
    let list = "local all = {} for name in pairs(_G) do table.insert(all, name) end table.sort(all) return table.concat(all, ' ')";
    assert_eq!(eval(list), Ok(Reply::text(names)));
    let lua = Lua::new();
    assert!(check_syntax(&lua.load("return 1").into_function().unwrap().dump(false)).is_err());
}

/// Describes every value that a script can reach, with the metatables.
const REACHABLE: &str = "
    local seen, lines = {}, {}
    local function visit(path, value)
      lines[#lines + 1] = path .. '=' .. (type(value) == 'function' and 'function' or type(value) == 'table' and 'table' or tostring(value))
      if type(value) ~= 'table' or seen[value] then return end
      seen[value] = true
      local names = {}
      for name in pairs(value) do names[#names + 1] = name end
      table.sort(names, function(a, b) return tostring(a) < tostring(b) end)
      for _, name in ipairs(names) do visit(path .. '.' .. tostring(name), rawget(value, name)) end
      visit(path .. '^', getmetatable(value))
    end
    visit('_G', _G) visit('string^', getmetatable(''))";

#[test]
fn scripts_share_no_state() {
    let describe =
        format!("{REACHABLE} return table.concat(lines, ' ') .. ('x'):upper() .. cjson.encode({{1}})");
    let pristine = eval(&describe).unwrap();
    let in_every_table = |change: &str| {
        format!("{REACHABLE} local set, meta = rawset, setmetatable for t in pairs(seen) do {change} end")
    };
    for script in [
        in_every_table("set(t, 'left', 1)"),
        in_every_table("meta(t, { __index = function() return 1 end })"),
        in_every_table("meta(t, { __metatable = getmetatable(t), __index = function() return 1 end })"),
        "string.upper = string.lower cjson.encode = tostring redis.LOG_DEBUG = 9 KEYS[1] = 'a' ARGV = 1"
            .to_owned(),
        "string.upper = nil".to_owned(),
        "getmetatable('').__index = { upper = tostring } getmetatable(_G).__newindex = nil left = 1"
            .to_owned(),
        "next, setmetatable, math.randomseed = tostring, tostring, tostring string.left = 1".to_owned(),
        "string.left = 1 error('failed')".to_owned(),
        "string.left = 1 redis.call('get', 'k')".to_owned(),
    ] {
        drop(eval(&script));
        assert_eq!(eval(&describe).as_ref(), Ok(&pristine), "after {script}");
    }
    let draw = |seeding: &str| eval(&format!("{seeding} return tostring(math.random()) .. math.random()"));
    let after_seeding = [(); 2].map(|()| (draw("math.randomseed(1)"), draw("")));
    assert!(after_seeding[0].0 == after_seeding[1].0 && after_seeding[0].1 != after_seeding[1].1);
}

#[test]
fn an_interpreter_is_reused_with_a_full_budget() {
    let identity = "for i = 1, 4e6 do end return tostring(redis.call)";
    let first = eval(identity);
    assert!(first.is_ok() && (0..3).all(|_| eval(identity) == first));
}

#[test]
#[ignore = "slow"]
fn endless_work_is_stopped() {
    for source in [
        "while true do pcall(function() while true do end end) end",
        "local function spin() while true do end end xpcall(spin, spin)",
        "pcall(string.find, ('a'):rep(60), ('a*'):rep(30) .. 'b')",
        "return ('a'):rep(1e6):find(('a'):rep(1e5) .. 'b', 1, true)",
        "while true do (''):rep(2e9) end",
        "table.insert({}, -1e9, 1)",
        "local t = {('a'):rep(1e3)} for i = 1, 60 do t = {t, t} end cjson.encode(t)",
        "local s, t = ('a'):rep(4e6), {} for i = 1, 1e5 do t[i] = s end table.sort(t)",
    ] {
        assert_fails(source, "exceeded");
    }
    assert_fails("pcall(redis.pcall, 'get', 'k') return 1", "stopped by the host");
}

#[test]
fn memory_and_nesting_are_limited() {
    let copies = "local s, t = ('a'):rep(1e6), {} for i = 1, 99 do t[i] = s end";
    assert_fails("pcall(function() local s = 'a' while true do s = s .. s end end) return 1", "memory");
    assert_fails(&format!("{copies} return t"), "memory");
    assert_fails(&format!("{copies} redis.call(unpack(t))"), "memory");
    assert_fails("local t = {} t[1] = t return t", "nested");
    assert_fails("local t = {} t.map = {t} return t", "nested");
    assert_fails("local t = {} t.t = t cjson.encode(t)", "nesting");
    assert_fails("cjson.decode(('['):rep(1e4))", "recursion");
    assert_fails("return ('a'):rep(1e4):match(('a?'):rep(1e4))", "too complex");
    assert_fails("local function f() return 1 + f() end f()", "stack overflow");
    assert_fails("unpack({}, 0, 2^31 - 1)", "index");
}

#[test]
fn garbage_does_not_exhaust_the_memory_limit() {
    let source = "local s, kept = ('a'):rep(1e3):rep(1e3), {}
                  for i = 1, 18 do kept[i] = i .. s end
                  for i = 1, 60 do local temporary = s .. i end
                  return #kept";
    assert_eq!(eval(source), Ok(Reply::Integer(18)));
}

fn eval_with(source: &str, argument: impl Into<Bytes>) -> Outcome {
    run(source.as_bytes(), &[], &[argument.into()], &mut |_, _| Ok(Ok(Reply::Null)))
}

/// No sequence of these is accepted by cjson but rejected by a strict parser.
const JSON_PARTS: &[&str] = &[
    "[",
    "]",
    "{",
    "}",
    ",",
    ":",
    " ",
    "\"",
    "\\",
    "\"k\":",
    "{\"k\":",
    "[true]",
    "null",
    "-1.5 ",
    "\"é\\n\"",
    "\"\\ud83d",
    "\\ude00\"",
    "\"\\u00e9\"",
];

const PATTERN_PARTS: &[&str] = &[
    "a", "b", ".", "%a", "%D", "%s", "%(", "[a-b]", "[^%d]", "[]a-]", "*", "+", "-", "?", "(", ")", "(.)",
    "(a*)", "()", "^", "$", "%1", "%b()", "%f[%w]", "[", "%",
];

proptest! {
    #![proptest_config(ProptestConfig { cases: 1500, rng_seed: RngSeed::Fixed(1), failure_persistence: None, ..ProptestConfig::default() })]

    #[test]
    fn json_is_decoded_as_by_a_strict_parser(parts in vec(select(JSON_PARTS), 0..5)) {
        let parse = |json: &[u8]| serde_json::from_slice::<serde_json::Value>(json).ok();
        let found = match eval_with("return cjson.encode(cjson.decode(ARGV[1]))", parts.concat()) {
            Ok(Reply::Bulk(json)) => parse(&json),
            _ => None,
        };
        // Lua has one kind of empty table.
        let text = |value: serde_json::Value| value.to_string().replace("[]", "{}");
        prop_assert_eq!(found.map(text), parse(parts.concat().as_bytes()).map(text));
    }

    #[test]
    fn json_keeps_any_string_and_number(bytes in vec(any::<u8>(), 0..20), number in any::<f64>()) {
        let source = format!(
            "pcall(cjson.decode, ARGV[1])
             return cjson.decode(cjson.encode(ARGV[1])) == ARGV[1] and cjson.decode('{number:?}') == {number:?}"
        );
        prop_assert_eq!(eval_with(&source, bytes), Ok(Reply::Integer(1)));
    }

    #[test]
    fn patterns_match_as_in_lua(text in "[aab1 ()^]{0,8}", parts in vec(select(PATTERN_PARTS), 0..5), from in -3..6) {
        let source = format!(
            "local text, pattern, seen = '{text}', '{}', ''
             local function note(ok, ...)
               for i = 1, ok and select('#', ...) or 0 do seen = seen .. tostring((select(i, ...))) .. ',' end
               seen = seen .. ';'
             end
             note(pcall(string.find, text, pattern, {from}))
             note(pcall(string.match, text, pattern))
             if pcall(function() for a, b in text:gmatch(pattern) do note(true, a, b) end text:match(pattern) end) then
               note(pcall(string.gsub, text, pattern, '<%0%1%%>'))
               note(pcall(string.gsub, text, pattern, {{a = 1}}, {from}))
               note(pcall(string.gsub, text, pattern, string.upper))
             end
             return seen",
            parts.concat()
        );
        prop_assert_eq!(eval(&source), Ok(Reply::text(Lua::new().load(&source).eval::<String>().unwrap())));
    }
}

#[test]
fn a_probe_ends_early_and_does_not_limit_the_next_script() {
    for work in ["for i = 1, 100000 do end", "string.rep('x', 2 ^ 20)"] {
        let source = format!("{work}; return redis.call('ping')");
        probe(source.as_bytes(), &[], &[], &mut |_, _| panic!("the probe ran `{work}`"));
        probe(b"return 1", &[], &[], &mut |_, _| Ok(Ok(Reply::Null)));
        let outcome = run(source.as_bytes(), &[], &[], &mut |_, _| Ok(Ok(Reply::Integer(7))));
        assert!(matches!(outcome, Ok(Reply::Integer(7))), "{work}");
    }
}
