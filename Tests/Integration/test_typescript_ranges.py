"""Both ends of each option's range. `useTestTribe` takes and refuses the same values as a real node."""
import imitation
import pytest
from imitation import Run

application = imitation.application
run = imitation.run

HELPERS = """
    const text = length => 'x'.repeat(length)
    const names = length => Array.from({ length }, (_, number) => `${number}`)
    const inDays = days => new Date(Date.now() + days * 86_400_000)
    const plan = (payload, options) => tribe.schedule(key, '0 3 * * *', 'a', payload, { queue: key, ...options })
    const cancelled = () => add('a', 1).then(({ id }) => tribe.cancelJob(id).then(() => id))
"""

# Each row has some code with `value`, the values that are taken, and those that are refused.
NAMES = ("'x', text(512)", r"'', text(513), 'é'.repeat(257), 'a\n', '\x7f', '\x9f'")
UP_TO_A_MONTH = ("'1ms', '30d'", "0, '2592000001ms'")
LEASES = ("'100ms', '1d'", "'99ms', '86400001ms'")
SHARED_OPTIONS = [
    ("priority: value", "0, 9", "-1, 10, 1.5"),
    ("maxAttempts: value", "1, 1000", "0, 1001"),
    ("timeout: value", *LEASES),
    ("backoff: { base: value }", *UP_TO_A_MONTH),
    ("backoff: { max: value }", *UP_TO_A_MONTH),
    ("backoff: { base: '1s', max: value }", "'1s'", "'999ms'"),
    ("backoff: { jitter: value }", "0, 1", "-0.01, 1.01, '1'"),
    ("backoff: { kind: value }", "'fixed', 'linear', 'exponential'", "'random'"),
    ("limit: { key: value, concurrency: 1 }", *NAMES),
    ("limit: { key, concurrency: value }", "1, 10_000", "0, 10_001, undefined"),
    ("limit: { key, rate: { count: value, per: 1 } }", "1, 1e9", "0, 1e9 + 1"),
    ("limit: { key, rate: { count: 1, per: value } }", *UP_TO_A_MONTH),
    ("limit: { key, concurrency: 1, cost: value }", "0, 1e9", "1e9 + 1"),
    ("limit: { key, rate: { count: 5, per: 1 }, cost: value }", "4.5, 5", "5.5"),
    ("tags: [value]", *NAMES),
]
ENQUEUE_OPTIONS = [
    *SHARED_OPTIONS,
    *((f"onDead: {{ type: 'b', {option} }}", *values) for option, *values in SHARED_OPTIONS),
    ("queue: value", NAMES[0], NAMES[1] + ", '.', '..'"),
    ("delay: value", "-1, 0, '3650d'", "'315360000001ms', Infinity"),
    ("runAt: value", "new Date(0), inDays(3649.99), '2020-02-29T09:00:00+01:00'",
     "new Date(-1), inDays(3650.01), '2020-02-28T09:00:00', '2020-02-28', '2020-02-30T09:00:00Z'"),
    ("tags: names(value)", "0, 10", "11"),
    ("unique: value", *NAMES),
    ("unique: { key, until: value }", "'1ms', '365d'", "0, '31536000001ms'"),
    ("idempotencyKey: text(value)", "1, 512", "513"),
    ("onComplete: { type: value }", *NAMES),
    ("onComplete: { type: 'b', tags: names(value) }", "0, 9", "10"),
    ("onComplete: { type: 'b', payload: text(value) }", "0, 65_000", "65_535"),
]
CALLS = [
    *((f"add('a', 1, {{ {option} }})", *values) for option, *values in ENQUEUE_OPTIONS),
    ("add(value, 1)", *NAMES),
    ("add('a', text(value))", "0, 2 ** 20 - 2", "2 ** 20 - 1"),
    ("plan(text(value))", "0, 65_534", "65_535"),
    ("plan(1, { tags: names(value) })", "0, 8", "9"),
    ("plan(1, { misfire: value })", "'skip', 'fire_once'", "'all'"),
    ("plan(1, { runAt: value })", "undefined", "inDays(1)"),
    ("work(value, fail)", *NAMES),
    ("work('a', fail, { lease: value })", *LEASES),
    ("work('a', fail, { concurrency: value })", "1, 1001", "0, 1.5"),
    ("tribe.getJob(await cancelled(), { wait: value })", "0, '1m'", "'60001ms'"),
    ("tribe.set(text(value), 1)", "1, 512", "513"),
    ("tribe.set(key, 1, { tags: names(value) })", "0, 32", "33"),
    ("tribe.set(key, 1, { tags: [text(value)] })", "1, 256", "257"),
    ("tribe.set(key, 1, { ttl: value })", "'1ms', '36500d', Infinity", "0, '36501d'"),
    ("tribe.set(key, 1, { ttl: 1, stale: value })", "0, Infinity", "'soon'"),
]


@pytest.mark.parametrize("call, taken, refused", CALLS, ids=[call for call, *_ in CALLS])
def test_an_option_is_taken_only_within_its_range(run: Run, call: str, taken: str, refused: str) -> None:
    assert run(HELPERS + f"""
        const isTaken = async value => {call}.then(result => result !== false, error => {{
          if (![400, 413, 422].includes(error.status)) throw error
          return false
        }})
        const wrong = []
        for (const value of [{taken}]) if (!await isTaken(value)) wrong.push(`refused ${{value}}`)
        for (const value of [{refused}]) if (await isTaken(value)) wrong.push(`took ${{value}}`)
        return wrong""") == []
