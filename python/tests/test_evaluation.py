"""The notes of a divided evaluation."""

import base64
import json
from contextlib import nullcontext

import numpy as np
import pytest
from starling._agent import board
from starling._evaluation import sealing
from starling._evaluation.division import Division, groups


@pytest.fixture
def notes(monkeypatch):
    posted = {}
    monkeypatch.setattr(board, "post", posted.setdefault)
    monkeypatch.setattr(board, "read", posted.get)
    return posted


def computed_by(peers, batches):
    """Evaluate as one of some peers, and return the batches whose results were in no note."""
    computed = []
    division = Division("evaluation", [0], peers)

    def compute(batch):
        computed.append(batch)
        return batch, batch

    for window in groups(batches, division.window):
        assert list(division.run(window, compute, lambda note: note)) == window
    return sorted(computed)


@pytest.mark.parametrize("peers", [2, 3, 9])
def test_a_late_peer_finds_all_results_but_the_first_whatever_the_number_of_peers(notes, peers):
    assert computed_by(2, range(70)) == list(range(70))
    assert computed_by(peers, range(70)) == [0]


def test_a_result_needs_its_whole_group_and_all_earlier_batches(notes):
    computed_by(2, range(30))
    others = [*range(15), 15.5, *range(16, 30)]
    assert computed_by(2, others) == [0, *others[8:]]


@pytest.mark.parametrize("note", ["", "7", "é", 7, [], {}, sealing.seal(b"other", "7")])
def test_a_note_that_cannot_be_read_is_computed_again(notes, note):
    computed_by(2, range(3))
    notes.update(dict.fromkeys(notes, note))
    assert computed_by(2, range(3)) == [0, 1, 2]


def test_every_altered_byte_is_noticed():
    sealed = base64.b64decode(sealing.seal(b"secret", "[1, 2]"))
    assert bytes(8) not in sealed  # the padding is encrypted too
    for i in range(len(sealed)):
        with pytest.raises(ValueError, match="altered"):
            sealing.unseal(b"secret", base64.b64encode(sealed[:i] + bytes([sealed[i] ^ 1]) + sealed[i + 1 :]))


def test_the_longest_result_fits_in_a_note_and_a_longer_one_is_refused():
    text = json.dumps(np.random.default_rng(0).normal(size=4000).tolist())[: board.MAX_NOTE - 1]
    note = sealing.seal(b"secret", text)
    assert len(note) < board.MAX_NOTE
    assert sealing.unseal(b"secret", note) == text
    with pytest.raises(ValueError, match="does not end"):
        sealing.unseal(b"secret", sealing.seal(b"secret", "0" * 10_000_000))


@pytest.mark.parametrize("is_open", [False, True])
def test_every_peer_writes_all_its_predictions_in_order(notes, tmp_path, is_open):
    for peer in range(2):
        path = tmp_path / str(peer)
        division = Division("evaluation", [peer], 2)
        with path.open("a") as kept:

            def compute(batch, path=path, kept=kept):
                with nullcontext(kept) if is_open else path.open("a") as file:
                    file.write(f"{batch} ")
                return batch, batch

            for window in groups(range(40), division.window):
                assert list(division.run(window, compute, lambda note: note)) == window
        assert path.read_text().split() == list(map(str, range(40)))
