"""Reading the private calls of from_pretrained. current/test_layers.py uses the real ones."""

import sys
from types import ModuleType

from defeat import no_warning, warning_of
from starling._hooks import pretrained


def test_a_loader_with_other_arguments_is_left_alone():
    def loader(model, weights):
        pass

    with warning_of(pretrained.LOADER):
        assert pretrained.load_of(loader, (None, None), {}) is None
    with warning_of(pretrained.LOADER):
        assert pretrained.placing_of(loader, (None, None), {}) is None


def test_only_a_changed_module_of_conversions_is_reported(monkeypatch):
    monkeypatch.delitem(sys.modules, "transformers.core_model_loading", raising=False)
    with no_warning():
        assert pretrained.converters() == []
    monkeypatch.setitem(sys.modules, "transformers.core_model_loading", ModuleType("core"))
    with warning_of(pretrained.LOADER):
        assert pretrained.converters() == []
