"""The defaults of `kge` that depend on the graph, and the facts that filtered ranking excludes."""

import json

import pytest

AUTOMATIC_SETTINGS = ("model.dim", "model.negatives", "model.n3", "model.dropout",
                      "train.learning_rate")
QUICK = ("train.epochs=1", "--workers", "1")


def write_graph(hemiola, entities, density):
    """Every entity is the head of `density` triples."""
    hemiola.write("graph.txt", "".join(f"e{i}\tr{k % 5}\te{(i + k + 1) % entities}\n"
                                       for i in range(entities) for k in range(density)))
    hemiola.job = hemiola.write("job.toml", '[data]\ntrain = "graph.txt"\n[model]\nkind = "kge"\n')


def saved_settings(hemiola, out="runs/job"):
    settings = json.loads((hemiola.run_folder(out) / "model/manifest.json").read_text())["settings"]
    return {key: float(settings[key]) for key in AUTOMATIC_SETTINGS}


def test_a_sparse_graph_gets_more_regularisation_and_a_dense_one_more_negatives(hemiola):
    write_graph(hemiola, 100, 2)
    stdout = hemiola.train(*QUICK).stdout
    sparse = saved_settings(hemiola)
    assert all(f"{key}={value:g}" in stdout for key, value in sparse.items())
    write_graph(hemiola, 100, 30)
    hemiola.train(*QUICK)
    dense = saved_settings(hemiola)
    assert dense["model.negatives"] > sparse["model.negatives"]
    assert 0 < dense["model.n3"] < sparse["model.n3"]
    assert dense["model.dropout"] < sparse["model.dropout"]


def test_many_entities_get_longer_vectors_which_predict_can_read(hemiola):
    write_graph(hemiola, 17_000, 1)
    hemiola.train(*QUICK, "model.negatives=1", "data.hold_out=0")
    assert saved_settings(hemiola)["model.dim"] > 128
    assert hemiola.run("predict", "runs/job", "--head", "e1", "--relation", "r0").returncode == 0


def test_a_job_file_a_data_file_and_a_fit_on_all_data_get_the_same_defaults(hemiola):
    write_graph(hemiola, 100, 4)
    hemiola.train(*QUICK)
    for out, more in (("file", []), ("whole", ["data.hold_out=0"])):
        assert hemiola.run("train", "graph.txt", *QUICK, *more, "--out", out).returncode == 0
        assert saved_settings(hemiola, out) == saved_settings(hemiola)


def test_explicit_settings_win_even_if_they_are_zero(hemiola):
    write_graph(hemiola, 100, 2)
    given = dict(zip(AUTOMATIC_SETTINGS, (8, 0, 0, 0, 0.05)))
    hemiola.train(*QUICK, *(f"{key}={value}" for key, value in given.items()))
    assert saved_settings(hemiola) == given


@pytest.mark.parametrize("setting", ["model.negatives=2.5", "model.n3=-1", "model.n3=nan",
                                     "model.dropout=1", "model.dropout=much"])
def test_impossible_values_are_refused(hemiola, setting):
    write_graph(hemiola, 100, 2)
    assert setting.partition("=")[0] in hemiola.refused("train", hemiola.job, setting)


# Checkpoints of earlier versions have fixed values for these settings, as in the second case.
@pytest.mark.parametrize("first", [[], ["model.dim=16", "model.negatives=1000", "model.n3=0",
                                        "model.dropout=0", "train.learning_rate=0.1"]])
def test_a_resumed_run_keeps_its_values_when_the_graph_has_grown(hemiola, first):
    write_graph(hemiola, 100, 2)
    hemiola.train(*QUICK, *first)
    before = saved_settings(hemiola)
    write_graph(hemiola, 100, 30)
    hemiola.train("train.epochs=2", "--resume")
    assert saved_settings(hemiola) == before
    assert "model.n3" in hemiola.refused("train", hemiola.job, "model.n3=0.7", "--resume")


def test_ranking_filters_out_held_out_triples_and_those_of_the_facts_option(hemiola):
    # All tails of the hub are true, so its test triple has rank 1 only if all are filtered out.
    facts = [f"hub\thas\te{i}\n" for i in range(100)]
    ring = [f"e{i}\tnext\te{(i + 1) % 100}\n" for i in range(100)] + ["hub\thas\thub\n"]
    hemiola.write("train.txt", "".join(ring + facts[:60]))
    hemiola.write("valid.txt", "".join(facts[60:99]))
    hemiola.write("test.txt", facts[99])
    done = hemiola.run("train", "train.txt", *QUICK, "data.hold_out=0.3", "--out", "run")
    assert done.returncode == 0, done.stderr
    partly = hemiola.run("predict", "run", "--input", "test.txt")
    fully = hemiola.run("predict", "run", "--input", "test.txt", "--facts", "valid.txt")
    assert float(partly.stdout.split()[1]) > float(fully.stdout.split()[1]) == 1
    assert "--facts" in partly.stderr and "--facts" not in fully.stderr
