"""Lets a sentence-transformers model write its own folder, except for the weights, which checkpoints hold."""

from __future__ import annotations

from collections.abc import Callable
from pathlib import Path
from typing import Any

from torch import nn

WEIGHTS = "model.safetensors"


def is_model(module: nn.Module) -> bool:
    """Report whether a module is a SentenceTransformer, or another model of that library."""
    return any(
        c.__name__ in ("SentenceTransformer", "BaseModel") and c.__module__.startswith("sentence_transformers.")
        for c in type(module).__mro__
    )


def save(model: Any, folder: Path, inner: list[Any]) -> list[tuple[Path, nn.Module]]:
    """Write the files without weights, and return the modules whose weights belong in each folder.

    inner lists the transformers and peft models in it. Nothing is written for those.
    """
    places: list[tuple[Path, nn.Module]] = []

    def stand_in(module: nn.Module) -> Any:
        """Return a shallow copy that records where it is saved."""
        copy: Any = object.__new__(type(module))
        fields = vars(copy)
        fields.update(vars(module))
        if module in inner:
            fields["save_pretrained"] = lambda path, **_: places.append((Path(path), module))
        elif _saves_weights(module, inner):
            fields["state_dict"] = lambda **_: {}
            fields["save"] = _recording(copy.save, module, places)
        else:
            fields["_modules"] = {name: stand_in(part) for name, part in module._modules.items() if part is not None}
        return copy

    stand_in(model).save(str(folder), create_model_card=False)
    return places


def _saves_weights(module: nn.Module, inner: list[Any]) -> bool:
    """Report whether a module has weights and saves them itself. A Router leaves that to its parts."""
    _, *parts = module.modules()
    delegates = any(part in inner or hasattr(part, "save") for part in parts)
    return hasattr(module, "save") and not delegates and any(True for _ in (*module.parameters(), *module.buffers()))


def _recording(save: Callable[..., None], module: nn.Module, places: list[tuple[Path, nn.Module]]) -> Any:
    def record(path: str, **options: Any) -> None:
        save(path, **options)
        if (Path(path) / WEIGHTS).exists():
            (Path(path) / WEIGHTS).unlink()
            places.append((Path(path), module))
        elif any(p.requires_grad for p in module.parameters()):
            raise ValueError(f"its module {type(module).__name__} does not save its weights as {WEIGHTS}")

    return record
