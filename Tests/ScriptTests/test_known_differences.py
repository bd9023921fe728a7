"""The differential test excuses documented differences, and nothing that merely looks like them."""
from types import SimpleNamespace

import pytest
from differential.blocks import Step
from differential.runner import Pair
from differential.watching import Witness
from resp_client import OK, Null


def step(text: str) -> Step:
    return Step([call.encode().split() for call in text.split(";")])


@pytest.mark.parametrize("calls, ours, theirs, is_excused", [
    ("GET a; OBJECT ENCODING a", b"embstr", b"raw", True),
    ("GET a; OBJECT ENCODING a", b"raw", b"embstr", False),
    ("OBJECT ENCODING a; GET a", b"embstr", b"raw", False),
])
def test_an_encoding_after_a_skipped_reply(calls, ours, theirs, is_excused):
    server = SimpleNamespace(resp_port=0)
    silence = step(f"CLIENT REPLY SKIP; {calls}; CLIENT REPLY ON")
    assert (Pair(server, server, 3)._compare(silence, [ours, OK], [theirs, OK]) == []) is is_excused


@pytest.mark.parametrize("present, database, calls, is_excused", [
    ("", 16, "WATCH {t}1; SET {t}2; DEL {t}2", True),
    ("", 10, "WATCH a; SET b; DEL b", True),
    ("", 16, "WATCH a; SET b; DEL b", False),
    ("", 16, "WATCH {t}1; SET {t}2", False),
    ("", 16, "WATCH {t}1; SET {t}2; DEL {t}2; UNWATCH", False),
    ("{t}1", 16, "WATCH {t}1; SET {t}2; DEL {t}2", False),
    ("{t}2", 16, "WATCH {t}1; DEL {t}2", False),
])
def test_an_exec_that_only_tribe_aborts(present, database, calls, is_excused):
    keys = set(present.encode().split())

    def answer(call):
        if call[0] == b"SET":
            keys.add(call[1])
        elif call[0] == b"DEL":
            keys.remove(call[1])
        return b"id=1 db=%d sub=0" % database if call[0] == b"CLIENT" else int(call[-1] in keys)

    witness = Witness(lambda sent: [answer(call) for call in sent.calls])
    witness.run(step(calls))
    assert witness.explains(step("MULTI; EXEC"), [OK, Null], [OK, []]) is is_excused
