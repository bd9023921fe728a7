"""Blocks for a durable database, where the keyed commands of a pipeline run as a batch."""
from differential.blocks import DURABLE_NUMBERS, Block, BlockWriter, Call, Step
from differential.commands import FAMILY_LINES, FORMS

DURABLE_DATABASE = 0
KEYED = {form.name for form in FORMS if form.line in FAMILY_LINES or " key" in form.line.replace("(", "")}
# Each of these ends a batch.
UNKEYED = {form.name for form in FORMS} - KEYED
LONG_PIPELINE_SHARE = 0.3
LONG_PIPELINE_LENGTHS = (16, 16, 64, 200)


class DurableBlockWriter(BlockWriter):
    spanning = frozenset(b"MOVE COPY SWAPDB FLUSHALL FLUSHDB DBSIZE KEYS SCAN RANDOMKEY".split())

    def _mixes_kinds(self, call: Call) -> bool:
        return call[0].upper() == b"SELECT" and DURABLE_NUMBERS.isdisjoint(call)

    def _pipeline(self) -> Block:
        if self.random.random() >= LONG_PIPELINE_SHARE:
            return super()._pipeline()
        return Block([Step(self._calls(self.random.choice(LONG_PIPELINE_LENGTHS), UNKEYED))])
