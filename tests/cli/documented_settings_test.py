"""Schemes, placements and codecs that the documentation writes out are accepted as written."""

import re

from conftest import ROOT

# For each setting, a pattern for the names of its values that take arguments.
VALUES_WITH_ARGUMENTS = {
    "sync.scheme": "ssp|essp|local|outer|diloco|groups|gossip|consensus",
    "sync.placement": "replicate|nups",
    "sync.sampling": "pool",
    "sync.compress": "quantise|topk",
    "sync.topology": "random"}
SCHEME_FOR = {"sync.compress": "allreduce", "sync.topology": "gossip"}
# Values without arguments are only recognised in the form `setting = value`.
ASSIGNMENT = re.compile(
    rf"""({"|".join(VALUES_WITH_ARGUMENTS)}) ?= ?"?([a-z][a-z0-9_]*)(?![\w(])""")


def documented_values():
    """Pairs of setting and value. Values with placeholders, such as ssp(S), are left out."""
    pages = [*ROOT.glob("*.md"), *ROOT.glob("docs/**/*.md"), *ROOT.glob("examples/**/*.toml")]
    text = "\n".join(page.read_text() for page in pages)
    found = set(ASSIGNMENT.findall(text))
    for setting, words in VALUES_WITH_ARGUMENTS.items():
        values = re.findall(rf"\b(?:{words})\([\d., ]+\)", text)
        found |= {(setting, value) for value in values}
    return sorted(found)


def test_every_value_in_the_documentation_is_accepted(hemiola):
    values = documented_values()
    assert ("sync.scheme", "ssp(3)") in values and ("sync.scheme", "allreduce") in values
    refused = []
    for setting, value in values:
        context = [f"sync.scheme={SCHEME_FOR[setting]}"] if setting in SCHEME_FOR else []
        nodes = 1 if value == "shared" else 8
        # `leave` checks the settings, and then finds that no such job is running.
        message = hemiola.refused("leave", hemiola.job, f"cluster.nodes={nodes}", *context,
                                  f"{setting}={value}")
        if not message.startswith("no run ") and "takes no exact steps" not in message:
            refused.append(f"{setting}={value}: {message}")
    assert refused == []
