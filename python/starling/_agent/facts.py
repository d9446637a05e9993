"""Turns facts about a model, such as its class labels, into the short words that peers compare."""

from __future__ import annotations

import hashlib
import re
from collections.abc import Iterable, Mapping
from numbers import Integral, Real
from typing import Any
from urllib.parse import quote

MAX_FACTS = 8
MAX_WORD = 80  # characters of a value
MAX_BYTES = 416  # of all facts in a handshake
OVERHEAD = len(" model.=")  # of each fact there


def encode(given: Mapping[str, Any] | None, found: Mapping[str, str] | None = None) -> dict[str, str]:
    """Return the settings of attach: the script's facts, and the words in found that it does not override."""
    given = given or {}
    for name in given:
        if not re.fullmatch(r"\w{1,32}", str(name), re.ASCII):
            raise ValueError(f"facts: {name!r} is not a valid name: use up to 32 letters, digits and underscores")
    words = {name: each for name, each in (found or {}).items() if name not in given}
    words.update({str(name): word(value) for name, value in given.items() if value is not None})
    if len(words) > MAX_FACTS or sum(len(name) + len(each) + OVERHEAD for name, each in words.items()) > MAX_BYTES:
        raise ValueError(f"facts: {', '.join(words)} do not fit in a handshake: combine several of them in one list")
    return words


def word(value: Any) -> str:
    """Return a value in ASCII without spaces. A long one becomes its length, its beginning and a hash."""
    items = _items(value)
    text = ",".join(items) or "()"
    if len(text) <= MAX_WORD:
        return text
    end = "...#" + hashlib.sha256(text.encode()).hexdigest()[:12]
    return (f"{len(items)}:{text}" if len(items) > 1 else text)[: MAX_WORD - len(end)] + end


def _items(value: Any) -> list[str]:
    if hasattr(value, "get_vocab"):
        value = value.get_vocab()
    elif hasattr(value, "tolist"):
        value = value.tolist()
    if isinstance(value, (str, bytes)):
        raw = value.encode(errors="surrogatepass") if isinstance(value, str) else value
        return [quote(raw, safe="!$&'*+/;<>?@[]^{|}")]
    if value is None or isinstance(value, Real):
        return [str(value) if value is None or isinstance(value, Integral) else f"{float(value):.7g}"]
    if isinstance(value, Mapping):
        return _entries(value)
    if isinstance(value, (set, frozenset)):
        return sorted(map(_item, value))
    if isinstance(value, Iterable):
        return [_item(each) for each in value]
    raise TypeError(f"facts: cannot compare a {type(value).__name__}: pass strings, numbers, lists, dicts or arrays")


def _item(value: Any) -> str:
    items = _items(value)
    return items[0] if len(items) == 1 else f"({','.join(items)})"


def _entries(mapping: Mapping[Any, Any]) -> list[str]:
    """List a numbering, in either direction, like the list of its names. Sort any other mapping by its keys."""
    for numbers, names in (mapping.keys(), mapping.values()), (mapping.values(), mapping.keys()):
        if all(isinstance(n, Integral) for n in numbers) and sorted(numbers) == list(range(len(mapping))):
            return [_item(name) for _, name in sorted(zip(numbers, names))]
    return sorted(f"{_item(key)}:{_item(value)}" for key, value in mapping.items())
