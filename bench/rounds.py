"""Alternating rounds, so that all contenders of a comparison see the same machine conditions."""
import statistics


def alternate(names, rounds, run):
    """Returns the results of `run(name)` for each name. Every second round reverses the order."""
    runs = {name: [] for name in names}
    for number in range(rounds):
        for name in reversed(runs) if number % 2 else runs:
            runs[name].append(run(name))
    return runs


def medians(results, digits=None):
    """Returns the median of each key of the results."""
    return {key: round(statistics.median(result[key] for result in results), digits) for key in results[0]}


def ratio(results, baselines, key):
    """Returns the median and the range of the ratios within each round."""
    ratios = [result[key] / baseline[key] for result, baseline in zip(results, baselines)]
    return round(statistics.median(ratios), 3), [round(min(ratios), 3), round(max(ratios), 3)]
