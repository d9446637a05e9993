"""The state that passes between peers, and the signature by which they compare their data."""

import json
import random
from contextlib import suppress

import numpy as np
import pytest
import torch
from starling._summing import portable, signature
from starling._summing.intake import Intake

STATE = {
    0: {"step": torch.tensor(3.0), "mean": torch.arange(6.0).view(2, 3).T.bfloat16(), "none": torch.zeros(0, 2)},
    "groups": [{"betas": (0.9, float("inf")), "fused": None, "dtype": torch.int8, "name": "list", "on": True}],
}


def encoded(state):
    return bytearray(b"".join(portable.encode(state)))


def decoded(data):
    def read(offset, size):
        return memoryview(data)[offset : offset + size]

    return Intake(read).place(portable.decode(read, len(data)), None)


def of_text(text):
    text += " " * ((8 - len(text)) % 16)
    return bytearray(portable.LENGTH.pack(len(text)) + text.encode() + bytes(16))


def test_a_state_keeps_its_types():
    assert repr(decoded(encoded(STATE))) == repr(STATE)


def test_an_object_is_refused_by_its_name():
    with pytest.raises(ValueError, match="holds a Random"):
        portable.encode({"state": [random.Random()]})


@pytest.mark.parametrize(
    "text",
    [
        *(json.dumps(["tensor", "torch.float32", shape]) for shape in ([1 << 40], [40] * 8, [-4], [2.0], 4, [0])),
        '["tensor", "torch.load", [4]]',
        '["dict", ["list"], 1]',
        '{"a": 1}',
        pytest.param('["list",' * 40 + "1" + "]" * 40, id="deep"),
        pytest.param("[" * 100_000, id="deeper"),
    ],
)
def test_a_state_outside_the_limits_is_refused(text):
    with pytest.raises(ValueError):
        decoded(of_text(text))


@pytest.mark.parametrize("seed", range(3))
def test_a_damaged_state_is_refused_or_is_a_state(seed):
    dice, valid, accepted = random.Random(seed), encoded(STATE), 0
    for _ in range(2000):
        data = valid[: dice.choice([len(valid), dice.randrange(1, len(valid))])]
        for _ in range(dice.randrange(4)):
            data[dice.randrange(len(data))] = dice.choice(b'0129-.,[]{}" e\0\xff')
        with suppress(ValueError):
            assert len(encoded(decoded(data))) <= 2 * len(valid)
            accepted += 1
    assert 0 < accepted < 1000


class Images:
    def __init__(self, noise, names=range(64)):
        self.noise, self.names = noise, names

    def __len__(self):
        return len(self.names)

    def __getitem__(self, index):
        name = self.names[index]
        return {"image": np.random.default_rng(name).random(50) + self.noise(), "label": name % 10}


def differ(a, b):
    first, second = (signature.of(each, list(range(16))).numbers for each in (a, b))
    return any(x and y and x != pytest.approx(y, rel=1e-3) for x, y in zip(first, second))


@pytest.mark.parametrize("noise", [float, random.random, np.random.default_rng(1).random])
def test_only_other_data_have_another_signature(noise):
    assert not differ(Images(noise), Images(noise))
    assert differ(Images(noise), Images(noise, range(64)[::-1]))
    assert differ(Images(noise), Images(noise, range(63)))


def test_only_a_worker_reads_what_workers_read():
    reads = []
    images = Images(lambda: reads.append(1) or 0)
    loader = torch.utils.data.DataLoader(images, num_workers=1, multiprocessing_context="fork")
    assert signature.of_loader(loader, [0, 1]) == signature.of(Images(float), [0, 1], loader.collate_fn)
    assert not reads
