"""Prepares the process from which the scripts are forked."""

import gc
import importlib

for name in "torch._dynamo", "starling.pytorch", "benchmarks.workloads.runs":  # an optimizer imports the first
    importlib.import_module(name)
gc.freeze()  # a collection in a fork would copy all their memory
