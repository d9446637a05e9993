"""A loop over a plain range, whose inner loop follows the clock."""

import pytest
import starling
import torch
from clocked import clocked
from starling._loops.unedited import Unedited


def join():
    model = torch.nn.Linear(1, 1)
    optimizer = starling.wrap(torch.optim.SGD(model.parameters(), 1.0), model)
    return model, optimizer, torch.utils.data.DataLoader(torch.ones(20, 1), 2)


@pytest.mark.parametrize(("start", "advance"), [(0, 1), (0, 3), (0, 25), (14, 1), (54, 1), (59, 2)])
def test_every_epoch_has_a_batch_and_the_rate_of_the_run(tmp_path, monkeypatch, start, advance):
    with clocked(tmp_path, monkeypatch, advance, start) as run:
        model, optimizer, loader = join()
        schedule = torch.optim.lr_scheduler.ExponentialLR(optimizer, 0.5)
        passes = Unedited(optimizer.mesh, loader, 8)
        epochs = set()
        for epoch in range(8):
            for batch in passes.next_epoch(loader.__iter__):
                assert optimizer.param_groups[0]["lr"] == 0.5 ** ((optimizer.mesh.session.loop.position - 1) // 10)
                model(batch).sum().backward()
                optimizer.step()
                epochs.add(epoch)
            schedule.step()
        passes.close()
    assert epochs == set(range(8)) and run.clock == 80


@pytest.mark.parametrize(("tasks", "rows"), [([(0, 1)], 2 + 19), ("whole", 20 * 2)])
def test_a_counting_loop_takes_all_steps(tmp_path, monkeypatch, tasks, rows):
    with clocked(tmp_path, monkeypatch, tasks=lambda step: tasks) as run:
        run.peers = 2
        model, optimizer, loader = join()
        sizes = []
        for _ in starling.epochs(2, loader, share_rows=True, skip=False):
            for batch in loader:
                model(batch).sum().backward()
                optimizer.step()
                sizes.append(len(batch))
    assert (len(sizes), sum(sizes)) == (20, rows)


def test_steps_accept_a_start(tmp_path, monkeypatch):
    with clocked(tmp_path, monkeypatch, advance=3):
        model, optimizer, _ = join()
        due = []
        for step in starling.steps(1, 41):
            model.bias.backward()
            optimizer.step()
            if step % 10 == 0:
                due.append(int(step) // 10)
    assert due == [1, 2, 3, 4] and int(step) == 40
