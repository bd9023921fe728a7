"""Reads a function's annotations. They alone say what JSON becomes again: data never names a class."""
import contextlib
import functools
import inspect
import sys
import types
import typing
import weakref
from collections.abc import Awaitable, Callable, Coroutine, Iterable
from typing import Any

_Hints = dict[tuple[str, Any], Any]
"""By the parameter's name and by the class that `Self` stands for."""
_known_hints: weakref.WeakKeyDictionary[Callable[..., Any], _Hints] = weakref.WeakKeyDictionary()


def signature_of(function: Callable[..., Any]) -> inspect.Signature:
    """The signature, without evaluating annotations whose names may not exist yet."""
    if sys.version_info >= (3, 14):
        import annotationlib

        return inspect.signature(function, annotation_format=annotationlib.Format.FORWARDREF)
    return inspect.signature(function)


def hint_of(function: Callable[..., Any], name: str) -> Any:
    """The type of a parameter, or of "return". It is `Any` if the annotation is missing or cannot be resolved.

    Each is resolved by itself and at first use, because another may name what exists only under TYPE_CHECKING.
    """
    hints: _Hints = {}
    with contextlib.suppress(TypeError):  # Not every callable has a hash and weak references.
        hints = _known_hints.setdefault(getattr(function, "__func__", function), hints)
    owner = _owner_of(function)
    if (name, owner) not in hints:
        try:
            hints[name, owner] = _make_concrete(_resolve_hint(function, name), owner)
        except Exception:  # noqa: BLE001 (an annotation is any expression)
            hints[name, owner] = Any
    return hints[name, owner]


def _owner_of(function: Callable[..., Any]) -> Any:
    """The class of a bound method, or `Any`."""
    while isinstance(function, functools.partial):
        function = function.func
    if not inspect.ismethod(function):
        return Any
    return function.__self__ if isinstance(function.__self__, type) else type(function.__self__)


def _make_concrete(hint: Any, owner: Any) -> Any:
    """Replaces `Self`, which Pydantic cannot resolve here, and `Iterable`, of which it would make an iterator."""
    if hint is typing.Self:
        return owner
    origin = typing.get_origin(hint) or hint
    arguments = tuple(_make_concrete(each, owner) for each in typing.get_args(hint))
    if origin is Iterable:
        return types.GenericAlias(list, arguments or Any)
    if arguments == typing.get_args(hint):
        return hint
    generic: Any = typing.Union if origin is types.UnionType else origin
    return generic[arguments]


def _resolve_hint(function: Callable[..., Any], name: str) -> Any:
    signature = signature_of(function)
    annotation = signature.return_annotation if name == "return" else signature.parameters[name].annotation
    # The signature of a class is that of its __init__, which returns None.
    if annotation is signature.empty or (name == "return" and inspect.isclass(function)):
        return Any

    while isinstance(function, functools.partial):
        function = function.func
    names = getattr(inspect.unwrap(function), "__globals__", {})
    holder = type("Holder", (), {"__annotations__": {name: annotation}})
    hint = typing.get_type_hints(holder, names, include_extras=True)[name]
    return typing.get_args(hint)[-1] if typing.get_origin(hint) in (Awaitable, Coroutine) else hint
