"""Random writes of all types with their effects, and how to read a key back. Pure: no node and no clock.

A key's name begins with its type, as in `hash:2:7`.
"""
import json
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, replace
from random import Random
from typing import Any

from resp_client import Word

from operators.model import ABSENT, NO_DEADLINE, Value

Command = Sequence[Word]

# A blob is a large string. Blobs fill the log, so that it is compacted.
TYPES = ("string", "blob", "counter", "list", "set", "zset", "hash", "stream")
FIELDS = (b"a", b"b", b"c", b"d", b"e")
ITEMS_MAX = 12
# Milliseconds. A near deadline passes during the step, and a far one outlasts the walk.
NEAR = 1_500
FAR = 30 * 86_400_000
SCRIPT = "for _, command in ipairs(cjson.decode(ARGV[1])) do redis.call(unpack(command)) end return 1"


@dataclass(frozen=True)
class Edit:
    command: Command
    value: Value
    # It sets a near deadline, and `value` is what remains after that.
    expires: bool = False


@dataclass(frozen=True)
class Writes:
    """Draws one write. `serial` grows with each write, and `now` is in milliseconds since 1970."""

    random: Random
    serial: int
    now: int
    blob_bytes: int

    def edit(self, key: str, old: Value) -> Edit:
        chance = self.random.random()
        if old == ABSENT or chance < 0.65 and len(old.items) < ITEMS_MAX:
            return self._add(key, old)
        if chance < 0.85:
            return self._edit_field(key, old) if type_of(key) == "hash" else self._remove_first(key, old)
        return self.random.choice([
            Edit(("DEL", key), ABSENT),
            Edit(("PEXPIREAT", key, self.now + NEAR), ABSENT, expires=True),
            Edit(("PEXPIREAT", key, self.now + FAR), replace(old, deadline=self.now + FAR)),
            Edit(("PERSIST", key), replace(old, deadline=NO_DEADLINE))])

    def atomically(self, edits: Mapping[str, Edit]) -> list[Command]:
        """Several edits become a transaction or a script."""
        commands = [edit.command for edit in edits.values()]
        if len(commands) == 1:
            return commands
        if self.random.random() < 0.5:
            return [("MULTI",), *commands, ("EXEC",)]
        texts = [[word.decode() if isinstance(word, bytes) else str(word) for word in words] for words in commands]
        return [("EVAL", SCRIPT, len(edits), *edits, json.dumps(texts))]

    def _add(self, key: str, old: Value) -> Edit:
        # Tokens have one length, so the newest sorts last.
        token = b"t%09d" % self.serial
        appended = replace(old, items=(*old.items, (token,)))
        match type_of(key):
            case "string":
                return Edit(("SET", key, token, "KEEPTTL"), replace(old, items=((token,),)))
            case "blob":
                blob = token * (self.blob_bytes // len(token))
                return Edit(("SET", key, blob), Value(((blob,),)))
            case "counter":
                count = int(old.items[0][0]) if old.items else 0
                return Edit(("INCR", key), replace(old, items=((b"%d" % (count + 1),),)))
            case "list":
                return Edit(("RPUSH", key, token), appended)
            case "set":
                return Edit(("SADD", key, token), appended)
            case "zset":
                return Edit(("ZADD", key, self.serial, token), replace(old, items=(*old.items, (token, self.serial))))
            case "stream":
                entry = (b"%d-1" % self.serial, b"token", token)
                return Edit(("XADD", key, *entry), replace(old, items=(*old.items, entry)))
        name = self.random.choice(FIELDS)
        fields = [item for item in old.items if item[0] != name] + [(name, token, NO_DEADLINE)]
        return Edit(("HSET", key, name, token), replace(old, items=tuple(sorted(fields))))

    def _remove_first(self, key: str, old: Value) -> Edit:
        removals: dict[str, Command] = {
            "list": ("LPOP", key), "set": ("SREM", key, old.items[0][0]), "zset": ("ZPOPMIN", key),
            # A stream would outlive its last entry.
            "stream": ("XDEL", key, old.items[0][0]) if len(old.items) > 1 else ("UNLINK", key)}
        return Edit(removals.get(type_of(key), ("GETDEL", key)), without_first(old))

    def _edit_field(self, key: str, old: Value) -> Edit:
        (name, token, _), *others = old.items
        lasting = replace(old, items=((name, token, self.now + FAR), *others))
        return self.random.choice([
            Edit(("HDEL", key, name), without_first(old)),
            Edit(("HPEXPIREAT", key, self.now + NEAR, "FIELDS", 1, name), without_first(old), expires=True),
            Edit(("HPEXPIREAT", key, self.now + FAR, "FIELDS", 1, name), lasting)])


def type_of(key: str) -> str:
    return key.partition(":")[0]


def without_first(value: Value) -> Value:
    return replace(value, items=value.items[1:]) if len(value.items) > 1 else ABSENT


def reads(key: str) -> list[Command]:
    contents: dict[str, list[Command]] = {
        "list": [("LRANGE", key, 0, -1)], "set": [("SMEMBERS", key)], "zset": [("ZRANGE", key, 0, -1, "WITHSCORES")],
        "stream": [("XRANGE", key, "-", "+")],
        "hash": [("HMGET", key, *FIELDS), ("HPEXPIRETIME", key, "FIELDS", len(FIELDS), *FIELDS)]}
    return [("PEXPIRETIME", key), *contents.get(type_of(key), [("GET", key)])]


def value_of(key: str, replies: Sequence[Any]) -> Value:
    """Makes a value of the replies to `reads(key)`."""
    deadline, content = replies[:2]
    items: list[tuple[bytes | int, ...]]
    match type_of(key):
        case "list":
            items = [(element,) for element in content]
        case "set":
            items = [(member,) for member in sorted(content)]
        case "zset":
            items = list(zip(content[::2], map(int, content[1::2]), strict=True))
        case "stream":
            items = [(entry_id, *fields) for entry_id, fields in content]
        case "hash":
            items = [item for item in zip(FIELDS, content, replies[2], strict=True) if item[1] is not None]
        case _:
            items = [] if content is None else [(content,)]
    return Value(tuple(items), max(deadline, NO_DEADLINE))
