"""The clock of a script's own time stands still while Starling works."""

from types import SimpleNamespace

from starling._clock import overhead as module


def test_only_the_scripts_time_counts(monkeypatch):
    now = [0]
    monkeypatch.setattr(module, "time", SimpleNamespace(perf_counter_ns=lambda: now[0]))

    def spend(nanoseconds):
        now[0] += nanoseconds

    overhead = module.Overhead()
    spend(100)
    overhead.add_copying(30)  # of those, on a device
    with overhead:
        spend(1000)
        with overhead.copying():
            spend(2000)
        with overhead.except_for():
            spend(5)
        assert overhead.script_time() == 75
    overhead.of(spend)(4000)
    spend(1)
    assert (overhead.script_time(), overhead.take_copies(), overhead.take_copies()) == (76, 2030, 0)
