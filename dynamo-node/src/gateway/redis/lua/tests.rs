use proptest::collection::vec;
use proptest::prelude::*;
use proptest::sample::select;
use proptest::test_runner::RngSeed;

use super::*;

fn eval(source: &str) -> Outcome {
    run(source.as_bytes(), &[], &[], &mut |_| Err(Error::new("stopped by the host")))
}

#[track_caller]
fn assert_fails(source: &str, expected: &str) {
    let outcome = eval(source);
    assert!(matches!(&outcome, Err(Error(why)) if why.contains(expected)), "{source}: {outcome:?}");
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

#[test]
fn nothing_survives_a_script() {
    eval("rawset(_G, 'left', 1) string.left = 1 getmetatable('').left = 1").unwrap();
    assert_eq!(eval("return rawget(_G, 'left') or string.left or getmetatable('').left"), Ok(Reply::Null));
}

#[test]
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
    assert_fails("local t = {} t.t = t cjson.encode(t)", "nesting");
    assert_fails("cjson.decode(('['):rep(1e4))", "recursion");
    assert_fails("return ('a'):rep(1e4):match(('a?'):rep(1e4))", "too complex");
    assert_fails("local function f() return 1 + f() end f()", "stack overflow");
    assert_fails("unpack({}, 0, 2^31 - 1)", "index");
}

const PATTERN_PARTS: &[&str] = &[
    "a", "b", ".", "%a", "%D", "%s", "%(", "[a-b]", "[^%d]", "[]a-]", "*", "+", "-", "?", "(", ")", "(.)",
    "(a*)", "()", "^", "$", "%1", "%b()", "%f[%w]", "[", "%",
];

proptest! {
    #![proptest_config(ProptestConfig { cases: 1500, rng_seed: RngSeed::Fixed(1), failure_persistence: None, ..ProptestConfig::default() })]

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
