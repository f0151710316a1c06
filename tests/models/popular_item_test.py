"""`mf` does not rotate its partitions if several nodes would have to share one item."""

import json

import pytest


@pytest.mark.parametrize("nodes, settings, scheme, warns", [
    (2, [], "rotate", False), (8, [], "merge", False), (8, ["sync.scheme=rotate"], "rotate", True)])
def test_a_popular_item_changes_the_default_or_warns(hemiola, nodes, settings, scheme, warns):
    hemiola.write("job.toml", "[data]\nexamples = 20_000\nusers = 2000\nitems = 200\nskew = 1.1\n")
    done = hemiola.run("sim", "job.toml", f"--nodes={nodes}", "--workers=1", "train.epochs=1",
                       "--cost-per-example=1us", "--json", *settings)
    assert json.loads(done.stdout)["sync"] == scheme, done.stderr
    assert ("use fewer" in done.stderr) == warns
