"""Draws runs as SVG: their throughput with the faults, and their sampled sizes."""
import collections
import html
import itertools
import math
from dataclasses import dataclass

from chaos.growth import MIB, is_table
from chaos.history import OUTCOMES

WIDTH, HEIGHT = 1200, 560
LEFT, RIGHT, TOP, BOTTOM = 60, 1170, 220, 510
MAX_POINTS, MAX_LABELS = 400, 60
COLORS = {"committed": "#1565c0", "rolled_back": "#ef6c00", "unknown": "#8e24aa", "fault": "#f6c9c9",
          "until commits resume": "#fdf0c2"}

# Three panels in a row are still legible at the width of a phone.
COLUMNS, PANEL_WIDTH, PANEL_HEIGHT, GAP = 3, 140, 46, 14
ROW_HEIGHT = PANEL_HEIGHT + 46
COLUMN_COLORS = ("#1565c0", "#00796b", "#c2560c")
PAGE, PANEL, INK, MUTED = "#ffffff", "#f1f4f8", "#1b212b", "#596373"
DARK_COLORS = {PAGE: "#161b22", PANEL: "#232a35", INK: "#e4e8ee", MUTED: "#a8b2c1",
               **dict(zip(COLUMN_COLORS, ("#8fb4ff", "#74d39c", "#ffb074")))}


def document(width, height, elements):
    """The picture has its own background, so that it is legible whatever the theme of its page."""
    return "\n".join([
        f'<svg xmlns="http://www.w3.org/2000/svg" width="{width}" height="{height}" viewBox="0 0 {width} {height}" '
        'font-family="sans-serif" font-size="12">',
        f'<rect width="{width}" height="{height}" rx="8" fill="{PAGE}"/>', *elements, "</svg>\n"])


def dark_theme():
    rules = (f'[{name}="{light}"]{{{name}:{dark}}}' for light, dark in DARK_COLORS.items() for name in ("fill", "stroke"))
    return f"<style>@media (prefers-color-scheme: dark){{{''.join(rules)}}}</style>"


def polyline(points, color, width=1.5, attributes=""):
    coordinates = " ".join(f"{x:.1f},{y:.1f}" for x, y in points)
    return f'<polyline points="{coordinates}" fill="none" stroke="{color}" stroke-width="{width}" {attributes}/>'


def text(x, y, content, attributes=""):
    return f'<text x="{x:.1f}" y="{y:.1f}" {attributes}>{html.escape(str(content))}</text>'


def box(x, y, width, height, color, tooltip=""):
    return (f'<rect x="{x:.1f}" y="{y:.1f}" width="{width:.1f}" height="{height:.1f}" fill="{color}">'
            f'<title>{html.escape(tooltip)}</title></rect>')


def ticks(maximum):
    """Returns up to eleven round numbers from 0 to the maximum."""
    steps = (digit * 10 ** power for power in itertools.count() for digit in (1, 2, 5))
    return range(0, int(maximum) + 1, next(step for step in steps if maximum <= 10 * step))


class Plot:
    def __init__(self, history):
        self._injections = history.injections
        ends = [operation.end for operation in history.operations]
        self._seconds = max([1, *ends, *(injection.end + injection.pause for injection in history.injections)])

        self._interval = math.ceil(self._seconds / MAX_POINTS)
        self._counts = collections.Counter((operation.outcome, int(operation.end / self._interval))
                                           for operation in history.operations)
        self._max_rate = 1.05 * max(self._counts.values(), default=1) / self._interval

    def svg(self, title):
        return document(WIDTH, HEIGHT, [text(LEFT, 26, title, 'font-size="16"'), *self._legend(), *self._faults(),
                                        *self._axes(), *self._rates()])

    def _x(self, seconds):
        return LEFT + (RIGHT - LEFT) * seconds / self._seconds

    def _y(self, rate):
        return BOTTOM - (BOTTOM - TOP) * rate / self._max_rate

    def _legend(self):
        for position, (name, color) in enumerate(COLORS.items()):
            yield box(LEFT + 110 * position, 40, 12, 12, color)
            yield text(LEFT + 110 * position + 18, 50, name.replace("_", " "))

    def _faults(self):
        for injection in self._injections:
            start, end, resumed = map(self._x, (injection.start, injection.end, injection.end + injection.pause))
            yield box(start, TOP, end - start, BOTTOM - TOP, COLORS["fault"], str(injection))
            yield box(end, TOP, resumed - end, BOTTOM - TOP, COLORS["until commits resume"], f"{injection.pause:.1f} s")
            if len(self._injections) <= MAX_LABELS:
                placement = f'font-size="10" transform="translate({start + 8:.1f} {TOP - 5}) rotate(-80)"'
                yield text(0, 0, str(injection).partition(" (")[0], placement)

    def _axes(self):
        for rate in ticks(self._max_rate):
            yield box(LEFT, self._y(rate), RIGHT - LEFT, 0.5, "#bbb")
            yield text(LEFT - 6, self._y(rate) + 4, rate, 'text-anchor="end"')
        for seconds in ticks(self._seconds):
            yield text(self._x(seconds), BOTTOM + 18, seconds, 'text-anchor="middle"')

        yield text((LEFT + RIGHT) / 2, BOTTOM + 38, "seconds", 'text-anchor="middle"')
        yield text(-(TOP + BOTTOM) / 2, 18, "operations per second", 'text-anchor="middle" transform="rotate(-90)"')

    def _rates(self):
        for outcome in reversed(OUTCOMES):
            points = []
            for number in range(int(self._seconds / self._interval)):
                seconds, rate = (number + 0.5) * self._interval, self._counts[outcome, number] / self._interval
                points.append((self._x(seconds), self._y(rate)))
            yield polyline(points, COLORS[outcome])


@dataclass
class Panel:
    """Series of one quantity, on an axis from zero to their peak. The first series stands out."""

    series: list  # each with pairs of a time and a size
    is_bytes: bool

    def draw(self, left, top, seconds, color):
        peak = max((size for points in self.series for _, size in points), default=None)
        if peak is None:
            return

        if not self.is_bytes:
            label = f"{peak:,} rows"
        else:
            label = f"{peak / MIB:,.{0 if peak >= 10 * MIB else 1}f} MiB"
        yield text(left, top - 4, label, f'font-size="13" fill="{MUTED}"')
        yield f'<rect x="{left}" y="{top}" width="{PANEL_WIDTH}" height="{PANEL_HEIGHT}" fill="{PANEL}"/>'

        for number, points in enumerate(self.series):
            scaled = [(left + PANEL_WIDTH * time / seconds, top + PANEL_HEIGHT * (1 - size / max(peak, 1)))
                      for time, size in points]
            yield polyline(scaled, color) if number == 0 else polyline(scaled, color, 1, 'opacity="0.35"')


@dataclass
class Row:
    title: str
    seconds: float
    panels: list


def plot_rows(rows, headings=()):
    """Returns a picture with a row of panels for each of `rows`, and a heading above each column."""
    lefts = [GAP + column * (PANEL_WIDTH + GAP) for column in range(COLUMNS + 1)]
    elements = [text(left, 24, heading, f'font-size="15" font-weight="bold" fill="{color}"')
                for left, heading, color in zip(lefts, headings, COLUMN_COLORS)]

    top = 34 if headings else 8
    for row in rows:
        elements.append(text(GAP, top + 18, row.title, f'font-size="15" fill="{INK}"'))
        for left, panel, color in zip(lefts, row.panels, COLUMN_COLORS):
            elements.extend(panel.draw(left, top + 40, row.seconds, color))
        top += ROW_HEIGHT
    return document(lefts[-1], top + 8, [dark_theme(), *elements])


def plot_sizes(samples, seconds):
    """Returns a picture with a panel for each quantity of one run, and a line for each owner."""
    rows = []
    for start in range(0, len(samples), COLUMNS):
        quantities = list(samples)[start:start + COLUMNS]
        panels = [Panel(list(samples[quantity].values()), not is_table(quantity)) for quantity in quantities]
        rows.append(Row(", ".join(quantities), seconds, panels))
    return plot_rows(rows)
