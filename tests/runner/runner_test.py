"""No test drops out of its tier, and no failure out of the count, without notice."""

import contextlib
import os
import re
import sys

import pytest
import run_suites
from run_suites import outcomes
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


class Tree:
    """A tree without .git and with the suites a, b and c, which run in this order."""

    def __init__(self, root, monkeypatch):
        self.root, self._patch = root, monkeypatch
        (root / ".gitignore").write_text("build/\n*.pyc\n")
        (root / "source").write_text("1")
        monkeypatch.setattr(os, "environ", dict(os.environ))
        monkeypatch.setattr(run_suites, "ROOT", root)
        monkeypatch.setattr(run_suites, "build", lambda *_: None)
        monkeypatch.setattr(run_suites, "find_suites", lambda named: [
            Suite(path, "quick", "alone", {"other": "gate"}) for path in named or "abc"])

    def test(self, *arguments, **scripts):
        """Returns the suites that have started. Each first runs its script in a shell."""
        started = []

        def command_of(suite, tiers, report):
            started.append(suite.path)
            script = scripts.get(suite.path, "true")
            if script == "interrupt":
                raise KeyboardInterrupt
            return ["sh", "-c", f"cd {self.root} && {script} && echo '<testcase/>' >{report}"]

        self._patch.setattr(run_suites, "command_of", command_of)
        self._patch.setattr(sys, "argv", ["test.sh", *arguments])
        with contextlib.suppress(KeyboardInterrupt):
            run_suites.main()
        return "".join(started)


@pytest.fixture
def tree(tmp_path, monkeypatch):
    return Tree(tmp_path, monkeypatch)


def test_only_an_interrupted_run_of_all_tests_skips_the_suites_that_have_passed(tree, capsys):
    assert tree.test("--all", a="false", c="interrupt") == "abc"
    (tree.root / "ignored.pyc").touch()
    assert tree.test() == tree.test("--gate") == tree.test("--all", *"abc") == "abc"
    assert tree.test("--all", c="interrupt") == "ac"
    capsys.readouterr()
    assert tree.test("--all") == "c"
    output = capsys.readouterr().out
    assert re.findall(r"^earlier +(.*)", output, re.M) == ["b", "a"]
    assert output.endswith("\n3 passed, 0 failed\n")
    assert tree.test("--all") == "abc"


@pytest.mark.parametrize("change", [
    lambda root: (root / "source").write_text("2"),
    lambda root: (root / "source").rename(root / "renamed"),
    lambda root: (root / "untracked").touch(),
    lambda root: (root / "build/hemiola").write_text("from another compiler"),
    lambda root: os.environ.update(HEMIOLA_FIRST_SEED="-1")])
def test_an_interrupted_run_begins_again_after_a_change(tree, change):
    tree.test("--all", b="interrupt")
    change(tree.root)
    assert tree.test("--all") == "abc"


def test_a_suite_that_has_passed_on_edited_sources_runs_again_when_the_edit_is_undone(tree):
    tree.test("--all", b="touch edit", c="interrupt")
    (tree.root / "edit").unlink()
    assert tree.test("--all") == "bc"


def test_continuous_integration_begins_with_the_commands_of_the_readme():
    documented = re.findall(r"^scripts/.*", (ROOT / "README.md").read_text(), re.M)
    assert re.findall(r"^(scripts/.*) \|\|", (ROOT / ".ci/run").read_text(), re.M)[:2] == documented
