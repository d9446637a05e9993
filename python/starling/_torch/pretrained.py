"""Describes the transformers, peft and sentence-transformers models in a module, for `starling model export`.

None of these libraries is imported unless the script has imported it.
"""

from __future__ import annotations

import copy
import hashlib
import io
import json
import logging
import re
import sys
import tempfile
import zipfile
from collections.abc import Iterator, Mapping
from contextlib import suppress
from pathlib import Path
from typing import Any

import torch
from torch import nn

from .._hooks import heap
from . import sentences

log = logging.getLogger("starling")

PLAN = "starling.json"
MAX_BYTES = 256 << 20
_WRAPPERS = re.compile(r"(_orig_mod|_checkpoint_wrapped_module)\.")
_PREPROCESSORS = {"PreTrainedTokenizerBase", "ImageProcessingMixin", "FeatureExtractionMixin", "ProcessorMixin"}

Tensors = dict[str, torch.Tensor]


def plain_name(name: str) -> str:
    """Remove what torch.compile and activation checkpointing add to a name."""
    return _WRAPPERS.sub("", name)


class Pretrained:
    """The outermost Hugging Face models of a module that have trained parameters."""

    def __init__(self, module: nn.Module) -> None:
        self._models = dict(_find(module, ""))
        self._adapters = {
            (model, name): _adapter_tensors(model, name)
            for outer in self._models.values()
            for model in _transformers(outer)
            for name in getattr(model, "peft_config", ())
        }

    def __bool__(self) -> bool:
        return bool(self._models)

    def adapter_ids(self) -> set[int]:
        """Return the ids of the tensors that belong in an adapter's file, trained or not."""
        return {id(t) for tensors in self._adapters.values() for t in (tensors or {}).values()}

    def bundle(self, names: Mapping[int, str]) -> bytes:
        """Return the blob of the export message. names maps the ids of the declared tensors to their names."""
        try:
            with tempfile.TemporaryDirectory() as folder:
                return _zip({"weights": self._save(Path(folder), names)}, Path(folder))
        except Exception as error:  # noqa: BLE001 (training does not depend on it)
            log.warning("starling model export cannot write this model for from_pretrained: %s", error)
            return _zip({"error": str(error) or repr(error)}, None)

    def _save(self, root: Path, names: Mapping[int, str]) -> dict[str, dict[str, str]]:
        """Write all files but the weights. Return the tensors of each weights file, with their declared names."""
        files: dict[Path, Tensors] = {}
        for path, model in self._models.items():
            folder = root / path if len(self._models) > 1 else root
            if not sentences.is_model(model):
                files |= self._save_model(model, folder, names)
                _save_preprocessors(model, folder)
                continue
            for place, part in sentences.save(model, folder, list(_transformers(model))):
                own = _is_transformer(part)
                files |= self._save_model(part, place, names) if own else {place / sentences.WEIGHTS: _state(part)}
        for tensors in files.values():
            for name, t in tensors.items():
                if id(t) not in names:
                    raise ValueError(f'checkpoints do not hold "{name}", and the model has no peft adapter')
        return {
            file.relative_to(root).as_posix(): {name: names[id(t)] for name, t in tensors.items()}
            for file, tensors in files.items()
        }

    def _save_model(self, model: Any, folder: Path, names: Mapping[int, str]) -> dict[Path, Tensors]:
        """Write the configuration of a model or of its adapters, and return the tensors of each weights file."""
        adapters, files = list(getattr(model, "peft_config", ())), {}
        for name in adapters:
            tensors = self._adapters[model, name]
            if tensors is None:
                raise ValueError(f'peft computes the tensors of adapter "{name}" when it saves them')
            place = folder if name == "default" or len(adapters) == 1 else folder / name
            _save_adapter_config(model, name, place)
            files[place / "adapter_model.safetensors"] = {**self._beside_adapter(model, names), **tensors}
        if not adapters:
            _save_config(model, folder)
            files[folder / "model.safetensors"] = _model_tensors(model)
        return files

    def _beside_adapter(self, model: Any, names: Mapping[int, str]) -> Tensors:
        """Return unfrozen layers and running statistics of the base, which peft loads but does not save."""
        others = names.keys() - self.adapter_ids()
        return {
            _peft_prefix(model) + name: t
            for name, t in _state(model).items()
            if id(t) in others and (t.requires_grad or not isinstance(t, nn.Parameter))
        }


def settings(module: nn.Module) -> dict[str, str]:
    """Return the LoRA settings that peers must share. They come from the layers, so equivalent configs are equal."""
    found: dict[str, list[str]] = {"lora_rank": [], "lora_scale": [], "lora_targets": []}
    for name, layer in module.named_modules():
        rank, scale = vars(layer).get("r"), vars(layer).get("scaling")
        if not hasattr(layer, "lora_A"):
            continue
        found["lora_targets"].append(plain_name(name + ".").rstrip(".").rpartition(".")[2])
        for key, value in (("lora_rank", rank), ("lora_scale", scale)):
            values = value.values() if isinstance(value, dict) else [value]
            found[key] += [f"{v:g}" for v in values if isinstance(v, (int, float))]
    words = {key: ",".join(dict.fromkeys(values)) for key, values in found.items()}
    return {
        key: word if re.fullmatch(r"[!-~]{1,96}", word) else hashlib.sha256(word.encode()).hexdigest()[:16]
        for key, word in words.items()
        if word
    }


def _is_a(kind: type, names: set[str]) -> bool:
    return any(c.__name__ in names and c.__module__.startswith(("transformers.", "peft.")) for c in kind.__mro__)


def _is_transformer(module: nn.Module) -> bool:
    return _is_a(type(module), {"PreTrainedModel", "PeftModel"}) or "peft_config" in vars(module)


def _transformers(module: nn.Module) -> Iterator[Any]:
    """Yield the outermost transformers and peft models, trained or not."""
    if _is_transformer(module):
        yield module
    else:
        for child in module.children():
            yield from _transformers(child)


def _find(module: nn.Module, path: str) -> Iterator[tuple[str, Any]]:
    if not _is_transformer(module) and not sentences.is_model(module):
        for name, child in module.named_children():
            yield from _find(child, f"{path}{name}.")
    elif any(p.requires_grad for p in module.parameters()):
        yield plain_name(path).rstrip("."), module


def _state(model: nn.Module) -> Tensors:
    state = model.state_dict(keep_vars=True)
    return {plain_name(name): t for name, t in state.items() if isinstance(t, torch.Tensor) and t.numel() > 0}


def _rename(tensors: Tensors, convert: Any) -> Tensors | None:
    """Apply a library's conversion of a state dict without reading values. None: it does more than pick and rename."""
    empty = {name: torch.empty(t.shape, device="meta") for name, t in tensors.items()}
    originals = {id(empty[name]): t for name, t in tensors.items()}
    try:
        return {name: originals[id(t)] for name, t in convert(dict(empty)).items()}
    except Exception:  # noqa: BLE001 (each conversion fails in its own way without values)
        return None


def _peft_prefix(model: Any) -> str:
    return "" if _is_a(type(model), {"PeftModel"}) else "base_model.model."


def _adapter_tensors(model: Any, adapter: str) -> Tensors | None:
    """Return the tensors of an adapter by their names in its file, or None if peft computes them."""
    resized, tensors = _is_resized(model), _state(model)
    prompts = f"prompt_encoder.{adapter}."
    encoder = [name for name in tensors if name.startswith(prompts)]

    def convert(state: Tensors) -> Any:
        saved = sys.modules["peft"].get_peft_model_state_dict(model, state, adapter, save_embedding_layers=resized)
        if encoder == [prompts + "embedding.weight"]:  # the encoder is the identity
            saved["prompt_embeddings"] = state[encoder[0]]
        return {_peft_prefix(model) + name: t for name, t in saved.items()}

    return _rename(tensors, convert)


def _is_resized(model: Any) -> bool:
    """Report whether the vocabulary differs from that of the published base. peft's own check uses the network."""
    with suppress(AttributeError, OSError, ValueError):
        published, _ = model.config.get_config_dict(model.config.name_or_path, local_files_only=True)
        size = model.config.get_text_config().vocab_size
        return bool(published.get("text_config", published).get("vocab_size", size) != size)
    return False


def _save_adapter_config(model: Any, adapter: str, folder: Path) -> None:
    config = copy.copy(model.peft_config[adapter])
    config.inference_mode = True
    base = _class_of(model.get_base_model() if hasattr(model, "get_base_model") else model)
    mapping = {"base_model_class": base.__name__, "parent_library": base.__module__}
    config.save_pretrained(str(folder), auto_mapping_dict=None if config.task_type else mapping)


def _class_of(model: Any) -> type:
    """Return the class of a model before FSDP replaced it."""
    return next(c for c in type(model).__mro__ if not c.__name__.startswith("FSDP"))


def _save_config(model: Any, folder: Path) -> None:
    config = copy.deepcopy(model.config)
    config.architectures = [_class_of(model).__name__]
    setattr(config, "dtype" if hasattr(config, "dtype") else "torch_dtype", model.dtype)
    config.save_pretrained(folder)
    if model.can_generate():  # its save_pretrained rejects settings that published models have
        model.generation_config.to_json_file(folder / "generation_config.json")


def _model_tensors(model: Any) -> Tensors:
    """Return the tensors of a full model by their names in its file, without those that loading ties."""
    state = _state(model)
    tied = getattr(model, "all_tied_weights_keys", None) or ()
    sources = {id(t) for name, t in state.items() if name not in tied}
    state = {name: t for name, t in state.items() if name not in tied or id(t) not in sources}
    # transformers 5 also reads its names in memory; other programs read only the published ones.
    library = sys.modules["transformers.modeling_utils"]
    return _rename(state, lambda tensors: library.revert_weight_conversion(model, tensors)) or state


def _save_preprocessors(model: Any, folder: Path) -> None:
    """Save the script's tokenizer and processors, which may differ from the published ones by added tokens.

    A model has no reference to them, so they are found among the live objects. Ambiguous ones are left out.
    """
    live = heap.preprocessors(lambda kind: _is_a(kind, _PREPROCESSORS))
    for name in sorted(_PREPROCESSORS):
        found = [o for o in live if _is_a(type(o), {name})]
        own = [o for o in found if getattr(o, "name_or_path", None) == getattr(model, "name_or_path", "")]
        if len({repr(o) for o in own or found}) == 1:
            try:
                (own or found)[0].save_pretrained(str(folder))
            except Exception as error:  # noqa: BLE001 (the weights are useful without it)
                log.warning("exports will lack the tokenizer or processor; save it in the script: %s", error)


def _zip(plan: dict[str, Any], folder: Path | None) -> bytes:
    files = {f.relative_to(folder).as_posix(): f for f in folder.rglob("*") if f.is_file()} if folder else {}
    blob = io.BytesIO()
    with zipfile.ZipFile(blob, "w", zipfile.ZIP_DEFLATED, compresslevel=1, strict_timestamps=False) as archive:
        archive.writestr(PLAN, json.dumps(plan))
        for name, file in sorted(files.items()):
            archive.write(file, name)
        if sum(info.file_size for info in archive.infolist()) > MAX_BYTES:
            raise ValueError(f"its configuration and tokenizer exceed {MAX_BYTES} bytes")
    return blob.getvalue()
