"""Blocks for a durable database, where the keyed commands of a pipeline run as a batch.

Every block begins in that database. SELECT and RESET leave it only until their block ends.
"""
from differential.blocks import Block, BlockWriter, Step
from differential.commands import FAMILY_LINES, FORMS

DURABLE_DATABASE = 8
KEYED = {form.name for form in FORMS if form.line in FAMILY_LINES or " key" in form.line.replace("(", "")}
# Each of these ends a batch.
UNKEYED = {form.name for form in FORMS} - KEYED
LONG_PIPELINE_SHARE = 0.3
LONG_PIPELINE_LENGTHS = (16, 16, 64, 200)
# After WATCH, a transaction with one of these gets CROSSSLOT (docs/durable-databases.md, Limits).
SPANNING = {b"MOVE", b"COPY", b"SWAPDB", b"FLUSHALL", b"FLUSHDB", b"DBSIZE", b"KEYS", b"SCAN", b"RANDOMKEY"}


def may_change_database(block: Block) -> bool:
    return any(call[0].upper() in (b"SELECT", b"RESET") for step in block.steps for call in step.calls)


class DurableBlockWriter(BlockWriter):
    def _pipeline(self) -> Block:
        if self.random.random() >= LONG_PIPELINE_SHARE:
            return super()._pipeline()
        return Block([Step(self._calls(self.random.choice(LONG_PIPELINE_LENGTHS), UNKEYED))])

    def _watched(self) -> Block:
        while True:
            block = super()._watched()
            is_spanning = any(call[0].upper() in SPANNING for call in block.steps[-1].calls)
            if not is_spanning and not may_change_database(block):
                return block
