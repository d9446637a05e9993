"""Finds the class labels and the vocabulary of a PyTorch model, which give its rows their meaning."""

from __future__ import annotations

import re
from collections.abc import Iterable, Iterator, Mapping, Sequence
from contextlib import suppress
from typing import Any

from torch import nn
from torch.utils.data import Dataset

from .._agent.facts import word
from .._hooks import heap

_LABELS = ("class_to_idx", "label2id", "id2label", "classes", "class_names", "label_names", "classes_")
_VOCABULARIES = ("stoi", "itos", "vocab", "vocabulary")
_SOURCES = {"PreTrainedTokenizerBase", "ClassLabel", "LabelEncoder", "LabelBinarizer", "MultiLabelBinarizer"}


def find(module: nn.Module, local: Sequence[nn.Parameter]) -> dict[str, str]:
    """Return the facts labels and vocabulary, each only if the script leaves no doubt about it.

    local holds the parameters of which each peer has its own. Their rows may mean something else at each peer.
    """
    live = heap.preprocessors(lambda kind: issubclass(kind, Dataset) or _is_source(kind))
    found = {"labels": _labels(module, live, local), "vocabulary": _vocabulary(module, live, local)}
    return {name: each for name, each in found.items() if each}


def _is_source(kind: type) -> bool:
    return any(c.__name__ in _SOURCES for c in kind.__mro__)


def _widths(parameters: Iterable[nn.Parameter]) -> set[int]:
    """Return the numbers of classes for which parameters may be the output layer. One output may stand for two."""
    return {max(p.shape[0], 2) for p in parameters if p.requires_grad and p.dim() > 0}


def _labels(module: nn.Module, live: list[Any], local: Sequence[nn.Parameter]) -> str:
    widths = _widths(module.parameters()) - _widths(local)
    configs = [vars(m)["config"] for m in module.modules() if "config" in vars(m)]
    named = [names for config in configs for names in _attributes(config, ("id2label", "label2id")) if _named(names)]
    own = [names for m in module.modules() for names in _first(m, _LABELS) + _first(_settings(m), _LABELS)]
    others = [names for each in live for names in _first(each, (*_LABELS, "names"))]
    for candidates in own, named[:1], others:
        if found := _only(names for names in candidates if len(names) in widths):
            return found
    return ""


def _named(labels: Any) -> bool:
    """Report whether labels are more than the placeholders of transformers."""
    names = [*labels, *labels.values()] if isinstance(labels, Mapping) else labels
    return any(isinstance(name, str) and not re.fullmatch(r"LABEL_\d+", name) for name in names)


def _vocabulary(module: nn.Module, live: list[Any], local: Sequence[nn.Parameter]) -> str:
    tables = [m for m in module.modules() if isinstance(m, (nn.Embedding, nn.EmbeddingBag))]
    if not tables or {id(p) for m in tables for p in m.parameters()} & set(map(id, local)):
        return ""
    tokenizers = [each for each in live if hasattr(type(each), "get_vocab")]
    paths = {getattr(vars(m).get("config"), "name_or_path", "") for m in module.modules()} - {""}
    same_source = [each for each in tokenizers if getattr(each, "name_or_path", "") in paths]
    return _only(v for m in module.modules() for v in _first(m, _VOCABULARIES)) or _only(same_source or tokenizers)


def _settings(module: nn.Module) -> Any:
    """Return the hyperparameters that a LightningModule has saved."""
    return vars(module).get("_hparams")


def _attributes(owner: Any, keys: Iterable[str]) -> Iterator[Any]:
    """Yield the attributes that are collections. It reads no property, which could run the script's code."""
    fields = owner if isinstance(owner, Mapping) else getattr(owner, "__dict__", {})
    for key in keys:
        value = fields.get(key)
        if isinstance(value, (list, tuple, Mapping)) or getattr(value, "ndim", 0) == 1:
            yield value


def _first(owner: Any, keys: Iterable[str]) -> list[Any]:
    return list(_attributes(owner, keys))[:1]


def _only(values: Iterable[Any]) -> str:
    """Return the word of values if they are all equal, and otherwise an empty string."""
    words = set()
    for value in values:
        with suppress(TypeError, NotImplementedError):
            words.add(word(value))
    return words.pop() if len(words) == 1 else ""
