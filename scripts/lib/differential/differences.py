"""Where Tribe answers otherwise than Redis, each with its reason.

docs/redis-reference.md and docs/redis-differences.md list them for users.
"""
import time
from dataclasses import dataclass
from typing import Any, Callable

from differential.replies import are_identical
from resp_client import OK, Error, Status

# Deadlines in Tribe have 48 bits of milliseconds.
DEADLINE_MAX = (1 << 48) - 1
# What one step of each command's times is, in milliseconds, and whether it counts from now.
ASKING = {"ttl": (1000, True), "pttl": (1, True), "expiretime": (1000, False), "pexpiretime": (1, False)}
EXPIRING = {"expire": (1000, True), "pexpire": (1, True), "expireat": (1000, False), "pexpireat": (1, False)}


@dataclass(frozen=True)
class Known:
    """`applies` gets the name of the command, the call and both replies."""

    reason: str
    applies: Callable[[str, list[bytes], Any, Any], bool]


def answers_auth(name: str, call: list[bytes], ours, theirs) -> bool:
    return name == "auth" and ours == OK and isinstance(theirs, Error)


def tells_the_last_deadline(name: str, call: list[bytes], ours, theirs) -> bool:
    if name not in ASKING or not isinstance(ours, int) or not isinstance(theirs, int):
        return False
    unit, is_relative = ASKING[name]
    last = DEADLINE_MAX - (time.time() * 1000 if is_relative else 0)
    return ours < theirs and abs(ours - last / unit) <= 60_000 / unit


def compares_with_the_last_deadline(name: str, call: list[bytes], ours, theirs) -> bool:
    if name not in EXPIRING or not {option.upper() for option in call[3:]} & {b"GT", b"LT"}:
        return False
    unit, is_relative = EXPIRING[name]
    return {ours, theirs} == {0, 1} and int(call[2]) * unit + (time.time() * 1000 if is_relative else 0) > DEADLINE_MAX


def has_one_representation(name: str, call: list[bytes], ours, theirs) -> bool:
    if name != "object|encoding":
        return False
    # What APPEND and SETRANGE made is raw in Redis, what INCRBYFLOAT made a string even if it is a whole number.
    return theirs == b"raw" and ours in (b"embstr", b"int") or (ours, theirs) == (b"int", b"embstr")


def repeats_what_is_no_text(name: str, call: list[bytes], ours, theirs) -> bool:
    if not isinstance(ours, Error) or not isinstance(theirs, Error) or "\ufffd".encode() not in ours.text:
        return False
    # Where Redis cuts the repetition after so many bytes, Tribe does before it puts three in the place of one.
    begin, _, _ = theirs.text.decode("utf-8", "replace").partition("\ufffd")
    return ours.text.decode().startswith(begin)


def refuses_an_offset_that_wraps(name: str, call: list[bytes], ours, theirs) -> bool:
    if name not in ("bitfield", "bitfield_ro") or ours != Error(b"ERR bit offset is not an integer or out of range"):
        return False
    return any(word.startswith(b"#") and word[1:].isdigit() and int(word[1:]) >= 1 << 56 for word in call)


def judges_the_present_members(name: str, call: list[bytes], ours, theirs) -> bool:
    return name == "object|encoding" and ours in (b"listpack", b"intset") and theirs in (b"hashtable", b"skiplist")


def refuses_compiled_lua(name: str, call: list[bytes], ours, theirs) -> bool:
    return isinstance(ours, Error) and isinstance(theirs, Error) and ours.text.endswith(b"load a binary chunk")


def refuses_a_malformed_key_count(name: str, call: list[bytes], ours, theirs) -> bool:
    is_refused = name.startswith("command|getkeys") and ours == Error(b"ERR Invalid arguments specified for command")
    counts = [word for word in call[3:5] if word.strip()[:1].isdigit()]
    return is_refused and any(not word.isdigit() or word != b"%d" % int(word) for word in counts)


def lacks_a_subcommand(name: str, call: list[bytes], ours, theirs) -> bool:
    is_unknown = isinstance(ours, Error) and ours.text.startswith(b"ERR unknown subcommand")
    return is_unknown and name in ("function|list", "acl|list")


def takes_a_fourth_word(name: str, call: list[bytes], ours, theirs) -> bool:
    return name in ("zrank", "zrevrank") and len(call) > 3 and isinstance(theirs, Error)


def refuses_a_rank_without_negative(name: str, call: list[bytes], ours, theirs) -> bool:
    is_refused = isinstance(ours, Error) and ours.text.startswith(b"ERR value is out of range, value must between")
    return is_refused and name == "lpos" and b"%d" % -2**63 in call


def sorts_past_a_zero_byte(name: str, call: list[bytes], ours, theirs) -> bool:
    if name not in ("sort", "sort_ro") or not type(ours) is type(theirs) is list or len(ours) != len(theirs):
        return False
    return b"ALPHA" in map(bytes.upper, call) and all(
        mine == other or None not in (mine, other) and mine.partition(b"\x00")[0] == other.partition(b"\x00")[0]
        for mine, other in zip(ours, theirs))


def mends_a_status(name: str, call: list[bytes], ours, theirs) -> bool:
    def mended(reply):
        if isinstance(reply, (Status, Error)):
            return type(reply)(reply.text.decode("utf-8", "replace").encode())
        return [mended(item) for item in reply] if type(reply) is list else reply

    return name.startswith("eval") and are_identical(ours, mended(theirs))


KNOWN = [
    Known("Statuses and errors in scripts are text: bytes that are no UTF-8 become U+FFFD.", mends_a_status),
    Known("OBJECT ENCODING of a structure does not remember that it once had a long member.",
          judges_the_present_members),
    Known("FUNCTION LIST and ACL LIST, which a spoilt call may spell, are missing.", lacks_a_subcommand),
    Known("A script that begins like compiled Lua is refused in other words.", refuses_compiled_lua),
    Known("COMMAND GETKEYS reads the number of keys as strictly as the command does.", refuses_a_malformed_key_count),
    Known("ZRANK and ZREVRANK take WITHSCORE, as in Redis 7.2.", takes_a_fourth_word),
    Known("LPOS refuses a RANK of -2^63, which overflows in Redis 7.0.", refuses_a_rank_without_negative),
    Known("SORT ALPHA compares all bytes, and Redis those before a zero byte.", sorts_past_a_zero_byte),
    Known("Errors are text: of what they repeat, bytes that are no UTF-8 become U+FFFD.", repeats_what_is_no_text),
    Known("Without tokens AUTH answers OK: clients that are set up with a password work on a developer's machine.",
          answers_auth),
    Known("Deadlines end with the year 10889: they have 48 bits.", tells_the_last_deadline),
    Known("So GT and LT with later times compare with that.", compares_with_the_last_deadline),
    Known("OBJECT ENCODING names what Redis would store for a SET of the value: there is one representation.",
          has_one_representation),
    Known("BITFIELD's #n times the width does not wrap round at 2^64.", refuses_an_offset_that_wraps),
]


def is_known(name: str, call: list[bytes], ours, theirs) -> bool:
    return any(known.applies(name, call, ours, theirs) for known in KNOWN)
