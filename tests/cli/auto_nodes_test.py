"""With the default scheme and the same settings, four real nodes reach the quality of one."""

import random

import pytest


def graph():
    """The entities form a ring, and each relation links those that are a fixed distance apart."""
    # The graph is this large because with only a thousand facts, four nodes are 2 % worse than one.
    facts = [f"e{i}\tby{by}\te{(i + by) % 600}\n" for i in range(600) for by in range(1, 13)]
    random.Random(1).shuffle(facts)
    return "".join(facts)


def table():
    """Two features decide between three classes."""
    draw = random.Random(2)
    lines = ["x,y,z,label\n"]
    for _ in range(6000):
        x, y, z = (draw.gauss(0, 1) for _ in range(3))
        kind = "abc"[(x + y > 0.5) + (x - y > 0.5)]
        lines.append(f"{x:.3f},{y:.3f},{z:.3f},{kind}\n")
    return "".join(lines)


# For each job: its settings, its metric, whether higher is better, and the fraction by which four
# nodes may be worse than one.
JOBS = {
    "mf": (["data.examples=100000", "data.users=1000", "data.items=500"], "rmse", False, 0.01),
    "linear": (["model.kind=linear", "data.examples=50000", "data.features=1000"], "log_loss",
               False, 0.01),
    "ranking": (["data.examples=100000", "data.users=1000", "data.items=500",
                 "model.kind=ranking"], "auc", True, 0.02),
    "kge": (["data.kind=triples", "data.train=graph.tsv", "model.kind=kge", "model.dim=32",
             "model.negatives=100", "model.n3=0", "model.dropout=0", "train.learning_rate=0.1",
             "train.batch_size=64"], "mrr", True, 0.02),
    "dense": (["data.kind=table", "data.train=table.csv", "model.kind=dense", "model.hidden=16"],
              "accuracy", True, 0.01),
}


@pytest.mark.parametrize("name", JOBS)
def test_four_nodes_reach_the_quality_of_one(hemiola, name):
    settings, metric, higher_is_better, allowed = JOBS[name]
    hemiola.write("graph.tsv", graph())
    hemiola.write("table.csv", table())
    hemiola.write("empty.toml", "")
    reached = {}
    for nodes in ("1", "4"):
        values = []
        for seed in ("1", "2", "3"):
            out = f"runs/{nodes}-{seed}"
            done = hemiola.run("train", "empty.toml", "--nodes", nodes, "--seed", seed, "--out",
                               out, "train.epochs=10", "train.save=false", *settings)
            assert done.returncode == 0, done.stderr
            values.append(hemiola.summary(out)["final"]["metrics"][metric])
        reached[nodes] = sum(values) / len(values)
    worse = (reached["1"] / reached["4"] if higher_is_better
             else reached["4"] / reached["1"]) - 1
    assert worse < allowed, reached


def correlated_features():
    """Examples in LIBSVM format with thirty strongly correlated features."""
    draw = random.Random(3)
    weights = [draw.gauss(0, 0.5) for _ in range(30)]
    lines = []
    for _ in range(50000):
        common = draw.gauss(0, 1)
        x = [common + draw.gauss(0, 0.3) for _ in weights]
        label = 1 if sum(w * v for w, v in zip(weights, x)) > draw.gauss(0, 1.5) else -1
        lines.append(f"{label}" + "".join(f" {k + 1}:{v:.2f}" for k, v in enumerate(x)) + "\n")
    return "".join(lines)


@pytest.mark.parametrize("data", ["clicks", "alike"])
def test_a_linear_model_does_not_oscillate_when_many_weights_correct_the_same_error(hemiola, data):
    settings = (["data.generator=clicks", "data.examples=1000000", "data.features=100000"]
                if data == "clicks" else
                ["data.kind=libsvm", "data.train=" + hemiola.write("alike", correlated_features())])
    worst = {}
    for nodes in ("1", "16"):
        done = hemiola.run("sim", hemiola.write("empty.toml", ""), "model.kind=linear", *settings,
                           "train.epochs=12", "--nodes", nodes, "--workers", "1", "--out", nodes)
        assert done.returncode == 0, done.stderr
        worst[nodes] = max(e["metrics"]["log_loss"] for e in hemiola.summary(nodes)["epochs"][8:])
    assert worst["16"] < 1.02 * worst["1"]


def test_having_more_items_than_users_costs_neither_traffic_nor_quality(hemiola):
    """The smaller of the two factor matrices should be the one that moves between the nodes."""
    def run(users, items, nodes):
        out = f"{users}-{nodes}"
        done = hemiola.run("sim", hemiola.job, "data.examples=400000", f"data.users={users}",
                           f"data.items={items}", "data.skew=0", "train.epochs=12", "--nodes",
                           nodes, "--workers", "1", "--cost-per-example", "1us", "--out", out)
        assert done.returncode == 0, done.stderr
        return hemiola.summary(out)

    tall, wide, alone = run(20000, 500, "8"), run(500, 20000, "8"), run(500, 20000, "1")
    assert wide["bytes_sent"] < 1.5 * tall["bytes_sent"]
    assert wide["final"]["metrics"] == pytest.approx(alone["final"]["metrics"], rel=0.01)
