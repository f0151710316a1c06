"""Reads tests/tiers.txt. As a plugin of pytest, it adds the option --tier."""

import re
from dataclasses import dataclass, field
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
TIERS = ("quick", "gate", "full")


class TierError(Exception):
    pass


@dataclass
class Suite:
    path: str
    tier: str = "quick"
    group: str = ""
    exceptions: dict[str, str] = field(default_factory=dict)  # from a pattern to its tier

    def has_tests_in(self, tiers):
        return any(tier in tiers for tier in (self.tier, *self.exceptions.values()))

    def select(self, tests, tiers):
        """Returns those of the suite's `tests` that are in `tiers`."""
        tier_of = dict.fromkeys(tests, self.tier)
        for pattern, tier in self.exceptions.items():
            expression = re.escape(pattern).replace(r"\*", ".*") + r"(\[.*)?"
            matches = [test for test in tests if re.fullmatch(expression, test)]
            if not matches:
                raise TierError(f"tests/tiers.txt: {self.path} has no test {pattern}")
            tier_of.update(dict.fromkeys(matches, tier))
        return [test for test in tests if tier_of[test] in tiers]


def read_suites(file=ROOT / "tests/tiers.txt"):
    """Returns the listed suites by their paths, in the order of the file."""
    suites = {}
    for number, line in enumerate(file.read_text().splitlines(), 1):
        if not line or line.startswith("#"):
            continue
        tier, name = line.split(maxsplit=1)
        if tier not in TIERS:
            raise TierError(f"{file}:{number}: '{tier}' is not one of {', '.join(TIERS)}")
        if not line.startswith(" "):
            path, *group = name.split()
            if path in suites:
                raise TierError(f"{file}:{number}: {path} is listed twice")
            suite = suites[path] = Suite(path, tier, *group)
        else:
            suite.exceptions[name] = tier
    return suites


def pytest_addoption(parser):
    parser.addoption("--tier", action="append", choices=TIERS)


def pytest_collection_modifyitems(config, items):
    (path,) = config.args
    if items:  # otherwise pytest reports why the file could not be imported
        suite = read_suites().get(path, Suite(path))
        chosen = suite.select([item.name for item in items], config.getoption("--tier"))
        items[:] = [item for item in items if item.name in chosen]
