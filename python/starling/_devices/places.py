"""Returns saved tensors to their devices, as torch.load does. Some load_state_dict methods only assign them."""

from __future__ import annotations

import sys
from typing import Any

from .._agent.archive import map_leaves


def places_of(state: Any) -> list[str]:
    """Return the device of each tensor of a state_dict, or nothing if all are on the host."""
    places: list[str] = []
    map_leaves(lambda value: places.append(str(value.device)) if _is_tensor(value) else None, _unplaced(state))
    return places if set(places) - {"cpu", "meta"} else []


def put_back(state: Any, places: list[str], model: Any) -> Any:
    """Move the tensors of a loaded state_dict. If the model is no longer on a device, its first one stands in."""
    tensors = map(model.read, range(len(model.tensors)) if places else ())
    used = [str(t.device) for t in tensors if not getattr(t, "is_meta", True)]
    remaining, moved = iter(places), {}

    def move(value: Any) -> Any:
        place = next(remaining, "cpu") if _is_tensor(value) else "cpu"
        if place in ("cpu", "meta"):
            return value
        if id(value) not in moved:  # a tensor that occurs twice stays one
            moved[id(value)] = value.to(place if place in used else used[0])
        return moved[id(value)]

    if not used:
        return state
    placed = map_leaves(move, rest := _unplaced(state))
    return placed if rest is state else {**state, **placed}


def _unplaced(state: Any) -> Any:
    """Leave out what PyTorch's optimizers move by themselves. Some versions would copy it on the device."""
    if isinstance(state, dict) and "param_groups" in state:
        return {key: value for key, value in state.items() if key not in ("state", "param_groups")}
    return state


def _is_tensor(value: Any) -> bool:
    """Report whether value is a tensor that is not sharded. A sharded one is restored with its device mesh."""
    torch = sys.modules.get("torch")
    return torch is not None and isinstance(value, torch.Tensor) and not hasattr(value, "device_mesh")
