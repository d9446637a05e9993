"""Finds the class labels and the vocabulary of a PyTorch model, which give its rows their meaning."""

from __future__ import annotations

import logging
import re
from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from contextlib import suppress
from numbers import Integral
from typing import Any

from torch import nn
from torch.utils.data import Dataset

from .._agent.facts import word
from .._hooks import heap, variables

log = logging.getLogger("starling")

_LABELS = ("class_to_idx", "label2id", "id2label", "classes", "class_names", "label_names", "classes_")
_VOCABULARIES = ("stoi", "itos", "vocab", "vocabulary")
_SOURCES = {"PreTrainedTokenizerBase", "ClassLabel", "LabelEncoder", "LabelBinarizer", "MultiLabelBinarizer"}
_TO_NUMBER = r"s?_?(2|to)_?(i|ix|ids?|idx|index|int)"
_LABEL_VARIABLE = re.compile(
    r"(^|[._])(classes|labels|(class|label)_(names|list|map)|(idx?|index)_?(2|to)_?(class|label)"
    rf"|(class|label|tag){_TO_NUMBER})$"
)
_TOKEN_VARIABLE = re.compile(rf"(^|[._])(stoi|itos|vocab|vocabulary|word_index|[a-z]+{_TO_NUMBER})$")
MAX_SPECIAL = 64  # rows of an embedding beyond its vocabulary, for special tokens and padding


def find(module: nn.Module, local: Sequence[nn.Parameter], given: Collection[str]) -> dict[str, str]:
    """Return the facts labels and vocabulary, each only if the script leaves no doubt about it.

    local holds the parameters of which each peer has its own. Their rows may mean something else at each peer. given
    names the script's own facts.
    """
    live = heap.preprocessors(lambda kind: issubclass(kind, Dataset) or _is_source(kind))
    named = _Variables()
    found = {
        "labels": _labels(module, live, named.labels, local),
        "vocabulary": _vocabulary(module, live, named.vocabularies, local),
    }
    if not found["labels"] and not local and "labels" not in given:
        _check_class_count(module, live)
    return {name: each for name, each in found.items() if each}


class _Variables:
    """The numberings that a script holds in variables with customary names, each as the list of what it numbers."""

    def __init__(self) -> None:
        self.labels: list[list[Any]] = []
        self.vocabularies: list[list[Any]] = []
        variables.search(self._visit)

    def _visit(self, name: str, value: Any) -> bool:
        if type(value).__module__ == "tokenizers" and hasattr(value, "get_vocab"):
            self.vocabularies.append(_numbered(value.get_vocab()))
        elif _LABEL_VARIABLE.search(name.lower()):
            names = _numbered(value)
            if all(isinstance(each, str) for each in names) and _named(names):
                self.labels.append(names)
        elif _TOKEN_VARIABLE.search(name.lower()):
            self.vocabularies.append(_numbered(value))
        # The heap supplies tokenizers and encoders. A configuration may be that of another model.
        return not _is_source(type(value)) and "id2label" not in variables.attributes(value)


def _numbered(value: Any) -> list[Any]:
    """Return the names in a list or dict in the order of their numbers, or nothing if it is no numbering."""
    if type(value) is dict and all(isinstance(n, Integral) and isinstance(each, str) for n, each in value.items()):
        value = [value[n] for n in sorted(value)]
    if type(value) in (list, tuple) and all(isinstance(each, str) for each in value):
        return list(value) if len(set(value)) == len(value) else []
    if issubclass(type(value), dict) and all(isinstance(n, Integral) for n in value.values()):
        return sorted(value, key=value.get) if len(set(value.values())) == len(value) else []
    return []


def _is_source(kind: type) -> bool:
    return any(c.__name__ in _SOURCES for c in kind.__mro__)


def _widths(parameters: Iterable[nn.Parameter]) -> set[int]:
    """Return the numbers of classes for which parameters may be the output layer. One output may stand for two."""
    return {max(p.shape[0], 2) for p in parameters if p.requires_grad and p.dim() > 0}


def _labels(module: nn.Module, live: list[Any], listed: list[list[Any]], local: Sequence[nn.Parameter]) -> str:
    widths = _widths(module.parameters()) - _widths(local)
    configs = [vars(m)["config"] for m in module.modules() if "config" in vars(m)]
    named = [names for config in configs for names in _attributes(config, ("id2label", "label2id")) if _named(names)]
    own = [names for m in module.modules() for names in _first(m, _LABELS) + _first(_settings(m), _LABELS)]
    for candidates in own, named[:1], _class_lists(live), listed:
        if found := _only(names for names in candidates if len(names) in widths):
            return found
    return ""


def _class_lists(live: list[Any]) -> list[Any]:
    return [names for each in live for names in _first(each, (*_LABELS, "names"))]


def _check_class_count(module: nn.Module, live: list[Any]) -> None:
    """Warn of data that lack a few of the model's classes, which shifts the numbers of the others."""
    widths = [m.out_features for m in module.modules() if isinstance(m, nn.Linear)]
    counts = [len(names) for names in _class_lists(live)]
    if not widths or not counts or widths[-1] % 16 == 0:  # such a width is rather that of an embedding
        return
    if widths[-1] / 2 <= max(counts) < widths[-1]:
        log.warning(
            "the data have %d classes and the model has %d outputs, so another peer may number the classes "
            'differently: number them by one list on all peers, and pass it as facts={"labels": names}',
            max(counts), widths[-1],
        )  # fmt: skip


def _named(labels: Any) -> bool:
    """Report whether labels are more than the placeholders of transformers."""
    names = [*labels, *labels.values()] if isinstance(labels, Mapping) else labels
    return any(isinstance(name, str) and not re.fullmatch(r"LABEL_\d+", name) for name in names)


def _vocabulary(module: nn.Module, live: list[Any], listed: list[list[Any]], local: Sequence[nn.Parameter]) -> str:
    tables = [m for m in module.modules() if isinstance(m, (nn.Embedding, nn.EmbeddingBag))]
    if not tables or {id(p) for m in tables for p in m.parameters()} & set(map(id, local)):
        return ""
    tokenizers = [each for each in live if hasattr(type(each), "get_vocab")]
    paths = {getattr(vars(m).get("config"), "name_or_path", "") for m in module.modules()} - {""}
    same_source = [each for each in tokenizers if getattr(each, "name_or_path", "") in paths]
    own = [v for m in module.modules() for v in _first(m, _VOCABULARIES)]
    if found := _only(own) or _only(same_source or tokenizers):
        return found
    rows = {m.num_embeddings for m in tables}
    fitting = [names for names in listed if any(max(n / 2, n - MAX_SPECIAL) <= len(names) <= n for n in rows)]
    words = sorted({each for names in fitting if (each := _only([names]))})
    return word(words) if len(words) > 1 else "".join(words)  # a translation model has two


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
