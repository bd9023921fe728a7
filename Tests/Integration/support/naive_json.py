"""The naive twin of the JSON commands: a tree of Python values, and random paths that are evaluated by recursion.

A path is generated together with its meaning, so the twin needs no parser. A place is the tuple of names and indexes
that leads to a value. Changes go from the document's last place to its first, so that none shifts another.
"""
import copy
import json
import random
from collections.abc import Callable
from dataclasses import dataclass

from resp_client import OK, Status

NAMES = ["a", "b", "c-d", "é", 'q":,']
SCALARS = [None, True, False, 0, 1, 2, -7, 1.0, 2.5, "", "a", "b", "é😀", ',"]\\\n\x01']
TYPES = {type(None): b"null", bool: b"boolean", int: b"integer", float: b"number", str: b"string", list: b"array",
         dict: b"object"}
NUMBERS = (int, float)
ABSENT = object()


class RefusedError(Exception):
    """The server must answer with an error, and change nothing."""


def text(value) -> bytes:
    return json.dumps(value, ensure_ascii=False, separators=(",", ":")).encode()


def steps(value) -> list:
    return list(value) if isinstance(value, dict) else list(range(len(value))) if isinstance(value, list) else []


def at(value, place: tuple):
    return at(value[place[0]], place[1:]) if place else value


def descendants(root, place: tuple = ()) -> list[tuple]:
    return [place] + [inner for step in steps(at(root, place)) for inner in descendants(root, (*place, step))]


def is_equal(left, right) -> bool:
    if type(left) is not type(right):
        return type(left) in NUMBERS and type(right) in NUMBERS and left == right
    return left == right and all(is_equal(left[step], right[step]) for step in steps(left))


def is_less(left, right) -> bool:
    types = {type(left), type(right)}
    return (types == {str} or types <= set(NUMBERS)) and left < right


def is_at_most(left, right) -> bool:
    return type(left) not in (list, dict) and (is_less(left, right) or is_same(left, right))


def is_same(left, right) -> bool:
    return left is not ABSENT and is_equal(left, right)


COMPARISONS = {
    "==": is_same,
    "!=": lambda left, right: not is_same(left, right),
    "<": is_less,
    ">": lambda left, right: is_less(right, left),
    "<=": is_at_most,
    ">=": lambda left, right: is_at_most(right, left),
}


def merged(target, patch):
    if not isinstance(patch, dict):
        return patch
    result = dict(target) if isinstance(target, dict) else {}
    for name, value in patch.items():
        if value is None:
            result.pop(name, None)
        else:
            result[name] = merged(result.get(name), value)
    return result


def as_reply(value):
    """The form of JSON.RESP."""
    match value:
        case bool():
            return Status(text(value))
        case float():
            return text(value).removesuffix(b".0")
        case str():
            return value.encode()
        case list():
            return [Status(b"["), *map(as_reply, value)]
        case dict():
            return [Status(b"{"), *(as_reply(part) for member in value.items() for part in member)]
    return value


@dataclass
class Part:
    """A piece of a path. `evaluate` takes the document and the current value."""

    text: str
    evaluate: Callable
    # The name or index of a segment that has one match at most.
    step: str | int | None = None


def matches(segments: list[Part], root, value) -> list[tuple]:
    if not segments:
        return [()]
    return [place + rest for place in segments[0].evaluate(root, value)
            for rest in matches(segments[1:], root, at(value, place))]


def spelled(segments: list[Part]) -> str:
    return "".join(segment.text for segment in segments)


class Dice(random.Random):
    def value(self, depth: int):
        if depth == 0 or self.random() < 0.7 ** (depth * depth):
            return self.choice(SCALARS)
        members = {name: self.value(depth - 1) for name in self.sample(NAMES, self.randrange(6))}
        return self.choice([members, list(members.values())])

    def spelling(self, value) -> str:
        return json.dumps(value, ensure_ascii=self.random() < 0.5, indent=self.choice([None, 1]))

    def segments(self, depth: int = 2) -> list[Part]:
        return [self.singular() if self.random() < 0.3 else self.plural(depth)
                for _ in range(self.choice([0, 1, 1, 1, 1, 2, 2, 3]))]

    def singular(self) -> Part:
        selector = self.choice([self.name, self.index])()
        spelling = f".{selector.step}" if selector.step in NAMES[:-1] and self.random() < 0.7 else f"[{selector.text}]"
        return Part(spelling, lambda *values: [(step,) for step in selector.evaluate(*values)], selector.step)

    def plural(self, depth: int) -> Part:
        kinds = [self.name, self.index, self.slice, self.wildcard] + [lambda: self.filter(depth - 1)] * depth
        selectors = [self.choice(kinds)() for _ in range(self.randint(1, 3))]
        descends = self.random() < 0.4 or (len(selectors) == 1 and selectors[0].step is not None)

        def evaluate(root, value):
            return [(*place, step) for place in (descendants(value) if descends else [()])
                    for selector in selectors for step in selector.evaluate(root, at(value, place))]

        return Part(".." * descends + f"[{', '.join(selector.text for selector in selectors)}]", evaluate)

    def name(self) -> Part:
        name = self.choice(NAMES)
        spelling = self.choice([f"'{name}'", json.dumps(name)])
        return Part(spelling, lambda _, value: [name] if name in steps(value) else [], name)

    def index(self) -> Part:
        index = self.randint(-3, 3)
        return Part(str(index), lambda _, value: [
            step for step in steps(value) if step in (index, index + len(value))], index)

    def slice(self) -> Part:
        bounds = [self.choice([None, self.randint(-4, 4)]) for _ in range(3)]
        spelling = ":".join("" if bound is None else str(bound) for bound in bounds)
        return Part(spelling, lambda _, value: (
            steps(value)[slice(*bounds)] if isinstance(value, list) and bounds[2] != 0 else []))

    def wildcard(self) -> Part:
        return Part("*", lambda _, value: steps(value))

    def filter(self, depth: int) -> Part:
        condition = self.condition(depth)
        return Part(f"?{condition.text}", lambda root, value: [
            step for step in steps(value) if condition.evaluate(root, value[step])])

    def condition(self, depth: int) -> Part:
        sign = self.choice([*COMPARISONS, "@", "@", "!", "&&", "||"])
        if sign == "@":
            segments = self.segments(depth)
            return Part("@" + spelled(segments), lambda *values: bool(matches(segments, *values)))
        if sign == "!":
            inner = self.condition(depth)
            return Part(f"!({inner.text})", lambda *values: not inner.evaluate(*values))

        left, right = (self.operand() if sign in COMPARISONS else self.condition(0) for _ in range(2))
        combine = (COMPARISONS | {"&&": min, "||": max})[sign]
        spelling = self.choice(["", " "]).join([left.text, sign, right.text])
        return Part(f"({spelling})" if sign == "||" else spelling,
                    lambda *values: combine(left.evaluate(*values), right.evaluate(*values)))

    def operand(self) -> Part:
        if self.random() < 0.4:
            literal = self.choice(SCALARS)
            return Part(self.spelling(literal), lambda *_: literal)
        sign = self.choice("@@@$")
        segments = [self.singular() for _ in range(self.randrange(2))]

        def evaluate(root, value):
            start = root if sign == "$" else value
            return next((at(start, place) for place in matches(segments, root, start)), ABSENT)

        return Part(sign + spelled(segments), evaluate)


class NaiveCall:
    """One random command. Each `json_` method draws its further words, changes `root`, and returns the RESP2 reply."""

    def __init__(self, dice: Dice, root):
        self.dice = dice
        self.root = copy.deepcopy(root)
        self.segments = dice.segments()
        self.places = matches(self.segments, root, root)
        self.is_legacy = dice.random() < 0.25
        self.words = [("" if self.is_legacy else "$") + spelled(self.segments) or "."]

        method = dice.choice([name for name in vars(NaiveCall) if name.startswith("json_")])
        self.name = method.replace("_", ".").upper()
        try:
            self.reply = getattr(self, method)()
        except RefusedError:
            self.reply = RefusedError
            self.root = root

    def argument(self, value):
        self.words.append(self.dice.spelling(value))
        return value

    def index(self) -> int:
        return self.argument(self.dice.choice([-9, -2, -1, 0, 0, 1, 2, 9]))

    def read(self, types, answer: Callable, is_change: bool = False):
        values = [at(self.root, place) for place in self.places]
        if not self.is_legacy:
            return [answer(value) if type(value) in types else None for value in values]
        fitting = [value for value in (values if is_change else values[:1]) if type(value) in types]
        if not fitting:
            raise RefusedError
        return answer(fitting[-1])

    def change(self, types, changed: Callable, answer: Callable):
        """`answer` gets each changed value."""
        reply = self.read(types, lambda old: answer(changed(old)), is_change=True)
        self.rewrite(types, changed)
        return reply

    def rewrite(self, types, changed: Callable):
        for place in reversed(descendants(self.root)):
            if place not in self.places or type(at(self.root, place)) not in types:
                continue
            new = changed(at(self.root, place))
            if not place:
                self.root = new
            elif new is ABSENT:
                del at(self.root, place[:-1])[place[-1]]
            else:
                at(self.root, place[:-1])[place[-1]] = new

    def outermost_count(self) -> int:
        places = set(self.places)
        return sum(places.isdisjoint(place[:length] for length in range(len(place))) for place in places)

    def store(self, changed: Callable):
        if self.places:
            self.rewrite(TYPES, lambda old: copy.deepcopy(changed(old)))
            return OK
        *leading, last = self.segments
        if not isinstance(last.step, str) or any(segment.step is None for segment in leading):
            raise RefusedError
        for place in matches(leading, self.root, self.root):
            if isinstance(parent := at(self.root, place), dict):
                parent[last.step] = changed(None)
                return OK
        return None

    def json_get(self):
        found = self.read(TYPES, lambda value: value)
        if self.dice.random() < 0.5:
            return text(found)
        self.words = ["INDENT", "\t", "NEWLINE", "\n", "SPACE", " ", *self.words]
        return json.dumps(found, ensure_ascii=False, indent="\t").encode()

    def json_type(self):
        return None if self.is_legacy and not self.places else self.read(TYPES, lambda value: TYPES[type(value)])

    def json_resp(self):
        return self.read(TYPES, as_reply)

    def json_strlen(self):
        return self.read([str], lambda value: len(value.encode()))

    def json_arrlen(self):
        return self.read([list], len)

    def json_objlen(self):
        return None if self.is_legacy and not self.places else self.read([dict], len)

    def json_objkeys(self):
        if self.is_legacy and not self.places:
            return None
        return self.read([dict], lambda value: [name.encode() for name in value])

    def json_arrindex(self):
        wanted = self.argument(self.dice.value(1))
        start = self.index()
        stop = self.index() or None
        return self.read([list], lambda items: next(
            (step for step in steps(items)[min(start, len(items) - 1):stop]
             if is_equal(items[step], wanted) and type(items[step]) is type(wanted)), -1))

    def json_set(self):
        value = self.argument(self.dice.value(1))
        condition = self.dice.choice([[], [], ["NX"], ["XX"]])
        self.words += condition
        return None if condition == ["NX" if self.places else "XX"] else self.store(lambda _: value)

    def json_merge(self):
        patch = self.argument(self.dice.value(2))
        return self.store(lambda old: merged(old, patch) if self.places else patch)

    def json_del(self):
        self.rewrite(TYPES, lambda _: ABSENT)
        return self.outermost_count()

    def json_clear(self):
        self.places = [place for place in self.places
                       if (value := at(self.root, place)) and type(value) in (list, dict, *NUMBERS)]
        self.rewrite(TYPES, lambda old: 0 if type(old) in NUMBERS else type(old)())
        return self.outermost_count()

    def json_toggle(self):
        return self.change([bool], lambda old: not old, text if self.is_legacy else int)

    def json_numincrby(self):
        amount = self.argument(self.dice.choice([1, -3, 0.5]))
        return text(self.change(NUMBERS, lambda old: old + amount, lambda new: new))

    def json_nummultby(self):
        factor = self.argument(self.dice.choice([2, 3, 1.5]))
        return text(self.change(NUMBERS, lambda old: old * factor, lambda new: new))

    def json_strappend(self):
        end = self.argument(self.dice.choice(["", *NAMES]))
        return self.change([str], lambda old: old + end, lambda new: len(new.encode()))

    def json_arrappend(self):
        items = [self.argument(self.dice.value(1)) for _ in range(self.dice.randint(1, 2))]
        return self.change([list], lambda old: old + copy.deepcopy(items), len)

    def json_arrinsert(self):
        index = self.index()
        item = self.argument(self.dice.value(1))

        def inserted(old: list) -> list:
            if abs(index) > len(old):
                raise RefusedError
            return [*old[:index], copy.deepcopy(item), *old[index:]]

        return self.change([list], inserted, len)

    def json_arrpop(self):
        index = self.index()
        reply = self.read([list], lambda old: text(old[nearest(index, old)]) if old else None, is_change=True)
        self.rewrite([list], lambda old: [old[step] for step in steps(old) if step != nearest(index, old)])
        return reply

    def json_arrtrim(self):
        start = self.index()
        stop = self.index()
        return self.change([list], lambda old: old[start:nearest(stop, old) + 1], len)


def nearest(index: int, items: list) -> int:
    return max(0, index + len(items)) if index < 0 else min(index, len(items) - 1)
