"""A state passes between the tensors of two replicas in pieces, and a bad one changes nothing."""

import datetime
import json
import random
import shutil
import signal
import socket
import struct
import time
from contextlib import closing
from functools import partial

import pytest
import starling
import torch
from launched import HERE, launch, results
from rank_forks import at_ranks
from starling._agent.stream import CHUNK
from starling._summing import intake, portable, ranks
from starling._summing.instruction import Action
from starling._summing.replica import HalfLoaded
from starling.link import Link
from states import Peer, channel_to, network, serving, train
from torch import distributed

PIECE = 256  # bytes; less than a row of the largest tensor


@pytest.fixture(autouse=True)
def small_pieces(monkeypatch):
    monkeypatch.setattr(portable, "PIECE", PIECE)
    monkeypatch.setattr(intake, "PIECE", PIECE)
    monkeypatch.setattr(starling.Mesh, "current", None)


def peer_after(steps, seed, make=torch.optim.Adam, layout=lambda model: model):
    model = layout(network(seed))
    optimizer = make(model.parameters(), lr=0.01 * (seed + 1))
    train(model, optimizer, steps)
    return Peer(model, optimizer)


def addresses(peer):
    moments = [t for state in peer.optimizer.state.values() for t in state.values() if torch.is_tensor(t)]
    return {t.data_ptr() for t in (*peer.model.parameters(), *moments, *peer.average.shadow_params) if t.dim()}


def channels_last(model):
    return model.to(memory_format=torch.channels_last)


@pytest.mark.parametrize("make", [torch.optim.Adam, partial(torch.optim.SGD, momentum=0.9)])
@pytest.mark.parametrize("steps", [0, 1])
def test_a_state_goes_into_the_existing_tensors(make, steps):
    donor, receiver = (peer_after(*each, make, channels_last) for each in ((3, 0), (steps, 1)))
    before = addresses(receiver)
    receiver.take(donor.give())
    assert before <= addresses(receiver)
    for peer in donor, receiver:
        peer.optimizer.zero_grad()
        # A forward pass rounds by the memory format, which bitsandbytes changes in its first step.
        sum(p.square().sum() for p in peer.model.parameters()).backward()
        peer.optimizer.step()
    assert receiver.give() == donor.give()


def test_tensors_that_share_their_memory_only_at_the_receiver_get_their_own_values():
    donor, receiver = peer_after(1, 0), peer_after(1, 1)
    receiver.average.shadow_params = [p.data for p in receiver.model.parameters()]
    receiver.take(donor.give())
    assert receiver.give() == donor.give()


def test_the_host_touches_a_paged_tensor_only_after_its_device_has_finished(monkeypatch):
    waits = []
    monkeypatch.setattr(getattr(torch, "accelerator", torch.cuda), "synchronize", waits.append)
    peer = peer_after(1, 0)
    moment = next(iter(peer.optimizer.state.values()))["exp_avg"]
    moment.is_paged, moment.page_deviceid = True, 3
    peer.replica.checksum()
    peer.take(peer.give())
    starling.Mesh.current.state.add(optimizer=peer.optimizer)
    starling.Mesh.current.state.save()
    assert waits == [3] * 4


def edited(state, old, new):
    (length,) = portable.LENGTH.unpack_from(state)
    text = state[8 : 8 + length].decode().rstrip()
    assert old in text
    text = text.replace(old, new, 1)
    text += " " * ((8 - len(text)) % 16)
    return portable.LENGTH.pack(len(text)) + text.encode() + state[8 + length :]


@pytest.mark.parametrize(
    ("damage", "cause"),
    [
        (lambda state: state[:-16], "cut short"),
        (lambda state: state[:100], "its text has"),
        (lambda state: edited(state, "[1000, 5]", "[5, 1000]"), "other tensors"),
        (lambda state: edited(state, "Adam [6]", "Lion [6]"), "another optimizer"),
        (lambda state: edited(state, '"step"', '"leap"'), "KeyError: 'step'"),
        (lambda state: edited(state, '"param_groups"', '"other_groups"'), "KeyError: 'param_groups'"),
    ],
)
def test_a_bad_state_changes_nothing(damage, cause):
    state, receiver = peer_after(3, 0).give(), peer_after(1, 1)
    before = receiver.give()
    with pytest.raises(ValueError, match=cause):
        receiver.take(damage(state))
    assert receiver.give() == before


@pytest.mark.parametrize("seed", range(2))
def test_a_damaged_description_never_leaves_half_of_a_state(seed):
    def core(peer):
        return [t.tolist() for t in (peer.model[0].weight, peer.optimizer.state[peer.model[3].bias]["exp_avg"])]

    dice, donor, receiver = random.Random(seed), peer_after(3, 0), peer_after(1, 1)
    state, own, before = donor.give(), receiver.give(), core(receiver)
    refused = 0
    for _ in range(100):
        data = state.copy()
        data[dice.randrange(8, portable.LENGTH.unpack_from(state)[0])] = dice.choice(b'0129-,[]"e')
        try:
            receiver.take(data)
        except ValueError as error:
            refused += 1
            assert core(receiver) == (core(donor) if "its part" in str(error) else before), error
        receiver.take(own)
    assert 0 < refused < 100


def test_an_agent_that_ends_within_a_state_has_given_none():
    def talk(connection, _):
        body = json.dumps({"action": "load"}).encode()
        connection.sendall(struct.pack("<IQ", len(body), 1000) + body + bytes(500))

    with serving(talk) as address, closing(channel_to(address)) as channel:
        assert channel.begin().action is Action.WHOLE


def test_a_state_may_arrive_in_pieces_and_begin_anew():
    def talk(_, link):
        link.send("", b"stale", action="state", offset=0, size=20)
        link.send("", b"ab", action="state", offset=0, size=6)
        link.send("", b"cd", action="state", offset=2, size=6)
        link.send("", b"ef", action="load", offset=4)

    with serving(talk) as address, closing(channel_to(address)) as channel:
        assert bytes(channel.begin().state.data) == b"abcdef"


def test_an_interrupt_waits_for_the_whole_state(monkeypatch):
    state, receiver = peer_after(3, 0).give(), peer_after(1, 1)
    monkeypatch.setattr(intake, "settled", lambda tensor: signal.raise_signal(signal.SIGINT) or tensor)
    with pytest.raises(KeyboardInterrupt):
        receiver.take(state)
    assert receiver.give() == state


def test_a_failure_while_writing_is_no_refusal(monkeypatch):
    peer = peer_after(1, 0)
    monkeypatch.setattr(intake, "settled", lambda _: 1 / 0)
    with pytest.raises(HalfLoaded, match="division by zero"):
        peer.take(peer.give())


def test_no_read_is_large(monkeypatch):
    sizes, receive = [], socket.socket.recv_into
    monkeypatch.setattr(socket.socket, "recv_into", lambda self, to: sizes.append(len(to)) or receive(self, to))

    def talk(_, link):
        for _ in range(2):
            link.send("", bytes(3 * CHUNK), action="load")

    with serving(talk) as address, closing(channel_to(address)) as channel:
        assert channel.begin().state.size == len(Link.read(channel._link)[1]) == 3 * CHUNK
    assert max(sizes) <= CHUNK


def test_no_collective_carries_more_than_a_tensor(layout=channels_last):
    def script(rank):
        peers = [peer_after(steps, 1, layout=layout) for steps in (0, 1)]
        pickled, convert = [], distributed.distributed_c10d._object_to_tensor

        def measure(*arguments):
            pickled.append(len((converted := convert(*arguments))[0]))
            return converted

        distributed.distributed_c10d._object_to_tensor = measure
        for peer in peers:
            peer.take(state)
        own = [getattr(p, "_local_tensor", p).flatten().tolist() for p in peers[0].model.parameters()]
        return [peer.give() for peer in peers], max(pickled), own

    donor = peer_after(3, 0)
    state = donor.give()
    (given, largest, _), *_, (_, _, last) = at_ranks(3, script)
    assert given == [state, state] and largest < 1000
    for values, p in zip(last, donor.model.parameters()):
        assert values and values == p.flatten().tolist()[-len(values) :]


def test_the_ranks_wait_for_their_agent_longer_than_a_collective_would():
    timeout = 0.5

    def talk(_, link):
        time.sleep(3 * timeout)
        link.send("", bytes(16), action="load")

    def script(_):
        with serving(talk) as address, closing(channel_to(address)) as channel:
            hasty = distributed.new_group(timeout=datetime.timedelta(seconds=timeout))
            distributed.broadcast_object_list = partial(distributed.broadcast_object_list, group=hasty)
            answer = channel.begin()
        return answer.action, answer.state.size, len(answer.state.data)

    assert at_ranks(2, script) == [(Action.LOAD, 16, 16), (Action.LOAD, 16, 0)]


def test_a_refusal_at_one_rank_reaches_all():
    def script(rank):
        with pytest.raises(ValueError) as raised, ranks.together():
            assert rank == 0, "no room"
        return str(raised.value)

    assert all("no room" in message for message in at_ranks(2, script))


@pytest.mark.slow
@pytest.mark.long
def test_the_run_waits_for_a_state_that_needs_longer_than_its_log_and_its_timeout(tmp_path):
    shutil.copy(HERE / "scripts/large_state.py", tmp_path)
    settings = "--set=train.batches=shared --set=worker.restarts=1 --set=worker.timeout=10s"
    # By step 70, the donor no longer has all sums since the first checkpoint.
    output = launch(tmp_path, "large_state.py 800 70 60000000", f"--peers=2 --link=20Mbit {settings}")
    donor, receiver = results(tmp_path)
    assert "takes their state of 60 MB" in output and "worker.timeout" not in output, output
    assert donor["weights"] == receiver["weights"]
    assert sum(donor["passes"][str(step)] < 4 for step in range(400, 800)) > 300
    assert max(list(receiver["passes"].values())[:2]) < 4  # it only passes through the step of a state


@pytest.mark.slow
@pytest.mark.long
def test_a_peer_that_applies_the_sums_since_its_checkpoint_repeats_no_data(tmp_path):
    shutil.copy(HERE / "scripts/large_state.py", tmp_path)
    output = launch(tmp_path, "large_state.py 150 5 0", "--peers=2 --set=train.batches=shared --set=worker.restarts=1")
    donor, receiver = results(tmp_path)
    assert "method     exact" in output and "W121" not in output, output
    assert donor["weights"] == receiver["weights"]
