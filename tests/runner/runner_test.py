"""No test drops out of its tier, and no failure out of the count, without notice."""

import re

import pytest
from run_suites import SHARDS, outcomes, shard_of
from tiers import ROOT, TIERS, Suite, TierError, read_suites


def test_each_test_is_in_the_tier_of_the_last_line_that_matches_it(tmp_path):
    (tmp_path / "tiers").write_text("full x_test.py\n  gate a\n  quick a[2]\n  quick b*\n")
    suite = read_suites(tmp_path / "tiers")["x_test.py"]
    assert [suite.select(["a[1]", "a[2]", "ab", "bc"], [tier]) for tier in TIERS] == [
        ["a[2]", "bc"], ["a[1]"], ["ab"]]


def test_a_line_for_a_test_that_was_renamed_is_an_error():
    with pytest.raises(TierError):
        Suite("x_test.py", "full", exceptions={"old": "gate"}).select(["new"], ["gate"])


@pytest.mark.parametrize("report, exit_code, expected", [
    ("<r><testcase/><testcase><skipped/></testcase></r>", 0, ["passed", "skipped"]),
    ("<r><testcase><failure/></testcase></r>", 1, ["failed"]),
    ("<r><testcase/></r>", 66, ["passed", "failed"]),
    ("<r/>", 0, ["failed"]),
    ("<r", -11, ["failed"])])
def test_a_suite_fails_if_it_crashes_or_runs_nothing(tmp_path, report, exit_code, expected):
    (tmp_path / "report").write_text(report)
    assert [outcome for outcome, _ in outcomes(tmp_path / "report", exit_code)] == expected


def test_every_suite_is_in_one_shard_and_the_weekly_workflow_runs_all_shards():
    suites, numbers = list(read_suites().values()), range(1, SHARDS + 1)
    assert (sorted(suite.path for number in numbers for suite in shard_of(suites, number))
            == sorted(suite.path for suite in suites))
    workflow = (ROOT / ".github/workflows/weekly.yml").read_text()
    assert re.findall(r"test.sh --all --shard (\d+)", workflow) == list(map(str, numbers))


def test_continuous_integration_begins_with_the_commands_of_the_readme():
    documented = re.findall(r"^scripts/.*", (ROOT / "README.md").read_text(), re.M)
    assert re.findall(r"^(scripts/.*) \|\|", (ROOT / ".ci/run").read_text(), re.M)[:2] == documented
