"""Line plots as SVG."""

from __future__ import annotations

import math
from collections.abc import Mapping, Sequence
from html import escape

LEFT, RIGHT, TOP, BOTTOM = 56, 500, 36, 316  # of the axes, in pixels
COLOURS = ["#d55e00", "#000000", "#0072b2", "#009e73", "#56b4e9", "#cc79a7"]


def ticks(values: Sequence[float]) -> list[float]:
    """Return round numbers whose range includes the values."""
    low, high = min(values), max(*values, min(values) + 1e-3)
    unit = 10.0 ** math.floor(math.log10((high - low) / 7))
    step = next(unit * k for k in (1, 2, 5, 10) if 7 * unit * k >= high - low)
    return [i * step for i in range(math.floor(low / step), math.ceil(high / step) + 1)]


def text(x: float, y: float, words: str, anchor: str = "middle") -> str:
    return f'<text x="{x:.1f}" y="{y:.1f}" text-anchor="{anchor}">{escape(words)}</text>'


def line(points: Sequence[tuple[float, float]], colour: str, width: int) -> str:
    path = " ".join(f"{x:.1f},{y:.1f}" for x, y in points)
    return f'<polyline points="{path}" fill="none" stroke="{colour}" stroke-width="{width}"/>'


def svg(title: str, x_label: str, curves: Mapping[str, Sequence[Sequence[float]]]) -> str:
    """Draw curves of (x, y) points, with their names in a legend."""
    xs, ys = (ticks([point[axis] for curve in curves.values() for point in curve]) for axis in (0, 1))

    def pixel(x: float, y: float) -> tuple[float, float]:
        across, up = (x - xs[0]) / (xs[-1] - xs[0]), (y - ys[0]) / (ys[-1] - ys[0])
        return LEFT + across * (RIGHT - LEFT), BOTTOM - up * (BOTTOM - TOP)

    parts = [
        '<svg xmlns="http://www.w3.org/2000/svg" width="730" height="360" font-family="sans-serif" font-size="12">',
        '<rect width="100%" height="100%" fill="white"/>',
        text(LEFT, TOP - 16, title, "start"),
        text((LEFT + RIGHT) / 2, BOTTOM + 36, x_label),
        *(text(pixel(x, 0)[0], BOTTOM + 18, f"{x:g}") for x in xs),
        *(text(LEFT - 8, pixel(0, y)[1] + 4, f"{y:g}", "end") for y in ys),
        *(line([pixel(xs[0], y), pixel(xs[-1], y)], "#dddddd", 1) for y in ys),
    ]
    for i, (name, curve) in reversed(list(enumerate(curves.items()))):  # the first curve is on top
        colour, points, row = COLOURS[i % len(COLOURS)], [pixel(*point) for point in curve], TOP + 8 + 20 * i
        parts += [line(points, colour, 2), line([(RIGHT + 16, row), (RIGHT + 36, row)], colour, 2)]
        parts += [f'<circle cx="{x:.1f}" cy="{y:.1f}" r="2.5" fill="{colour}"/>' for x, y in points]
        parts.append(text(RIGHT + 42, row + 4, name, "start"))
    return "\n".join([*parts, "</svg>\n"])
