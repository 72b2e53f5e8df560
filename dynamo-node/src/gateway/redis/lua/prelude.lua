-- Sets up the sandbox, and returns the functions that start a script and that undo its changes.
-- The instruction hook does not run inside C functions, so those that can run for long are wrapped or replaced.
local native = ...
local error, select, tonumber, tostring, type = error, select, tonumber, tostring, type
local raw_pcall, raw_unpack = pcall, unpack
local concat, insert, remove, sort = table.concat, table.insert, table.remove, table.sort
local rep, sub, abs, floor, find = string.rep, string.sub, math.abs, math.floor, native.find

collectgarbage, coroutine, dofile, gcinfo, getfenv, load, loadfile, loadstring, newproxy, print, setfenv = nil
string.dump, string.gfind, table.foreach, table.foreachi = nil

-- Errors

local function checked(ok, ...)
  if ok then return true, ... end
  return false, native.caught((...))
end

local function try(...) return checked(raw_pcall(...)) end

local function handled(handler, ok, ...)
  if ok then return true, ... end
  return false, (select(2, try(handler, ...)))
end

local function error_text(err) return type(err) == "table" and err.err or err end

function pcall(...) return handled(error_text, try(...)) end

-- Lua's own xpcall would run the handler inside the hook, where nothing is counted.
function xpcall(body, handler) return handled(handler, try(body)) end

-- Tables

-- Larger numbers overflow in C.
local function index(number)
  number = tonumber(number)
  if not (number and abs(number) < 2 ^ 30) then error("invalid table index", 3) end
  return number
end

local function shift(list, position) native.spend(floor(abs(index(#list) - index(position)) / 4)) end

function unpack(list, first, last) return raw_unpack(list, index(first or 1), index(last or #list)) end

function table.insert(list, ...)
  if select("#", ...) > 1 then shift(list, (...)) end
  return insert(list, ...)
end

function table.remove(list, position)
  if position then shift(list, position) end
  return remove(list, position)
end

function table.sort(list, less)
  sort(list, function(a, b)
    if less then return less(a, b) end
    return a < b
  end)
end

-- Strings

function string.rep(text, count) return text == "" and "" or rep(text, count) end

function string.find(text, pattern, from, plain)
  return find(text, pattern, from, plain or not find(pattern, "[%^$*+?.([%%-]"))
end

-- The bounds of a match, then its captures or else its whole text.
local function captured(text, first, last, ...)
  if first and not ... then return first, last, sub(text, first, last) end
  if first then return first, last, ... end
  return nil, nil, nil
end

function string.match(text, pattern, from) return select(3, captured(text, find(text, pattern, from))) end

-- Iterates over the matches, each as a list of what `captured` returns.
local function matches(text, pattern)
  local from = 1
  return function()
    if from > #text + 1 then return end
    local match = { captured(text, find(text, pattern, from)) }
    if not match[1] then return end
    from = (match[2] < match[1] and match[1] or match[2]) + 1
    return match
  end
end

function string.gmatch(text, pattern)
  local next_match = matches(sub(text, 1), sub(pattern, 1, 1) == "^" and "%" .. pattern or pattern)
  return function() return raw_unpack(next_match() or {}, 3) end
end

local function gsub(text, pattern, with, limit)
  text, limit = sub(text, 1), tonumber(limit) or 1 / 0
  if sub(pattern, 1, 1) == "^" and limit > 1 then limit = 1 end
  local kind, parts, count, copied = type(with), {}, 0, 0
  local has_escapes = kind ~= "function" and kind ~= "table" and find(with, "%", 1, true)
  for match in matches(text, pattern) do
    if count + 1 > limit then break end
    local whole, new = sub(text, match[1], match[2]), with
    if kind == "function" then
      new = with(raw_unpack(match, 3))
    elseif kind == "table" then
      new = with[match[3]]
    elseif has_escapes then
      new = gsub(with, "%%(.)", function(escaped)
        if not tonumber(escaped) then return escaped end
        return escaped == "0" and whole or match[escaped + 2] or error("invalid capture index", 0)
      end)
    end
    count = count + 1
    parts[count], copied = sub(text, copied + 1, match[1] - 1) .. (new or whole), match[2]
  end
  return concat(parts) .. sub(text, copied + 1), count
end
string.gsub = gsub

-- Random numbers. Lua's own generator is shared by the whole process. This is POSIX lrand48, so a seed gives the same
-- sequence as in Redis. Its state is kept in halves of 24 bits, whose products a double holds exactly.

local truncate, upper, lower = math.modf, nil, nil

function math.randomseed(seed)
  seed = abs(seed) < 2 ^ 63 and truncate(seed) % 2 ^ 32 or 0
  upper, lower = floor(seed / 2 ^ 8), seed % 2 ^ 8 * 2 ^ 16 + 0x330E
end

function math.random(low, high)
  local product = lower * 0xECE66D + 11
  upper, lower = (upper * 0xECE66D + lower * 0x5DE + floor(product / 2 ^ 24)) % 2 ^ 24, product % 2 ^ 24
  local fraction = (upper * 2 ^ 7 + floor(lower / 2 ^ 17)) % (2 ^ 31 - 1) / (2 ^ 31 - 1)
  if not low then return fraction end
  if not high then low, high = 1, low end
  low, high = truncate(low), truncate(high)
  if high < low then error("bad argument to 'random' (interval is empty)", 2) end
  return low + floor(fraction * (high - low + 1))
end

-- The libraries of Redis

-- Adding 1.5 * 2 ^ 52 rounds to an integer.
local function tobit(x) return (x + 1.5 * 2 ^ 52 - 1.5 * 2 ^ 52 + 2 ^ 31) % 2 ^ 32 - 2 ^ 31 end

local function folding(combine)
  local function fold(x, y, ...)
    if not y then return tobit(x) end
    return fold(combine(tobit(x), tobit(y)), ...)
  end
  return fold
end

local function power(n) return 2 ^ (tobit(n) % 32) end

bit = { tobit = tobit, band = folding(native.band) }
bit.bor = folding(function(x, y) return x + y - native.band(x, y) end)
bit.bxor = folding(function(x, y) return x + y - 2 * native.band(x, y) end)
function bit.bnot(x) return -1 - tobit(x) end
function bit.lshift(x, n) return tobit(tobit(x) * power(n) % 2 ^ 32) end
function bit.rshift(x, n) return tobit(floor(tobit(x) % 2 ^ 32 / power(n))) end
function bit.arshift(x, n) return floor(tobit(x) / power(n)) end
function bit.rol(x, n) return bit.bor(bit.lshift(x, n), bit.rshift(x, -n)) end
function bit.ror(x, n) return bit.rol(x, -n) end
function bit.bswap(x) return bit.band(bit.rol(x, 8), 0x00ff00ff) + bit.band(bit.ror(x, 8), 0xff00ff00) end

function bit.tohex(x, digits)
  digits = tobit(digits or 8)
  return sub((digits < 0 and "%08X" or "%08x"):format(tobit(x) % 2 ^ 32), 9 - math.min(abs(digits), 8))
end

cjson = { null = native.null }
function cjson.encode(value) return native.encode(value) end
function cjson.decode(text) return native.decode(text) end

redis = {
  LOG_DEBUG = 0, LOG_VERBOSE = 1, LOG_NOTICE = 2, LOG_WARNING = 3,
  REDIS_VERSION = "7.2.0", REDIS_VERSION_NUM = 0x070200,
}

function redis.pcall(...) return native.call({ ... }, select("#", ...)) end

function redis.call(...)
  local reply = native.call({ ... }, select("#", ...))
  if type(reply) == "table" and reply.err then error(reply) end
  return reply
end

function redis.error_reply(text)
  if sub(text, 1, 1) == "-" then text = sub(text, 2) end
  return { err = find(text, " ") and text or "ERR " .. text }
end

function redis.status_reply(text) return { ok = text } end
function redis.sha1hex(text) return native.sha1hex(text) end
function redis.replicate_commands() return true end
function redis.log() end

function redis.setresp(version)
  if version ~= 2 then error(native.unsupported("redis.setresp(3) is not supported"), 2) end
end

setmetatable(_G, {
  __index = function(_, name) error("Script attempted to access nonexistent global variable '" .. tostring(name) .. "'", 2) end,
  __newindex = function(_, name) error("Script attempted to create global variable '" .. tostring(name) .. "'", 2) end,
})

-- Reuse. These are all the tables that a script can reach without creating them.

local next, setmetatable, randomseed, saved = next, setmetatable, math.randomseed, {}

for _, shared in next, { _G, getmetatable(_G), getmetatable(""), string, table, math, bit, cjson, redis } do
  local fields, count = {}, 0
  for name, value in next, shared do fields[name], count = value, count + 1 end
  saved[shared] = { fields = fields, count = count, metatable = getmetatable(shared) }
end

local function start(script, seed)
  randomseed(seed)
  local ok, result = try(script)
  return ok, result
end

-- Assigning to a field that exists calls no metamethod, so no code of the script runs here.
local function restore()
  for shared, original in next, saved do
    setmetatable(shared, original.metatable)
    local fields, missing = original.fields, original.count
    for name in next, shared do
      local value = fields[name]
      shared[name] = value
      if value ~= nil then missing = missing - 1 end
    end
    if missing > 0 then return false end
  end
  return true
end

return start, restore
