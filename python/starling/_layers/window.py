"""Holds two absent layers on their device: the one that computes, and the one that is expected next."""

from __future__ import annotations

import os
import threading
import time
import weakref
from concurrent.futures import Future, ThreadPoolExecutor

import torch

from .copies import Recipe, copier


class Layer:
    """A module whose weights are read together."""

    def __init__(self, module: torch.nn.Module) -> None:
        self.module = weakref.ref(module)
        # By the layer before, which tells a forward pass from a backward pass.
        self.visits: weakref.WeakKeyDictionary[Layer, Visit] = weakref.WeakKeyDictionary()


class Visit:
    """What happened when a layer was last used. It only guides reading ahead, so it cannot cause a wrong result."""

    def __init__(self) -> None:
        self.recipes: dict[Recipe, None] = {}  # in the order of their first use
        self.following: weakref.ref[Layer] | None = None


class Window:
    """Reads in one thread for all models of the process."""

    def __init__(self) -> None:
        self.reading = 0  # nanoseconds in which that thread has been busy
        self._lock = threading.RLock()  # a backward pass on a device has its own thread
        self._reader = ThreadPoolExecutor(1, "starling-layers")
        self._process = os.getpid()
        self._copies: dict[Layer, dict[Recipe, Future[torch.Tensor] | torch.Tensor]] = {}
        self._current: Layer | None = None
        self._visit = Visit()

    def fetch(self, layer: Layer, recipe: Recipe) -> torch.Tensor:
        """Return values for one kernel, which must not change them."""
        if os.getpid() != self._process or not threading.main_thread().is_alive():  # the reader's thread is gone
            return recipe.read()
        with self._lock:
            if layer is not self._current:
                self._enter(layer, recipe.device)
            self._visit.recipes[recipe] = None
            copies = self._request(layer, recipe)
            if isinstance(copy := copies.pop(recipe), Future):  # a failed one stays out
                copy = copier(recipe.device).deliver(recipe, copy.result())
            copies[recipe] = copy
        copier(recipe.device).use(copy)
        return copy

    def clear(self) -> None:
        """Give up both layers."""
        with self._lock:
            self._keep()
            self._current = None
            self._visit = Visit()

    def _enter(self, layer: Layer, device: torch.device) -> None:
        previous = self._current or layer
        earlier = layer.visits.get(previous, Visit())
        following = earlier.following() if earlier.following else None
        self._visit.following = weakref.ref(layer)
        self._visit = layer.visits[previous] = Visit()
        self._current = layer
        self._keep(layer, following)
        self._reader.submit(copier(device).mark())  # the device frees a layer when it has computed it
        self._expect(layer, earlier)
        if following is not None:
            self._expect(following, following.visits.get(layer, Visit()))

    def _keep(self, *layers: Layer | None) -> None:
        for layer in self._copies.keys() - layers:
            for copy in self._copies.pop(layer).values():
                if isinstance(copy, Future):
                    copy.cancel()

    def _expect(self, layer: Layer, visit: Visit) -> None:
        for recipe in visit.recipes:
            self._request(layer, recipe)

    def _request(self, layer: Layer, recipe: Recipe) -> dict[Recipe, Future[torch.Tensor] | torch.Tensor]:
        copies = self._copies.setdefault(layer, {})
        if recipe not in copies:
            copies[recipe] = self._reader.submit(self._load, recipe)
        return copies

    def _load(self, recipe: Recipe) -> torch.Tensor:
        began = time.perf_counter_ns()
        loaded = copier(recipe.device).load(recipe)
        self.reading += time.perf_counter_ns() - began
        return loaded


window = Window()
