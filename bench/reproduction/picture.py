"""Draws panels of lines or bars as SVG."""

import math

from support.svg import FAINT, GRID, line, text

COLOURS = ["#222222", "#0072b2", "#009e73", "#e69f00", "#cc79a7", "#d62f00", "#999999"]
WIDTH, HEIGHT = 340, 300  # of a panel
LEFT, RIGHT, TOP, BOTTOM = 62, 322, 62, 252  # the edges of its plot area


class Axis:
    def __init__(self, values, start, end, log=False):
        low, high = min(values), max(values)
        if low == high:  # an axis needs two different ends
            high += abs(high) or 1
        if log:
            powers = range(math.floor(math.log2(low)), math.ceil(math.log2(high)) + 1)
            self.ticks = [2 ** power for power in powers]
        else:
            unit = 10 ** math.floor(math.log10((high - low) / 6))
            step = next(unit * m for m in (1, 2, 5, 10) if unit * m >= (high - low) / 6)
            self.ticks = [step * i for i in range(math.floor(low / step + 1e-9),
                                                  math.ceil(high / step - 1e-9) + 1)]
        self.start, self.end, self.scale = start, end, math.log2 if log else float

    def __call__(self, value):
        low, high = self.scale(self.ticks[0]), self.scale(self.ticks[-1])
        return self.start + (self.end - self.start) * (self.scale(value) - low) / (high - low)


def box(x, y, width, height, colour):
    return (f'<rect x="{x:.1f}" y="{y:.1f}" width="{width:.1f}" height="{height:.1f}" '
            f'fill="{colour}"/>')


def title_and_legend(title, names, colours):
    parts = [text(WIDTH / 2 + 15, 18, title, more=' font-weight="bold"')]
    per_row = 3 if len(names) <= 6 else 4
    for i, (name, colour) in enumerate(zip(names, colours)):
        x, y = 40 + i % per_row * 296 / per_row, 36 + i // per_row * 14
        parts += [box(x, y - 7, 10, 6, colour), text(x + 14, y, name, "start", size=11)]
    return parts


def lines(title, x_label, y_label, curves, target=None, log="", top=math.inf):
    """`log` contains "x", "y" or both for logarithmic axes. Values above `top` are cut off."""
    curves = {name: [p for p in points if math.isfinite(p[1])] for name, points in curves.items()}
    xs, ys = zip(*(point for points in curves.values() for point in points))
    x = Axis(xs if "x" in log else [0, *xs], LEFT, RIGHT, "x" in log)
    y = Axis([min(v, top) for v in (*ys, ys[0] if target is None else target)], BOTTOM, TOP,
             "y" in log)
    parts = title_and_legend(title, curves, COLOURS) + [
        text((LEFT + RIGHT) / 2, BOTTOM + 32, x_label),
        text(-(TOP + BOTTOM) / 2, 16, y_label, more=' transform="rotate(-90)"')]
    for t in x.ticks:
        parts += [line(x(t), TOP, x(t), BOTTOM, GRID), text(x(t), BOTTOM + 15, f"{t:g}", size=10)]
    for t in y.ticks:
        parts += [line(LEFT, y(t), RIGHT, y(t), GRID),
                  text(LEFT - 5, y(t) + 4, f"{t:g}", "end", size=10)]
    if target is not None:
        parts.append(line(LEFT, y(target), RIGHT, y(target), FAINT, ' stroke-dasharray="4 3"'))
    for points, colour in zip(curves.values(), COLOURS):
        path = " ".join(f"{x(a):.1f},{y(b):.1f}" for a, b in points)
        parts.append(f'<polyline points="{path}" fill="none" stroke="{colour}" stroke-width="1.6" '
                     'clip-path="url(#axes)"/>')
    return parts


def bars(title, rows, names=(), number_format=".3g", left=90, spacing=29):
    """`rows` maps each bar's name to the lengths of its segments, which `names` labels."""
    parts = title_and_legend(title, names, COLOURS[1::2])
    unit = (RIGHT - 28 - left) / max(map(sum, rows.values()))
    for i, (name, values) in enumerate(rows.items()):
        x, y = left, TOP + i * spacing
        parts.append(text(x - 6, y + 4, name, "end", size=11))
        for value, colour in zip(values, COLOURS[1::2]):
            parts.append(box(x, y - spacing / 3, value * unit, spacing * 2 / 3, colour))
            x += value * unit
        parts.append(text(x + 4, y + 4, format(sum(values), number_format), "start", size=10))
    return parts


def svg(rows, height=HEIGHT):
    """Returns an SVG document with a grid of panels. Each of the `rows` is a list of panels."""
    wide, high = WIDTH * max(map(len, rows)), height * len(rows)
    parts = [f'<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 {wide} {high}" width="{wide}" '
             f'height="{high}" font-family="sans-serif">', box(0, 0, wide, high, "white"),
             f'<clipPath id="axes">{box(0, TOP - 1, WIDTH, height, "white")}</clipPath>']
    for row_index, row in enumerate(rows):
        for column, panel in enumerate(row):
            parts += [f'<g transform="translate({column * WIDTH} {row_index * height})">',
                      *panel, "</g>"]
    return "\n".join([*parts, "</svg>\n"])
