"""Keeps only some frozen layers of a model on its device, and reads the others when a pass needs them.

docs/reference/LAYERS.md describes the behaviour. The modules build on one another in this order:

- budget measures memory.
- store has the values of absent weights, copies brings them to a device, and window holds two layers there.
- absent is a tensor with such values, and parameters puts it into a module.
- stack lists a model's layers, plan chooses the absent layers, and residency applies that.
- loading and kernels patch libraries, and cache keeps converted layers.
- joining prepares a module for its mesh, check compares one layer then, and shortage reacts to a lack of memory.
"""
