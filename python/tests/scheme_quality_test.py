"""A short form of bench/pytorch/scheme_quality.py: the averaging schemes learn like exact steps.

The text consists of 200 random words. The runs end while the model is still learning to spell them,
so nodes that do not share what they learn fall far behind. For the same reason all schemes are
further from exact steps than after the whole training of the benchmark.
"""

import random
import re
import string
from pathlib import Path

from conftest import ROOT
from jobs import Job

# The rounds of diloco are shorter than by default, because the run has only a tenth of the steps.
SCHEMES = {"diloco(5)": "diloco_5", "gossip": "gossip", "groups": "groups",
           "backup_workers": "backup_workers"}
# In percent of the loss of exact steps. The excess is about 6 under diloco, 1 to 2 under the other
# schemes, and 12 in the control run, which never averages.
MAX_EXCESS_LOSS = 9


def test_four_nodes_come_close_to_the_loss_of_exact_steps_only_if_they_average():
    rng = random.Random(1)
    words = ["".join(rng.choices(string.ascii_lowercase, k=6)) for _ in range(200)]
    Path("text").write_text(" ".join(rng.choices(words, k=100_000)))

    job = Job(ROOT / "bench/pytorch/scheme_quality.py", *SCHEMES, "never", "--text", "text",
              "--steps", 150, "--speeds", "1:1:1:1", "--seeds", 1)
    assert job.wait() == 0
    excess = dict(re.findall(r"RESULT quality_(\w+)_1_1_1_1_excess_loss (\S+)", job.output))
    for name in SCHEMES.values():
        assert float(excess[name]) <= MAX_EXCESS_LOSS, name
    assert float(excess["never"]) > MAX_EXCESS_LOSS
