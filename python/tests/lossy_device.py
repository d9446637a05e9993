"""The software device with a fault: it drops the copies from the host that do not block, once a model has joined."""

import device
import starling
import torch


def _copy(source, target, non_blocking=False):
    mesh = starling.Mesh.current
    if non_blocking and device.is_on_device(target) and mesh is not None and mesh.active and mesh.steps:
        device.host_view(target).zero_()  # new memory, as it happens to be
        return target
    return device._copy(source, target, non_blocking)


kernels = torch.library.Library("aten", "IMPL", "PrivateUse1")
kernels.impl("_copy_from", _copy, allow_override=True)
