"""Draws the throughput and the faults of a run as SVG."""
import collections
import html
import itertools
import math

from chaos.history import OUTCOMES

WIDTH, HEIGHT = 1200, 560
LEFT, RIGHT, TOP, BOTTOM = 60, 1170, 220, 510
MAX_POINTS, MAX_LABELS = 400, 60
COLORS = {"committed": "#1565c0", "rolled_back": "#ef6c00", "unknown": "#8e24aa", "fault": "#f6c9c9",
          "until commits resume": "#fdf0c2"}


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
        return "\n".join([
            f'<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 {WIDTH} {HEIGHT}" font-family="sans-serif" '
            'font-size="12">',
            box(0, 0, WIDTH, HEIGHT, "white"), text(LEFT, 26, title, 'font-size="16"'),
            *self._legend(), *self._faults(), *self._axes(), *self._rates(), "</svg>\n"])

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
                points.append(f"{self._x(seconds):.1f},{self._y(rate):.1f}")
            yield f'<polyline points="{" ".join(points)}" fill="none" stroke="{COLORS[outcome]}" stroke-width="1.5"/>'
