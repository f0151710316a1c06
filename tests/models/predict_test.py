"""Predictions of saved models."""

import csv
import json
import random
import shutil
import struct
import subprocess

import pytest

from model_files import (DATA, USERS, export, model_rows, rewrite_manifest, run_predict,
                         runner_in_folder, train_small)


@pytest.fixture(scope="module")
def trained(request, tmp_path_factory):
    return train_small(request, tmp_path_factory.mktemp("trained"))


# ---- ratings --------------------------------------------------------------------------------


def forget_the_range_of_ratings(hemiola):
    """Removes the range from the manifest, as in models of earlier versions. Predictions are then
    not clipped, and so equal those that are evaluated during training."""
    def forget(manifest):
        del manifest["facts"]["lowest_rating"], manifest["facts"]["highest_rating"]

    rewrite_manifest(hemiola.run_folder() / "model", forget)


def test_ratings_are_clipped_and_recommendations_are_sorted_by_their_rank_score(hemiola):
    """The biases of the most generous users and the best items add up to more than 5 stars."""
    def stars(user, item):
        return max(1, min(5, user % 5 + item % 5 - 1))

    hemiola.write("job.csv", "".join(f"u{u},i{i},{stars(u, i)}\n"
                                     for u in range(40) for i in range(40) if (u + i) % 3))
    hemiola.write("all.csv", "".join(f"u{u},i{i}\n" for u in range(40) for i in range(40)))
    assert hemiola.run("train", "job.csv", "train.epochs=30", "model.dim=1").returncode == 0

    def scores():
        return [float(line)
                for line in run_predict(hemiola, "--input", "all.csv").stdout.splitlines()]

    def listed():
        heading, *lines = run_predict(hemiola, "--user", "u4", "--top", "40").stdout.splitlines()
        assert heading.split() == ["rank_score", "rating", "name"]
        return [line.split() for line in lines]

    clipped, best = scores(), listed()
    order = [float(line[0]) for line in best]
    assert order == sorted(order, reverse=True) and max(float(line[1]) for line in best) == 5
    forget_the_range_of_ratings(hemiola)
    unclipped = scores()
    assert max(unclipped) > 5 and clipped == [max(1, min(5, score)) for score in unclipped]
    assert [line[-1] for line in listed()] == [line[-1] for line in best]


def test_resuming_on_narrower_ratings_keeps_the_range(hemiola):
    for ratings, more in (((1, 5), []), ((3, 4), ["--resume"])):
        hemiola.write("job.csv", "".join(f"u{u},i{i},{ratings[(u + i) % 2]}\n"
                                         for u in range(20) for i in range(20)))
        assert hemiola.run("train", "job.csv", "train.epochs=1", *more).returncode == 0
    saved = json.loads((hemiola.run_folder() / "model/manifest.json").read_text())["facts"]
    assert (saved["lowest_rating"], saved["highest_rating"]) == (1, 5)


def test_the_saved_model_is_the_one_that_was_evaluated(hemiola):
    """The RMSE on the test set, computed from predictions, is the one in the summary."""
    lines = [f"{u}\t{i}\t{1 + (u * 7 + i * 3) % 5}" for u in range(40) for i in range(30)
             if (u + i) % 3]
    held_out = lines[::7]
    hemiola.write("train.tsv", "\n".join(line for n, line in enumerate(lines) if n % 7) + "\n")
    hemiola.write("test.tsv", "\n".join(held_out) + "\n")
    hemiola.write("job.toml", '[data]\nkind = "ratings"\ntrain = "train.tsv"\ntest = "test.tsv"\n'
                              '[model]\nkind = "mf"\ndim = 4\n[train]\nepochs = 3\n')
    hemiola.train("--nodes", "2")
    forget_the_range_of_ratings(hemiola)
    pairs = [line.split("\t") for line in held_out]
    done = run_predict(hemiola, "--user", "-", "--item", "-", "--json",
                       lines="".join(f"{u}\t{i}\n" for u, i, _ in pairs))
    assert done.returncode == 0, done.stderr
    predicted = [json.loads(line)["answers"][0]["rating"] for line in done.stdout.splitlines()]
    squares = [(float(r) - p) ** 2 for (_, _, r), p in zip(pairs, predicted)]
    rmse = (sum(squares) / len(squares)) ** 0.5
    assert rmse == pytest.approx(hemiola.summary()["final"]["metrics"]["rmse"], rel=1e-5)


def test_predicted_ratings_and_cosine_similarities_match_the_saved_rows(trained):
    rows = model_rows(trained.folder / "runs/job/1/model")
    manifest = json.loads((trained.folder / "runs/job/1/model/manifest.json").read_text())

    def rating(user, item):
        u, i = rows[user], rows[USERS + item]
        saved = manifest["facts"]
        value = saved["mean"] + u[4] + i[4] + sum(a * b for a, b in zip(u[:4], i[:4]))
        return max(saved["lowest_rating"], min(saved["highest_rating"], value))

    best = json.loads(run_predict(trained, "--user", "3", "--top", "300",
                                  "--json").stdout)["answers"]
    known = {int(user): {int(i) for i in items.split()} for user, items in
             (line.split(":") for line in
              (trained.folder / "runs/job/1/model/known.txt").read_text().splitlines())}
    assert known[3] and sorted(int(a["name"].removeprefix("item ")) for a in best) == sorted(
        set().union(*known.values()) - known[3])
    for a in best:
        assert a["rating"] == pytest.approx(rating(3, int(a["name"][5:])), abs=1e-4)
    # The order is not checked here, because it also depends on which items similar users chose
    # (apps/models/item_choice.h).

    def cosine(a, b):
        dot = sum(x * y for x, y in zip(a[:4], b[:4]))
        return dot / (sum(x * x for x in a[:4]) * sum(x * x for x in b[:4])) ** 0.5

    heading, *near = run_predict(trained, "--near", "item 7", "--top", "3").stdout.splitlines()
    assert heading.split() == ["cosine", "name"] and len(near) == 3
    for line in near:
        score, name = line.split(maxsplit=1)
        assert float(score) == pytest.approx(cosine(rows[USERS + 7], rows[USERS + int(name[5:])]),
                                             abs=1e-3)


def test_an_id_of_both_a_user_and_an_item_is_rejected_with_unambiguous_names(hemiola):
    hemiola.write("job.csv", "".join(f"{u},{i},{1 + u * i % 5}\n"
                                     for u in range(20) for i in range(20)))
    assert hemiola.run("train", "job.csv", "train.epochs=1").returncode == 0
    offered = hemiola.refused("predict", "job", "--near", "5").split('"')[1::2]
    assert offered == ["item 5", "user 5"]
    assert all(run_predict(hemiola, "--near", name).returncode == 0 for name in offered)


def test_each_input_line_is_answered_and_invalid_lines_are_reported(trained):
    done = run_predict(trained, "--user", "-", "--item", "-", "--json",
                       lines="0\t1\n2\n3 4\n0\t999\n")
    assert done.returncode == 1
    results = [json.loads(line) for line in done.stdout.splitlines()]
    assert [("error" in s) for s in results] == [False, True, False, True]
    assert results[2]["user"] == "3" and results[2]["item"] == "4"
    errors = done.stderr.splitlines()
    assert errors[0] == "hemiola: line 2: expected user and item, separated by a tab, found `2`"
    assert errors[1] == "hemiola: line 4: no item 999 in the training data"


def test_predict_rejects_invalid_arguments(trained):
    def refused(*words):
        return trained.refused("predict", "runs/job", *words)

    assert refused().startswith("specify what to predict: --near NAME")
    assert refused("--near", "7").startswith(
        "`7` is not a row of table `factors`: its rows are `user")
    assert refused("--near", "item 7", "--user", "3").startswith("give only one kind of query")
    assert refused("--item", "3") == "--item needs --user too"
    assert refused("--head", "a", "--relation", "b") == (
        "--head, --relation and --tail need a model of kind kge, but runs/job/1/model holds one of "
        "kind mf")
    assert refused("--user", "3", "--table", "factors") == (
        "--table can only be used with --near or --analogy")
    assert "--top" in trained.refused("predict", "runs/job", "--near", "user 1", "--top", "0",
                                      status=2)


# ---- names ----------------------------------------------------------------------------------


@pytest.fixture(scope="module")
def nations(request, tmp_path_factory):
    if not (DATA / "nations/train.txt.zst").exists():
        pytest.skip("the data set nations is not beside the project")
    hemiola = runner_in_folder(request, tmp_path_factory.mktemp("nations"))
    files = "\n".join(f'{part} = "{(DATA / "nations" / part).resolve()}.txt.zst"'
                      for part in ["train", "valid", "test"])
    hemiola.write("job.toml", f'[data]\nkind = "triples"\n{files}\n[model]\nkind = "kge"\n'
                              'scorer = "distmult"\ndim = 16\nnegatives = 10\n'
                              "[train]\nepochs = 20\n")
    hemiola.train("--nodes", "2", "sync.scheme=bsp")
    return hemiola


def test_a_knowledge_graph_model_saves_names_and_predicts_with_its_scorer(nations):
    folder = nations.folder / "runs/job/1/model"
    names = (folder / "names.entities.txt").read_text().splitlines()
    relations = (folder / "names.relations.txt").read_text().splitlines()
    assert "usa" in names and len(set(names)) == len(names) == 14
    entities, rows = model_rows(folder, "entities"), model_rows(folder, "relations")
    done = run_predict(nations, "--head", "usa", "--relation", relations[3], "--top", "14",
                       "--json")
    assert done.returncode == 0, done.stderr
    answers = json.loads(done.stdout)["answers"]
    assert sorted(a["name"] for a in answers) == sorted(names)
    usa, relation = entities[names.index("usa")], rows[3]
    for a in answers:
        tail = entities[names.index(a["name"])]
        wanted = sum(h * r * t for h, r, t in zip(usa, relation, tail))
        assert a["score"] == pytest.approx(wanted, abs=1e-4)
    # distmult scores both directions alike
    heads = json.loads(run_predict(nations, "--relation", relations[3], "--tail", "usa",
                                   "--top", "14", "--json").stdout)["answers"]
    assert [a["name"] for a in heads] == [a["name"] for a in answers]


def triples(part):
    if shutil.which("zstd") is None:
        pytest.skip("zstd is not installed")
    text = subprocess.run(["zstd", "-dc", DATA / f"nations/{part}.txt.zst"], text=True,
                          capture_output=True, check=True).stdout
    return [tuple(line.split("\t")) for line in text.splitlines()]


@pytest.mark.parametrize("settings", [["model.scorer=distmult"], ["model.reciprocal=true"],
                                      ["model.scorer=rotate"],
                                      ["model.scorer=transe", "model.norm=2"],
                                      ["sync.placement=intent"], ["sync.placement=relocate"],
                                      ["sync.placement=nups(5)"]])
def test_ranks_of_predictions_give_the_mrr_that_the_run_reported(nations, settings):
    nations.train("--quiet", "job.name=ranked", "sync.scheme=bsp", "model.scorer=complex",
                  *settings)
    test = triples("test")
    known = set(test) | set(triples("train")) | set(triples("valid"))

    def ranks(options, line_of, fact_of, answer_of):
        done = run_predict(nations, *options, "--top", "14", "--json", run="ranked",
                           lines="".join("\t".join(line_of(t)) + "\n" for t in test))
        assert done.returncode == 0, done.stderr
        for t, line in zip(test, done.stdout.splitlines()):
            scores = {a["name"]: a["score"] for a in json.loads(line)["answers"]}
            true = scores[answer_of(t)]
            others = [s for name, s in scores.items()
                      if name != answer_of(t) and fact_of(t, name) not in known]
            yield 1 + sum(s > true for s in others) + sum(s == true for s in others) / 2

    all_ranks = [
        *ranks(["--head", "-", "--relation", "-"], lambda t: t[:2],
               lambda t, name: (t[0], t[1], name), lambda t: t[2]),
        *ranks(["--relation", "-", "--tail", "-"], lambda t: t[1:],
               lambda t, name: (name, t[1], t[2]), lambda t: t[0])]
    mrr = sum(1 / r for r in all_ranks) / len(all_ranks)
    assert mrr == pytest.approx(nations.summary("runs/ranked")["final"]["metrics"]["mrr"], abs=2e-3)


def test_exports_of_named_rows_include_the_names(nations):
    output = export(nations, "--to", "npy")
    assert [line.split(":")[0] for line in output] == [
        f"runs/job/1/export/{f}" for f in ["entities.npy", "entities.names.txt", "relations.npy",
                                         "relations.names.txt"]]
    names = (nations.folder / "runs/job/1/model/names.entities.txt").read_text()
    assert (nations.folder / "runs/job/1/export/entities.names.txt").read_text() == names
    export(nations, "--to", "csv", "--table", "entities")
    with open(nations.folder / "runs/job/1/export/entities.csv", newline="") as file:
        assert [line[0] for line in csv.reader(file)] == ["name", *names.splitlines()]
    export(nations, "--to", "word2vec")
    lines = (nations.folder / "runs/job/1/export/entities.txt").read_text().splitlines()
    assert [line.split(" ")[0] for line in lines[1:]] == names.splitlines()


def test_an_unknown_name_is_reported_with_similar_names(nations):
    for typed in ["usb", "USA"]:
        assert nations.refused("predict", "runs/job", "--near", typed) == (
            f"no row of table `entities` is called `{typed}`; similar names: `usa`")
    near = run_predict(nations, "--near", "-", "--top", "1", lines="usa\nnowhere\nuk\n")
    assert near.returncode == 1 and near.stderr.count("\n") == 1
    assert [line for line in near.stdout.splitlines() if not line.startswith(" ")] == ["usa", "uk"]


def test_the_nearest_word_vectors_are_those_of_words_with_the_same_contexts(hemiola):
    """Two kinds of words never share a sentence, so a word's neighbours are of its own kind."""
    kinds = [["cat", "dog", "cow", "hen"], ["iron", "tin", "lead", "zinc"]]
    rng = random.Random(1)
    sentences = [" ".join(rng.choices(kinds[n % 2], k=8)) for n in range(3000)]
    hemiola.write("text.txt", "\n".join(sentences) + "\n")
    hemiola.write("job.toml", '[data]\nkind = "text"\ntrain = "text.txt"\n[model]\n'
                              'kind = "word2vec"\ndim = 8\nsubsample = 0\n[train]\nepochs = 3\n')
    hemiola.train("--nodes", "2", "--quiet")
    done = run_predict(hemiola, "--near", "-", "--top", "3", "--json",
                       lines="".join(word + "\n" for kind in kinds for word in kind))
    assert done.returncode == 0, done.stderr
    for line in done.stdout.splitlines():
        result = json.loads(line)
        (kind,) = [k for k in kinds if result["near"] in k]
        assert {a["name"] for a in result["answers"]} | {result["near"]} == set(kind)
    done = run_predict(hemiola, "--analogy", "cat dog cow", "--top", "1", "--json")
    assert json.loads(done.stdout)["answers"][0]["name"] == "hen"
    output = export(hemiola, "--to", "word2vec", "--out", "v.txt")
    assert output[0].startswith("v.txt: 8 x 8 floats")
    head, *lines = (hemiola.folder / "v.txt").read_text().splitlines()
    assert head == "8 8" and {line.split(" ")[0] for line in lines} == {*kinds[0], *kinds[1]}
    hemiola.refused("predict", "runs/job", "--near", "cat", "--table", "outputs")


def test_the_new_option_leaves_out_known_triples(nations):
    known = {(h, r, t) for h, r, t in triples("train")}
    head, relation, _ = sorted(known)[0]
    words = ["--head", head, "--relation", relation, "--top", "14", "--json"]
    every = {a["name"] for a in json.loads(run_predict(nations, *words).stdout)["answers"]}
    new = {a["name"] for a in json.loads(run_predict(nations, *words, "--new").stdout)["answers"]}
    assert every - new == {t for h, r, t in known if (h, r) == (head, relation)} and new < every
    nations.write("mine.txt", f"{head}\t{relation}\tusa\n")
    mine = json.loads(run_predict(nations, *words, "--new",
                                  "--facts", "mine.txt").stdout)["answers"]
    assert {a["name"] for a in mine} == every - {"usa"}
    assert "mine2.txt" in nations.refused("predict", "runs/job", *words, "--new", "--facts",
                                          "mine2.txt")


# ---- whole files ----------------------------------------------------------------------------


def ratings():
    """Returns a header line and ratings in which users and items have names instead of numbers."""
    return ["reviewer,film,stars"], [
        f"ann{u},film {i},{2 + 2 * (u % 2 == i % 2)}" for u in range(30) for i in range(40)]


def clicks():
    return [], [f"{u}\t{i}" for u in range(60) for i in range(40) if u % 4 == i % 4]


def classes():
    rng = random.Random(1)
    labels = [rng.choice([1, 2]) for _ in range(3000)]
    return [], [f"{label} {label + 3 * (rng.random() < 0.2)}:1 9:0.5" for label in labels]


def numbers():
    rng = random.Random(1)
    values = [rng.random() for _ in range(3000)]
    return [], [f"{2 * v + 1:.4f} 2:{v:.4f}" for v in values]


def facts():
    return ["subject,predicate,object"], [
        f"n{a},less by {d},n{a + d}" for a in range(40) for d in range(1, 9)]


MODELS = {
    "mf": (ratings, 'kind = "mf"\ndim = 4', 1),
    "ranking": (clicks, 'kind = "ranking"\ndim = 4', 1),
    "classes": (classes, 'kind = "linear"', 1),
    "numbers": (numbers, 'kind = "linear"\nloss = "squared"', 1),
    "net": (classes, 'kind = "dense"\nhidden = "8"', 2),
    "kge": (facts, 'kind = "kge"\ndim = 8\nnegatives = 10', 3)}


@pytest.mark.parametrize("kind", MODELS)
def test_a_file_is_scored_line_by_line_with_the_metrics_that_the_run_reported(hemiola, kind):
    make_data, model, columns = MODELS[kind]
    heading, lines = make_data()
    random.Random(2).shuffle(lines)
    held_out = len(lines) // 10
    hemiola.write("train.txt", "\n".join(heading + lines[held_out:]) + "\n")
    hemiola.write("test.txt", "\n".join(heading + lines[:held_out]) + "\n")
    sparse = dict.fromkeys(("classes", "numbers", "net"), "libsvm")
    data = {**sparse, "kge": "triples"}.get(kind, "ratings")
    hemiola.write("job.toml", f'[data]\nkind = "{data}"\ntrain = "train.txt"\n'
                              f'test = "test.txt"\n[model]\n{model}\n[train]\nepochs = 5\n')
    hemiola.train("--nodes", "2", "sync.scheme=bsp", "--quiet")
    if kind == "mf":
        forget_the_range_of_ratings(hemiola)
    done = run_predict(hemiola, "--input", "test.txt")
    assert done.returncode == 0, done.stderr
    scores = done.stdout.splitlines()
    assert len(scores) == len(heading) + held_out
    assert all(len(line.split("\t")) == columns for line in scores)
    assert all(float(word) is not None for line in scores[len(heading):] for word in line.split())
    report, *hints = done.stderr.splitlines()
    assert len(hints) == (kind == "kge")  # a hint that the model has no validation set
    scored, _, quality = report.partition(":  ")
    assert scored.startswith(f"{held_out} ") and scored.endswith(" of test.txt")
    words = quality.split()
    assert dict(zip(words[::2], map(float, words[1::2]))) == pytest.approx(
        hemiola.summary()["final"]["metrics"], rel=1e-3)
    piped = run_predict(hemiola, "--input", "-", lines=(hemiola.folder / "test.txt").read_text())
    assert piped.stdout == done.stdout and piped.stderr == done.stderr.replace(
        "test.txt", "standard input")
    objects = run_predict(hemiola, "--input", "test.txt", "--json").stdout.splitlines()
    assert len(objects) == held_out and all(len(json.loads(line)) == columns for line in objects)
    # Output lines stay aligned with input lines, also after empty lines and comments.
    lines = (hemiola.folder / "test.txt").read_text().splitlines()
    comment = "" if kind == "kge" else "# a comment"
    hemiola.write("gaps.txt", "\n".join(["", *lines[:7], "", comment, *lines[7:], ""]) + "\n")
    assert run_predict(hemiola, "--input", "gaps.txt").stdout.split("\n") == [
        "", *scores[:7], "", "", *scores[7:], "", ""]


def test_a_file_without_a_rating_column_is_scored_too(hemiola):
    heading, lines = ratings()
    hemiola.write("train.csv", "\n".join(heading + lines) + "\n")
    hemiola.write("job.toml", '[data]\ntrain = "train.csv"\ncolumns = { rating = "stars" }\n'
                              '[model]\nkind = "mf"\ndim = 4\n')
    hemiola.train("--quiet")
    hemiola.write("new.csv", "film,reviewer\nfilm 3,ann1\nfilm 2,ann1\nfilm 3,bob\n")
    done = run_predict(hemiola, "--input", "new.csv")
    assert done.returncode == 0, done.stderr
    heading, liked, disliked, unknown = done.stdout.splitlines()
    assert heading == "rating" and float(liked) > float(unknown) > float(disliked)
    assert done.stderr == ("used the baseline prediction for 1 line of new.csv; first case: "
                           "no user bob in the training data\n")
    hemiola.write("new.csv", "film,reviewer\nfilm 3\n")
    assert hemiola.refused("predict", "runs/job", "--input", "new.csv") == (
        "new.csv:2: expected `film,reviewer`, found `film 3`")


def test_labels_that_the_model_does_not_have_are_reported(hemiola):
    lines = [f"{n % 2} 1:{n % 2} 2:{n % 7}" for n in range(1000)]
    hemiola.write("train.svm", "\n".join(lines) + "\n")
    hemiola.write("new.svm", "\n".join(f"{1 + n % 2}{line[1:]}" for n, line in enumerate(lines)))
    assert hemiola.run("train", "train.svm", "--quiet").returncode == 0
    done = run_predict(hemiola, "--input", "new.svm", run="runs/train")
    assert done.stderr.splitlines()[1] == (
        "not evaluated: 500 lines of new.svm, with labels that are unknown to the model: 2")


def test_a_table_with_three_classes_is_learnt_and_classes_are_predicted_by_name(hemiola):
    rng = random.Random(1)
    kinds = {"bream": 30, "perch": 20, "smelt": 10}

    def fish(count):
        names = [rng.choice(list(kinds)) for _ in range(count)]
        return [f"{kinds[k] + rng.gauss(0, 2):.2f},{rng.choice('ab')},{k}" for k in names]

    new = fish(200)
    hemiola.write("fish.csv", "\n".join(["length,lake,kind"] + fish(2000)) + "\n")
    hemiola.write("new.csv", "\n".join(["length,lake,kind"] + new) + "\n")
    trained = hemiola.run("train", "fish.csv", "data.test=new.csv", "--quiet")
    assert trained.returncode == 0, trained.stderr
    done = run_predict(hemiola, "--input", "new.csv", run="runs/fish")
    heading, *lines = done.stdout.splitlines()
    assert heading == "class\tprobability"
    accuracy = sum(a.split("\t")[0] == b.split(",")[2] for a, b in zip(lines, new)) / len(new)
    assert accuracy > 0.95
    assert accuracy == pytest.approx(hemiola.summary("runs/fish")["final"]["metrics"]["accuracy"])
    hemiola.write("new.csv", "\n".join(["length,lake,kind", *new[:9], "", "31,a,eel", *new[9:]]))
    done = run_predict(hemiola, "--input", "new.csv", run="runs/fish")
    assert done.stdout.splitlines()[:11] == [heading, *lines[:9], ""]
    assert done.stderr == ("not evaluated: 1 line of new.csv, with labels that are missing or "
                           "unknown to the model\n")
    hemiola.write("new.csv", "lake,length\nc,31\n")
    done = run_predict(hemiola, "--input", "new.csv", "--json", run="runs/fish")
    assert json.loads(done.stdout)["class"] == "bream"
    assert done.stderr == ("1 value is not in the training data and had no effect; "
                           "the first: lake=c\n")


def test_the_classes_of_images_are_predicted(hemiola):
    """Class 1 is bright on the left, class 0 on the right."""
    rng = random.Random(1)

    def images(name, count):
        labels = [rng.randrange(2) for _ in range(count)]
        pixels = b"".join(bytes(rng.randrange(100) + 100 * ((x < 2) == (label == 1))
                                for _ in range(4) for x in range(4)) for label in labels)
        hemiola.write(f"{name}-images-idx3", struct.pack(">4I", 0x803, count, 4, 4) + pixels)
        hemiola.write(f"{name}-labels-idx1", struct.pack(">2I", 0x801, count) + bytes(labels))
        return labels

    images("train", 2000)
    labels = images("test", 200)
    hemiola.write("job.toml", '[data]\nkind = "images"\ntrain = "train-images-idx3"\n'
                              'test = "test-images-idx3"\n[model]\nkind = "dense"\nhidden = "8"\n')
    hemiola.train("--quiet")
    done = run_predict(hemiola, "--input", "test-images-idx3")
    found = [line.split("\t") for line in done.stdout.splitlines()]
    accuracy = sum(int(c) == label for (c, _), label in zip(found, labels)) / len(labels)
    assert accuracy > 0.9 and all(0.5 <= float(share) <= 1 for _, share in found)
    metrics = hemiola.summary()["final"]["metrics"]
    assert accuracy == pytest.approx(metrics["accuracy"])
    assert done.stderr == (f"200 images of test-images-idx3:  accuracy {metrics['accuracy']:.5g}  "
                           f"log_loss {metrics['log_loss']:.5g}\n")


def test_a_network_is_not_resumed_on_data_with_other_classes(hemiola):
    def write_data(classes):
        lines = [f"{i % 7}.5,{i % 5}.5,{classes[i % 3]}\n" for i in range(60)]
        hemiola.write("job.csv", "x,y,label\n" + "".join(lines))

    write_data("bcd")
    assert hemiola.run("train", "job.csv", "train.epochs=1").returncode == 0
    write_data("abc")
    done, _ = hemiola.run_with_events("train", "job.csv", "train.epochs=2", "--resume")
    assert (done.returncode, hemiola.failure_codes()) == (1, {"incompatible"})


def test_a_file_of_known_facts_is_read_with_the_columns_of_the_training_data(hemiola):
    hemiola.write("facts.tsv", "".join(f"e{i}\te{(i + 1) % 5}\tnext\n" for i in range(5)))
    hemiola.write("job.toml", '[data]\nkind = "triples"\ntrain = "facts.tsv"\nhold_out = 0\n'
                              'columns = { head = 1, tail = 2, relation = 3 }\n'
                              '[model]\nkind = "kge"\ndim = 4\n[train]\nepochs = 1\n')
    hemiola.train()
    query = ["predict", "job", "--head", "e0", "--relation", "next", "--new"]
    with_file = hemiola.run(*query, "--facts", "facts.tsv")
    assert with_file.returncode == 0, with_file.stderr
    assert with_file.stdout == hemiola.run(*query).stdout
