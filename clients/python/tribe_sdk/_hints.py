"""Reads a function's annotations. They alone say what JSON becomes again: data never names a class."""
import contextlib
import functools
import inspect
import sys
import typing
import weakref
from collections.abc import Awaitable, Callable, Coroutine
from typing import Any

_known_hints: weakref.WeakKeyDictionary[Callable[..., Any], dict[str, Any]] = weakref.WeakKeyDictionary()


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
    hints: dict[str, Any] = {}
    with contextlib.suppress(TypeError):  # Not every callable has a hash and weak references.
        hints = _known_hints.setdefault(getattr(function, "__func__", function), hints)
    if name not in hints:
        try:
            hints[name] = _resolve_hint(function, name)
        except Exception:  # noqa: BLE001 (an annotation is any expression)
            hints[name] = Any
    return hints[name]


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
