"""Random scripts in Lua: calls of commands, and values of every kind on their way from Redis to Lua and back."""
import random
import re

CALLS = [
    "'GET', {key}", "'SET', {key}, {value}", "'SET', {key}, {value}, 'NX'", "'SET', {key}, {value}, 'GET'",
    "'INCR', {key}", "'INCRBY', {key}, {number}", "'INCRBYFLOAT', {key}, {number}", "'APPEND', {key}, {value}",
    "'STRLEN', {key}", "'GETRANGE', {key}, 0, {number}", "'MGET', {key}, {key}", "'DEL', {key}",
    "'EXISTS', {key}, {key}", "'PERSIST', {key}", "'TYPE', {key}", "'GETDEL', {key}", "'RENAME', {key}, {key}",
    "'SETBIT', {key}, 3, 1", "'BITCOUNT', {key}", "'ECHO', {value}", "'PING'", "'get', {key}, {key}",
    "'NOSUCH', {key}", "'MULTI'", "{value}",
    "'OBJECT', 'NOSUCH', {key}", "'SUBSCRIBE', {value}", "",
]
NUMBERS = ["0", "1", "-1", "3", "0.1", "1/3", "-2.5", "100", "1e15", "1e17", "2^53", "2^63", "-2^63", "1e300", "1e-7",
           "0/0", "1/0", "123456789012345678", "#ARGV[1]", "tonumber('0x10')"]
VALUES = ["ARGV[1]", "ARGV[2]", "'text'", "''", "'a\\0b'", "KEYS[1]", "nil", "true", "false", "{{}}", "cjson.null",
          "tostring({number})", "{number}", "string.rep('ab', 3)", "('x'):upper()", "redis.sha1hex({value})",
          "cjson.encode({value})", "cjson.encode({{{value}, {value}}})", "cjson.encode({{a = {value}}})",
          "cjson.decode(ARGV[1])", "cjson.decode('[1,2.50,\"x\",null,{{\"a\":true}}]')", "cjson.decode('[1,')",
          "{{{value}, {value}, {value}}}", "{{ok = {value}}}", "{{err = {value}}}", "redis.error_reply({value})",
          "redis.status_reply({value})", "{{a = 1, {value}}}", "select(2, pcall(redis.call, {call}))",
          "redis.pcall({call})", "redis.call({call})", "redis.call({call})", "redis.call({call})", "type({value})",
          "{value} == {value}", "unknown", "tonumber({value})", "math.floor({number})", "{number} + {number}"]
# Redis 7.0.15 crashes if an error is a table without text.
STATEMENTS = ["redis.call({call})", "redis.pcall({call})", "local a = {value}", "if {value} then return {value} end",
              "for i = 1, 3 do redis.call({call}) end", "error('text')", "error({{err = 'CODE text'}})",
              "local t = {{3, 1, 2}} table.sort(t) table.insert(t, 2, {value}) table.remove(t, 1) do return t end",
              "do return {{xpcall(function() return {value} end, type)}} end",
              "global = {value}", "local = 1",
              "\nlocal t = {{}} t.x = {value} t[1] = t.x"]
# So many of the values have no others within.
SIMPLE = 11
DEPTH_MAX = 3
PART = re.compile(r"\{(key|call|number|value)\}|\{\{|\}\}")


def script(generator: random.Random) -> bytes:
    lines = [fill(generator, generator.choice(STATEMENTS), 0) for _ in range(generator.choice([0, 0, 1, 2, 4]))]
    return " ".join([*lines, "return " + fill(generator, "{value}", 0)]).encode()


def fill(generator: random.Random, template: str, depth: int) -> str:
    """Puts something random for each name in braces; double braces are one. Too deep, values are simple."""

    def part(found: re.Match[str]) -> str:
        name = found[1]
        if name is None:
            return found[0][0]
        if name == "key":
            return generator.choice(["KEYS[1]", "KEYS[2]"])
        choices = {"call": CALLS, "number": NUMBERS, "value": VALUES[:SIMPLE] if depth >= DEPTH_MAX else VALUES}[name]
        return fill(generator, generator.choice(choices), depth + 1)

    return PART.sub(part, template)
