"""The adapters accept the releases of the frameworks that the lock files test."""

import re

import pytest
from conftest import ROOT

from hemiola._frameworks import TESTED_RELEASES, check_version


@pytest.mark.parametrize("package", TESTED_RELEASES)
def test_the_accepted_releases_are_the_locked_ones(package):
    def locked(name):
        text = (ROOT / f"requirements/{name}.txt").read_text()
        return tuple(map(int, re.search(rf"(?m)^{package}==(\d+)\.(\d+)", text).groups()))

    assert TESTED_RELEASES[package] == (locked("oldest"), locked("all"))


def test_an_older_release_is_refused_and_a_newer_one_gets_a_warning(monkeypatch):
    monkeypatch.setattr("importlib.metadata.version", {"trl": "0.29.1", "lightning": "99.0"}.get)
    with pytest.raises(ImportError):
        check_version("trl")
    with pytest.warns(UserWarning):
        check_version("lightning")
