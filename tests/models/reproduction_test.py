"""A short form of docs/reference/reproduction.md. Each claim of the papers must hold, and must
fail when the mechanism behind it is switched off."""

import math
import sys
from xml.etree import ElementTree

import pytest

from conftest import ROOT

sys.path.append(str(ROOT / "bench"))
from reproduce import EXPERIMENTS
from reproduction import data
from reproduction.lab import Lab, target_reached_at
from reproduction.picture import lines, svg

# Negative controls. Each has a key of EXPERIMENTS, a phrase that identifies one of its claims, and
# a pattern and a replacement that switch the mechanism off in the arguments of its runs.
CONTROLS = {
    "no slack": ("staleness", "bsp takes", r"ssp\(3\)", "bsp"),
    "no bound": ("staleness", "async takes", r"ssp\(3\)", "async"),
    "no replicas, remote samples": ("placement", "as classic", "=(nups|local)$",
                                    lambda m: "=relocate" if m[1] == "nups" else "=independent"),
    "one group": ("groups", "one slow", r"groups\(.*", "groups(16)"),
    "nobody comes": ("groups", "fails and rejoins", "^--restart.*", ""),
    "nobody to mix with": ("backup", "each of 16", "--nodes=16", "--nodes=1"),
    "no backup workers": ("backup", "as consensus", "=backup_workers$", "=consensus"),
    "no codec": ("tradeoff", "quantise(4)", "^sync.compress.*", ""),
    "no local steps": ("tradeoff", "local(8)", r"local\(8\)", "local(1)"),
    "waiting for neighbours": ("tradeoff", "gossip", "=gossip$", "=consensus"),
}


@pytest.fixture(scope="module")
def reproduce(request, tmp_path_factory):
    folder = tmp_path_factory.mktemp("runs")

    def finding(work, ablation=None):
        if work not in ("staleness", "placement") and not data.FASHION.exists():
            pytest.skip("needs Debian's package dataset-fashion-mnist")
        program = request.config.getoption("--program")
        return EXPERIMENTS[work](Lab(program, folder, short=True, ablation=ablation))

    return finding


@pytest.mark.parametrize("work", [work for work in EXPERIMENTS if work != "large_graph"])
def test_the_claims_hold_as_the_page_says(reproduce, work):
    finding = reproduce(work)
    page = (ROOT / "docs/reference/reproduction.md").read_text(encoding="utf-8")
    for claim, holds in finding.holds.items():
        assert holds, (claim, finding.tables)
        verdict = "**Does not hold**" if claim in finding.refuted else "Holds"  # in the full form
        assert f"{verdict}: {claim}." in page
        assert any(control_work == work and words in claim
                   for control_work, words, *_ in CONTROLS.values())
    assert ElementTree.fromstring(finding.picture).tag.endswith("svg")


@pytest.mark.parametrize("control", CONTROLS)
def test_a_claim_fails_without_its_mechanism(reproduce, control):
    work, words, *ablation = CONTROLS[control]
    finding = reproduce(work, ablation)
    assert {holds for claim, holds in finding.holds.items() if words in claim} == {False}


def test_a_target_counts_as_reached_only_once_the_curve_stays_below_it():
    points = [(1, 9), (2, 4), (3, 6), (4, 2)]
    assert [target_reached_at(points, target) for target in (10, 5, 1)] == [1, 3.25, math.inf]


@pytest.mark.parametrize("log", ["", "xy"])
def test_a_plot_is_drawn_if_only_one_run_has_reached_the_target(log):
    panel = lines("time", "nodes", "seconds", {"static": [(1, 8.9), (16, math.inf)]}, log=log)
    assert ElementTree.fromstring(svg([[panel]])).tag.endswith("svg")
