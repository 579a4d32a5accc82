"""The dimensions of a generated value, and the search that pushes them to their limits."""
import math
import random
from dataclasses import dataclass

BISECTIONS = 6
# The weights of dimensions that multiply others, and of those that decide what a value is at all.
OFTEN, ALWAYS = 4, 32


@dataclass
class Dimension:
    ordinary: object
    target: object
    rank: float  # The lowest is pushed first, and so has the first claim on a limit that dimensions share.


class Shape:
    """Named dimensions, each of which is ordinary until `fit` pushes it.

    A generator builds its value from `size` and `choice`, and needs no knowledge of which combinations are
    valid or how they compete for bytes. Each dimension has its own seed, so adding one changes no other.
    """

    def __init__(self, seed, is_focused=False):
        """A focused shape pushes only a few sizes, so that no other one exhausts a quota first."""
        self._max_sizes = random.Random(f"{seed} focus").randint(1, 3) if is_focused else None
        self._seed = seed
        self._intensity = random.Random(seed).choice((0.15, 0.3, 0.6))  # the share of pushed dimensions
        self._dimensions = {}
        self._values = {}  # of the dimensions that the search has visited
        self._used = set()  # the dimensions of the last value that was built

    def size(self, name, limit, ordinary=1, weight=1):
        """Returns a number up to `limit`. A higher weight makes it pushed more often, and earlier."""
        if name not in self._dimensions:
            chooser = random.Random(f"{self._seed} {name}")
            is_pushed = self._is_pushed(chooser, weight)
            target = limit if chooser.random() < 0.6 else round(limit ** chooser.uniform(0.3, 1))
            if self._max_sizes:
                is_pushed, target, weight = True, limit, min(weight, 2)
            self._dimensions[name] = Dimension(ordinary, max(target, ordinary) if is_pushed else ordinary,
                                               rank=chooser.random() ** weight)
        return self._use(name)

    def choice(self, name, *options, weight=1):
        """Returns one of the options, which are strings or booleans. The first one is the ordinary one."""
        if name not in self._dimensions:
            chooser = random.Random(f"{self._seed} {name}")
            target = chooser.choice(options) if self._is_pushed(chooser, weight) else options[0]
            # Choices precede sizes, because they reveal other dimensions.
            self._dimensions[name] = Dimension(options[0], target, rank=-chooser.random())
        return self._use(name)

    async def fit(self, build, accepts=None):
        """Pushes one dimension after another as far as `accepts` allows, and returns the last `build()`."""
        while True:
            self._used.clear()
            built = build()
            unvisited = self._used - self._values.keys()
            if not unvisited:
                return built
            await self._push(min(unvisited, key=lambda name: self._dimensions[name].rank), build, accepts)

    async def _push(self, name, build, accepts):
        async def is_accepted(value):
            self._values[name] = value
            return accepts is None or await accepts(build())

        low, high = self._dimensions[name].ordinary, self._dimensions[name].target
        if is_size(high) and sum(map(is_size, self._pushed().values())) == self._max_sizes:
            high = low

        if low == high or await is_accepted(high):
            low = high
        elif is_size(high):
            for _ in range(BISECTIONS):
                middle = math.isqrt(max(low, 1) * high)
                if middle > low:
                    low, high = (middle, high) if await is_accepted(middle) else (low, middle)
        self._values[name] = low

    def _is_pushed(self, chooser, weight):
        """Leaves most dimensions ordinary, because each can also cut the work short, as a timeout does."""
        return chooser.random() > (1 - self._intensity) ** weight

    def _use(self, name):
        self._used.add(name)
        return self._values.get(name, self._dimensions[name].ordinary)

    def _pushed(self):
        return {name: value for name, value in sorted(self._values.items())
                if name in self._used and value != self._dimensions[name].ordinary}

    def __str__(self):
        return ", ".join(f"{name}={value}" for name, value in self._pushed().items()) or "ordinary"


def is_size(value):
    return not isinstance(value, (str, bool))
