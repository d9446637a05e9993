"""A peer that starling run --slow has slowed."""

import pytest
from starling._clock import slowdown


class Clock:
    now = 0.0

    def perf_counter(self):
        return self.now

    def sleep(self, seconds):
        self.now += seconds


@pytest.mark.parametrize(("factor", "want"), [("", 2), ("1", 2), ("3.5", 7)])
def test_a_step_is_stretched_but_not_the_loading_or_the_wait_for_the_agent(monkeypatch, factor, want):
    clock = Clock()
    monkeypatch.setattr(slowdown, "time", clock)
    monkeypatch.setenv("STARLING_SLOWDOWN", factor)
    slowed = slowdown.Slowdown()
    clock.sleep(100)
    slowed.end_step()
    clock.sleep(10)
    slowed.begin_step()
    clock.sleep(2)
    slowed.end_step()
    slowed.end_step()
    assert clock.now == 110 + want
