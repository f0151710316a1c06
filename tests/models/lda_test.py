"""LDA from input to predictions. The tables' counts must match the saved topics of the tokens."""
import json
import math
import os
import random
import shutil
import signal

import pytest

from conftest import ROOT, STALL_1MS, kill_and_wait, nodes_of, wait_until
from model_files import model_rows, run_predict

TOPICS, SUBJECTS, SUBJECT_WORDS = 8, 4, 150
WORDS = [f"{'abcd'[w // SUBJECT_WORDS]}{w % SUBJECT_WORDS}"
         for w in range(SUBJECTS * SUBJECT_WORDS)]
MAX_PERPLEXITY = 110  # a unigram model has twice this perplexity


def documents(count, seed):
    """Each document has common and rare words of a single subject."""
    rng = random.Random(seed)
    return [[d % SUBJECTS * SUBJECT_WORDS + int(SUBJECT_WORDS * rng.random() ** 3)
             for _ in range(40)] for d in range(count)]


def text_of(corpus):
    return "".join(" ".join(WORDS[w] for w in document) + "\n" for document in corpus)


TRAIN, TEST = documents(300, 1), documents(20, 2)


@pytest.fixture(autouse=True)
def job(hemiola):
    hemiola.write("train.txt", text_of(TRAIN))
    hemiola.write("test.txt", text_of(TEST))
    hemiola.write("vocab.txt", "\n".join(WORDS))
    hemiola.write("job.toml", f"""
data = {{ kind = "bow", train = "train.txt", test = "test.txt", vocab = "vocab.txt" }}
model = {{ kind = "lda", topics = {TOPICS} }}
train = {{ epochs = 30, evaluate_every = 1, batch_size = 200 }}
""")


def saved(hemiola, table, out="runs/job"):
    return model_rows(hemiola.run_folder(out) / "model", table)


def check_run(hemiola, out="runs/job"):
    summary = hemiola.summary(out)
    assert {e["metrics"]["miscounted"] for e in summary["epochs"]} == {0}
    assert summary["final"]["metrics"]["perplexity"] < MAX_PERPLEXITY
    topics = [(int(x) >> shift) % 128 - 1
              for row in saved(hemiola, "tokens", out) for x in row for shift in (0, 7, 14)]
    counts = [[0] * TOPICS for _ in WORDS]
    for word, topic in zip((w for document in TRAIN for w in document), topics):
        counts[word][topic] += 1
    assert saved(hemiola, "words", out) == counts
    assert saved(hemiola, "totals", out) == [[sum(topic) for topic in zip(*counts)]]
    return summary


def simulate(hemiola, *words):
    shutil.rmtree(hemiola.folder / "sim", ignore_errors=True)
    done = hemiola.run("sim", hemiola.job, "--nodes=3", "--workers=2", "--cost-per-example=1us",
                       "--spread=0.3", "--out=sim", *words)
    assert done.returncode == 0, done.stderr
    return check_run(hemiola, "sim")


SCHEMES = [*((s, "static") for s in ("bsp", "bsp strict", "ssp(3)", "essp(3)", "async")),
           ("bsp", "relocate"), ("ssp(3)", "replicate"), ("essp(3)", "nups"), ("async", "intent")]


@pytest.mark.parametrize("scheme, placement", SCHEMES)
def test_counts_are_exact_under_every_scheme_also_when_a_node_fails(hemiola, scheme, placement):
    sync = [f"sync.scheme={scheme}", f"sync.placement={placement}"]
    seconds = simulate(hemiola, *sync)["seconds"]
    for copies, victim in ((1, 1), (2, 0)):
        summary = simulate(hemiola, *sync, f"sync.copies={copies}",
                           f"cluster.allow_row_reset={'true' if copies == 1 else 'false'}",
                           f"--kill={victim}:{round(seconds * 0.25e6)}us")
        assert summary["survived"]["nodes_lost"] == 1


def test_counts_are_exact_with_several_workers_in_one_process(hemiola):
    hemiola.train("--workers=4")
    check_run(hemiola)


@pytest.mark.parametrize("victim, placement", [(0, "static"), (2, "intent")])
def test_killing_a_node_loses_neither_counts_nor_training_progress(hemiola, victim, placement):
    run = hemiola.start("train", hemiola.job, "--nodes=3", "--workers=1", "sync.scheme=ssp(3)",
                        f"sync.placement={placement}", "train.epochs=100", *STALL_1MS)
    try:
        wait_until(lambda: hemiola.epochs_done() >= 30, while_running=[run])
        os.kill(nodes_of(run.pid)[victim], signal.SIGKILL)
        stderr = run.communicate(timeout=120)[1]
        assert run.returncode == 0, stderr
    finally:
        kill_and_wait(run)
    summary = check_run(hemiola)
    assert summary["survived"]["nodes_lost"] >= 1
    assert max(e["loss"] for e in summary["epochs"][29:]) < summary["epochs"][28]["loss"] + 0.05


def test_a_resumed_run_equals_an_uninterrupted_one_and_needs_the_same_documents(hemiola):
    hemiola.train("--workers=1", "--out=whole")
    hemiola.train("--workers=1", "train.epochs=15")
    hemiola.train("--workers=1", "--resume")
    for table in ("tokens", "words", "priors"):
        assert saved(hemiola, table) == saved(hemiola, table, "whole")
    hemiola.train("--nodes=2", "--resume", "train.epochs=31")
    check_run(hemiola)
    hemiola.write("train.txt", text_of(TRAIN[::-1]))
    done = hemiola.run("train", hemiola.job, "--resume", "train.epochs=40")
    assert done.returncode == 1 and "resume with the same documents" in done.stderr


def test_only_a_successful_resume_replaces_the_saved_job_file(hemiola):
    def train(*words):
        done = hemiola.run("train", *words, "model.kind=lda", "--out=run")
        return done.returncode, (hemiola.folder / "run/job.toml").read_text()

    hemiola.write("other.txt", text_of(TRAIN[::-1]))
    _, first = train("train.txt", "train.epochs=2")
    assert train("other.txt", "train.epochs=4", "--resume") == (1, first)
    assert train("train.txt", "train.epochs=4", "--resume") == (
        0, first.replace("epochs = 2", "epochs = 4"))


def test_a_run_that_learns_nothing_is_advised_to_train_longer_unless_interrupted(hemiola):
    assert "; train longer\n" in hemiola.train("model.beta=1000", "train.epochs=2").stderr
    run = hemiola.start("train", hemiola.job, "model.beta=1000", "train.epochs=100000",
                        "--out=long", *STALL_1MS)
    try:
        wait_until(lambda: hemiola.epochs_done("long") >= 2, while_running=[run])
        run.send_signal(signal.SIGINT)
        assert "learnt nothing" not in run.communicate(timeout=120)[1]
    finally:
        kill_and_wait(run)
    assert hemiola.summary("long")["ended_early"]


def test_priors_are_learnt_unless_they_are_set(hemiola):
    hemiola.train("--workers=1", "model.alpha=0.5")
    *alpha, beta = saved(hemiola, "priors")[0]
    assert set(alpha) == {0.5} and beta > 0.02
    hemiola.train("--workers=1", "model.beta=0.25")
    *alpha, beta = saved(hemiola, "priors")[0]
    assert len(set(alpha)) > 1 and max(alpha) < 0.1 and beta == 0.25


def test_priors_that_are_set_replace_those_of_the_model_from_which_a_run_starts(hemiola):
    hemiola.train("--workers=1")
    model = hemiola.run_folder("runs/job").resolve() / "model"
    hemiola.train("--workers=1", "--resume", str(model), "model.alpha=0.5", "model.beta=0.25")
    assert saved(hemiola, "priors") == [[0.5] * TOPICS + [0.25]]


def test_topic_shares_and_perplexity_match_a_reference_implementation(hemiola):
    hemiola.train("--nodes=2")
    *alpha, beta = saved(hemiola, "priors")[0]
    (totals,) = saved(hemiola, "totals")
    word_probabilities = [[(n + beta) / (total + len(WORDS) * beta)
                           for n, total in zip(row, totals)] for row in saved(hemiola, "words")]

    def joint(shares, word):
        return [s * c for s, c in zip(shares, word_probabilities[word])]

    def fit(tokens):
        shares = [1] * TOPICS
        for _ in range(50):
            parts = [[p / sum(j) for p in j] for j in (joint(shares, w) for w in tokens)]
            shares = [sum(topic) / (len(tokens) + sum(alpha)) for topic in zip(alpha, *parts)]
        return shares

    losses = [-math.log(sum(joint(shares, w)))
              for d in TEST for shares in [fit(d[::2])] for w in d[1::2]]
    perplexity = hemiola.summary()["final"]["metrics"]["perplexity"]
    assert perplexity == pytest.approx(math.exp(sum(losses) / len(losses)), rel=1e-4)
    done = run_predict(hemiola, "--input", "-", lines=text_of(TEST) + "unheard of\n")
    for line, document in zip(done.stdout.splitlines(), [*TEST, []], strict=True):
        assert [float(x) for x in line.split("\t")] == pytest.approx(fit(document), abs=1e-4)
    assert float(done.stderr.split("perplexity ")[1].split()[0]) == pytest.approx(perplexity, 1e-3)
    assert "no known word in 1 of the documents" in done.stderr
    numbered = run_predict(hemiola, "--input", "-", "--json", lines="0 1:2 7:1\n").stdout
    assert json.loads(numbered)["shares"] == pytest.approx(fit([0, 0, 6]), abs=1e-4)


def test_training_on_a_plain_text_file_stops_by_itself_and_finds_the_subjects(hemiola):
    done = hemiola.run("train", "train.txt", "model.kind=lda", "model.topics=8", "--workers=1")
    assert done.returncode == 0, done.stderr
    assert 20 < hemiola.epochs_done("runs/train") < 300
    lines = run_predict(hemiola, "--topic", "all", "--top", "5", run="train").stdout.splitlines()
    topics = [line.split() for line in lines[1:]]
    assert sum(float(topic[0]) for topic in topics) == pytest.approx(1, abs=1e-3)
    assert {"".join(w[0] for w in topic[2:]) for topic in topics} >= {5 * s for s in "abcd"}
    one = run_predict(hemiola, "--topic", topics[0][1].rstrip(":"), "--top", "5", run="train")
    assert one.stdout.split()[3::2] == topics[0][2:]
    assert hemiola.refused("predict", "train", "--topic", "8") == (
        "there is no topic `8`; write a number from 0 to 7, or all")


@pytest.mark.parametrize("setting, why", [
    ("sync.compress=bf16", "needs exact counts"), ("sync.updates=lockfree", "needs exact counts"),
    ("sync.scheme=gossip", "cannot be averaged"), ("data.kind=text", 'data.kind = "bow"')])
def test_unsupported_settings_are_rejected_with_the_reason(hemiola, setting, why):
    assert why in hemiola.refused("train", hemiola.job, "--nodes=2", setting)


def test_the_example_finds_a_topic_about_plants_in_wordnet(hemiola):
    (hemiola.folder / "examples").mkdir()
    hemiola.job = hemiola.write("examples/topics.toml", (ROOT / "examples/topics.toml").read_text())
    assert hemiola.run("data", "wordnet").returncode == 0
    hemiola.train("train.epochs=40", "--workers=1")
    topics = run_predict(hemiola, "--topic", "all", run="topics").stdout.splitlines()
    assert any({"flowers", "leaves"} <= set(topic.split()) for topic in topics)
