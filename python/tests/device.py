"""A software device for tests. Importing this module registers it with PyTorch under the name "gpu".

It follows the rules of real accelerators that the CPU does not have:

- Its memory is its own. An operation refuses a mix of devices, and numpy() fails.
- It has its own random generator, which torch.manual_seed seeds.
- Its work is asynchronous. queue(seconds) stands for kernels that have been launched, and returns at once.
- The host waits for that work whenever it reads a value or copies, except from pinned memory with non_blocking.
  counted() lists these waits.
- While one thread is in blocked(), as in a collective of NCCL, the waits of other threads do not end.
- Copies inside torch.gpu.stream wait for nothing. An event waits for the work that was queued before it.
- Inside allocating(), its memory is limited, and it lists the kernels that are unsafe beside another stream.
- Inside metal(), it has no pinned memory, and a copy to the host needs an address that is a multiple of 4.

The CPU's kernels do the arithmetic. PyTorch 2.10 and later have the hook that this needs; see AVAILABLE.
"""

import copy
import pathlib
import threading
import time
import traceback
import weakref
from contextlib import contextmanager

import torch
from torch.utils import backend_registration

AVAILABLE = hasattr(backend_registration, "_setup_privateuseone_for_python_backend")
UNAVAILABLE = f"PyTorch {torch.__version__} cannot register a device in Python"
NAME = "gpu"

# Their results, or the shapes of their results, depend on the values.
READS = {"_local_scalar_dense", "equal", "allclose", "nonzero", "masked_select", "_unique2", "unique_dim", "bincount"}
# These functions of the package only call the script's code.
CALLERS = {"step_and_mix", "record"}


class Stream:
    """The default queue of the device."""

    def __init__(self):
        self.idle_at = 0.0
        self.lock = threading.RLock()
        self.counters = []

    def wait(self):
        if getattr(backend.thread, "has_own_stream", False):
            return
        if backend.allocator:
            backend.allocator.finished = backend.allocator.launched
        if self.counters:
            frames = [f for f in traceback.extract_stack() if pathlib.Path(f.filename).is_relative_to(PACKAGE)]
            if frames and frames[-1].name not in CALLERS:
                for counter in self.counters:
                    counter.append(f"{pathlib.Path(frames[-1].filename).name}:{frames[-1].name}")
        with self.lock:
            if (left := self.idle_at - time.monotonic()) > 0:
                time.sleep(left)


class Allocator:
    """Follows the rules of CUDA's allocator for tensors of another stream.

    A kernel of the default stream must not read one before that stream has been synchronised. And the other stream may
    reuse its memory as soon as it is freed, even if such a kernel is still queued, unless record_stream was called.
    """

    def __init__(self, capacity):
        self.capacity = capacity
        self.used = self.peak = 0
        self.launched = self.finished = 0  # of those kernels; one finishes only when the host waits for it
        self.faults = set()
        self._blocks = {}  # by address
        self._lock = threading.RLock()

    def allocate(self, storage):
        address, size = storage.data_ptr(), storage.nbytes()
        with self._lock:
            if address in self._blocks or not size:
                return
            if self.used + size > self.capacity:
                raise torch.OutOfMemoryError(f"{NAME} out of memory. Tried to allocate {size} bytes")
            self.used += size
            self.peak = max(self.peak, self.used)
            is_foreign = getattr(backend.thread, "has_own_stream", False)
            self._blocks[address] = {"foreign": is_foreign, "arriving": is_foreign, "recorded": False, "until": 0}
        weakref.finalize(storage, self._free, address, size)

    def _free(self, address, size):
        with self._lock:
            self.used -= size
            block = self._blocks.pop(address)
        if block["until"] > self.finished and not block["recorded"]:
            self.faults.add("reused before its kernel has run")

    def arrive(self):
        with self._lock:
            for block in list(self._blocks.values()):
                block["arriving"] = False

    def record(self, t):
        self._blocks[t.untyped_storage().data_ptr()]["recorded"] = True

    def use(self, t):
        block = self._blocks.get(t.untyped_storage().data_ptr())
        if block and block["foreign"] and not getattr(backend.thread, "has_own_stream", False):
            self.launched += 1
            block["until"] = self.launched
            if block["arriving"]:
                self.faults.add("used before its copy has ended")


class Backend:
    """The module torch.gpu."""

    def __init__(self):
        self.generator = torch.Generator()
        self.metal = self.capturing = False
        self.thread = threading.local()
        self.allocator = None

    class GPUGraph:
        def capture_begin(self):
            pass

    class Event:
        def __init__(self, enable_timing=False):
            self.at = None

        def record(self, _stream):
            self.at = max(stream.idle_at, time.monotonic())
            self.allocator = backend.allocator
            self.launched = self.allocator and self.allocator.launched

        def synchronize(self):
            if self.allocator:
                self.allocator.finished = max(self.allocator.finished, self.launched)
            time.sleep(max(self.at - time.monotonic(), 0))

        def elapsed_time(self, end):
            return 1000 * (end.at - self.at)

    class Stream:
        def __init__(self, device=None):
            pass

        def synchronize(self):
            if backend.allocator:
                backend.allocator.arrive()

    current_stream = staticmethod(lambda device=None: torch.Stream(stream_id=0, device_index=0, device_type=20))
    set_device = staticmethod(lambda device: device)

    def mem_get_info(self, device=None):
        return self.allocator.capacity - self.allocator.used, self.allocator.capacity

    memory_reserved = memory_allocated = staticmethod(lambda device=None: 0)  # it caches nothing

    @contextmanager
    def stream(self, _):
        self.thread.has_own_stream = True
        try:
            yield
        finally:
            self.thread.has_own_stream = False

    is_available = is_initialized = staticmethod(lambda: True)
    _is_in_bad_fork = staticmethod(lambda: False)
    current_device = staticmethod(lambda: 0)
    device_count = staticmethod(lambda: 1)
    get_amp_supported_dtype = staticmethod(lambda: [torch.float16, torch.bfloat16])

    def synchronize(self, device=None):
        stream.wait()

    def is_current_stream_capturing(self):
        return self.capturing

    def manual_seed(self, seed):
        self.generator.manual_seed(seed)

    manual_seed_all = manual_seed

    def initial_seed(self):
        return self.generator.initial_seed()

    def get_rng_state(self, device=None):
        return self.generator.get_state()

    def set_rng_state(self, state, device=None):
        self.generator.set_state(state)


PACKAGE = pathlib.Path(__file__).parents[1] / "starling"
stream, backend = Stream(), Backend()
pinned = weakref.WeakSet()  # of storages


def queue(seconds):
    """Add work to the device's queue."""
    stream.idle_at = max(stream.idle_at, time.monotonic()) + seconds


@contextmanager
def counted():
    """Yield a list that receives "file:function" for each wait that the package starling causes."""
    stream.counters.append(waits := [])
    try:
        yield waits
    finally:
        stream.counters.pop()


def blocked():
    """Return a context in which the device's stream is blocked for other threads."""
    return stream.lock


@contextmanager
def allocating(capacity=1 << 40):
    """Yield an Allocator."""
    backend.allocator = Allocator(capacity)
    try:
        yield backend.allocator
    finally:
        backend.allocator = None


@contextmanager
def metal():
    """Follow the rules of Apple's GPUs."""
    backend.metal = True
    try:
        yield
    finally:
        backend.metal = False


def is_on_device(value):
    return isinstance(value, torch.Tensor) and value.device.type == NAME


def host_view(t):
    """Return a CPU tensor for the memory of a tensor on the device, without waiting."""
    memory = t.untyped_storage().memory
    return torch.empty(0, dtype=t.dtype, device="cpu").set_(memory, t.storage_offset(), t.shape, t.stride())


def _adopt(host, tensor=None):
    """Make the memory of a CPU tensor that of a new or given tensor on the device."""
    memory = host.untyped_storage()
    storage = torch._C._construct_storage_from_data_pointer(memory.data_ptr(), torch.device(NAME, 0), memory.nbytes())
    storage.memory = memory
    if backend.allocator:
        backend.allocator.allocate(storage)
    if tensor is None:
        tensor = torch._C._acc.create_empty_tensor((0,), host.dtype)
    geometry = host.storage_offset(), host.shape, host.stride()
    _as_on_cpu(torch.ops.aten.set_.source_Storage_storage_offset)(tensor, storage, *geometry)
    return tensor


def _as_on_cpu(op):
    """Return the CPU's kernel of an operation that touches no element."""
    return lambda *arguments: op.redispatch(torch._C.DispatchKeySet(torch._C.DispatchKey.CPU), *arguments)


@contextmanager
def _own_generator():
    state = torch.get_rng_state()
    torch.set_rng_state(backend.generator.get_state())
    try:
        yield
    finally:
        backend.generator.set_state(torch.get_rng_state())
        torch.set_rng_state(state)


def _map(function, value):
    """Apply a function to each argument or result of an operation. tree_map takes longer than most kernels."""
    if isinstance(value, (list, tuple)):
        return type(value)([_map(function, each) for each in value])
    return function(value)


def _run(op, *arguments, **options):
    """Run any operation with the CPU's kernel."""
    name, originals = op.overloadpacket.__name__, {}

    def lower(value):
        if is_on_device(value):
            if backend.allocator:
                backend.allocator.use(value)
            view = host_view(value)
            originals[id(view)] = view, value
            return view
        if isinstance(value, torch.Tensor) and value.dim() > 0 and not name.lstrip("_").startswith("index"):
            raise RuntimeError(f"{name}: Expected all tensors to be on the same device, but found {NAME}:0 and cpu")
        return torch.device("cpu") if isinstance(value, torch.device) else value

    def lift(value):
        if id(value) not in originals:
            return _adopt(value) if isinstance(value, torch.Tensor) else value
        original = originals[id(value)][1]
        return original if original.shape == value.shape else _adopt(value, original)

    arguments, options = _map(lower, arguments), {key: _map(lower, value) for key, value in options.items()}
    if name in READS or name == "index" and any(i is not None and i.dtype == torch.bool for i in arguments[1]):
        stream.wait()
    if name.startswith(("bitwise_", "remainder")):  # a number arrives as such, although the overload takes a tensor
        return _map(lift, op.overloadpacket(*arguments, **options))
    if torch.Tag.nondeterministic_seeded not in op.tags:
        return _map(lift, op(*arguments, **options))
    with _own_generator():
        return _map(lift, op(*arguments, **options))


def _copy(source, target, non_blocking=False):
    if not is_on_device(target):
        if backend.metal and target.data_ptr() % 4:
            raise RuntimeError("Unaligned blit request")
        stream.wait()
    elif not is_on_device(source) and not (non_blocking and source.untyped_storage() in pinned):
        stream.wait()
    source, into = (host_view(t) if is_on_device(t) else t for t in (source, target))
    into.copy_(source)
    return target


def _convolution_backward(gradient, x, weight, *geometry):
    return _run(torch.ops.aten.convolution_backward.default, gradient, x, weight, [weight.shape[0]], *geometry)


def _replace_functions():
    """Add what only a backend in C++ could register: pinned memory, an allocator, and copies of storages."""
    import torch.utils._device

    empty, deepcopy, reduce = torch.empty, torch.Tensor.__deepcopy__, torch.Tensor.__reduce_ex__

    def pinning_empty(*size, pin_memory=False, **options):
        if pin_memory and backend.metal:
            raise RuntimeError("this device has no pinned memory")
        t = empty(*size, **options)
        if pin_memory:
            pinned.add(t.untyped_storage())
        return t

    torch.utils._device._device_constructors()  # set_default_device recognises the original, which this call caches
    torch.empty = pinning_empty
    torch.accelerator.empty_cache = lambda: None
    torch.Tensor.__deepcopy__ = lambda t, memo: (
        _adopt(copy.deepcopy(host_view(t))).requires_grad_(t.requires_grad) if is_on_device(t) else deepcopy(t, memo)
    )
    torch.Tensor.__reduce_ex__ = lambda t, protocol: reduce(t.detach().cpu() if is_on_device(t) else t, protocol)


def _register():
    backend_registration._setup_privateuseone_for_python_backend(NAME, backend)
    fallbacks, kernels = torch.library.Library("_", "IMPL"), torch.library.Library("aten", "IMPL", "PrivateUse1")
    fallbacks.fallback(_run, "PrivateUse1")
    kernels.impl("_copy_from", _copy)
    kernels.impl("record_stream", lambda t, _: backend.allocator.record(t) if backend.allocator else None)
    kernels.impl("_has_compatible_shallow_copy_type", lambda a, b: True)  # Module.to then keeps its parameters
    kernels.impl("convolution_overrideable", lambda *a: _run(torch.ops.aten.convolution.default, *a))
    kernels.impl("convolution_backward_overrideable", _convolution_backward)
    for name in "as_strided", "view", "_reshape_alias", "unfold":
        kernels.impl(name, _as_on_cpu(getattr(torch.ops.aten, name).default))
    _replace_functions()
    return fallbacks, kernels


libraries = _register() if AVAILABLE else ()  # PyTorch drops the kernels with these objects
if AVAILABLE:
    import torch._dynamo  # or every fork would import it for its first optimizer
