"""Training, prediction and retraining from a data file alone, without a job file."""

import json
import os
import random

from model_files import run_predict

BOOKS = [f"{n:09}X" for n in range(60)]


def write_ratings(hemiola, name="books.csv"):
    """Writes a CSV file like a shop's export, in which each reader likes every third book."""
    draw = random.Random(1)
    lines = ['"User-ID";"Title";"ISBN";"Book-Rating"']
    for reader in range(120):
        for book, isbn in enumerate(BOOKS):
            if draw.random() < 0.5:
                stars = 9 if (reader + book) % 3 == 0 else 2
                lines.append(f'"reader {reader}";"a; ""good"" one";"{isbn}";"{stars}"')
    lines.append('"reader 7";"no rating";"000000001X";""')
    return hemiola.write(name, "\r\n".join(lines) + "\r\n"), len(lines) - 2


def test_a_model_is_trained_from_a_data_file_and_queried_with_the_ids_in_that_file(hemiola):
    _, count = write_ratings(hemiola)
    message = hemiola.refused("train", "books.csv", "--quiet")
    assert message.startswith(f"{hemiola.folder}/books.csv:{count + 2}: expected "
                           "`User-ID;ISBN;Book-Rating`, found `")
    assert message.endswith("; data.skip_bad=true skips such lines")

    done = hemiola.run("train", "books.csv", "data.skip_bad=true", "train.epochs=40")
    assert done.returncode == 0, done.stderr
    lines = done.stdout.splitlines()
    assert lines[0] == "books.csv holds ratings: User-ID, ISBN, Book-Rating"
    assert "; skipped 1 line: " in done.stdout
    (result,) = [line for line in lines if line.startswith("result:")]
    assert result.endswith(" held-out ratings")
    assert lines[-2] == "job:     runs/books/1/job.toml  repeats this run"
    assert lines[-1] == "next:    hemiola predict runs/books/1 --user 'reader 0'"

    best = json.loads(run_predict(hemiola, "--user", "reader 4", "--top", "8", "--json",
                                  run="runs/books").stdout)["answers"]
    assert len(best) == 8  # of the ten or so that the reader would like and has not rated
    assert sum((4 + BOOKS.index(a["name"].removeprefix("item "))) % 3 == 0 for a in best) >= 7

    # The generated job file reproduces the result from any working directory.
    first = hemiola.summary("runs/books")
    assert 0 < first["final"]["metrics"]["rmse"] < 2.5
    (hemiola.folder / "elsewhere").mkdir()
    hemiola.folder /= "elsewhere"
    again = hemiola.run("train", "../runs/books/1/job.toml", "--quiet")
    assert again.returncode == 0, again.stderr
    assert hemiola.summary("runs/books")["final"] == first["final"]


def test_a_model_trained_on_two_nodes_is_queried_with_the_ids_in_the_file(hemiola):
    write_ratings(hemiola)
    done = hemiola.run("train", "books.csv", "data.skip_bad=true", "--nodes", "2",
                       "sync.scheme=bsp")
    assert done.returncode == 0, done.stderr
    assert "job:     runs/books/1/job.toml" in done.stdout
    near = run_predict(hemiola, "--near", BOOKS[5], "--top", "3", run="runs/books")
    assert near.returncode == 0 and near.stdout.count("  item ") == 3


def test_a_csv_table_is_trained_on_without_any_settings(hemiola):
    draw = random.Random(1)
    lines = ["id,rooms,town,sold"]
    for house in range(3000):
        rooms, town = draw.randrange(1, 20), draw.choice(["Bath", "York", ""])
        sold = draw.random() < (0.9 if rooms > 9 and town != "York" else 0.1)
        lines.append(f"{house},{rooms},{town},{'yes' if sold else 'no'}")
    hemiola.write("houses.csv", "\n".join(lines))
    done = hemiola.run("train", "houses.csv")
    assert done.returncode == 0, done.stderr
    assert done.stdout.startswith(
        "houses.csv holds a table; predicting sold from the other 3 columns without id; "
        "set data.columns.label to predict another column\n")
    assert "; the label is sold, yes against no; without id\n" in done.stdout
    assert hemiola.summary("runs/houses")["final"]["metrics"]["auc"] > 0.85


def test_json_lines_and_german_csv_files_are_read_without_conversion(hemiola):
    draw = random.Random(1)
    rows = [(f"ann{u}", f"B{i}", draw.randrange(1, 6)) for u in range(60) for i in range(40)
            if draw.random() < 0.5]
    (hemiola.folder / "parts").mkdir()
    hemiola.write("parts/README.md", "These are ratings, of a shop.\n")
    hemiola.write("parts/1.jsonl", "".join(
        json.dumps({"who": u, "asin": i, "overall": r, "text": 'a, "b";\n'}) + "\n"
        for u, i, r in rows))
    done = hemiola.run("train", "parts", "data.columns.user=who")
    assert done.returncode == 0, done.stderr
    assert done.stdout.startswith("parts holds ratings: who, asin, overall\n"
                                  "ignoring parts/README.md\n")
    assert "; 60 users, 40 items\n" in done.stdout
    hemiola.write("one.json", json.dumps([{"user": "ann"}]))
    assert "does not have one object per line" in hemiola.refused("train", "one.json")
    with (hemiola.folder / "parts/1.jsonl").open("a") as file:
        file.write('{"who": "ann", "asin"}\n')
    message = hemiola.refused("train", "parts", "data.columns.user=who", "--quiet")
    assert f"parts/1.jsonl:{len(rows) + 1}: expected `who,asin,overall`, found " in message

    # These files have unknown column names, and the first one has decimal commas.
    hemiola.write("preise.csv", "a;b\n" + "".join(f"{x / 4};{x / 2 + 1}\n".replace(".", ",")
                                                  for x in range(400)))
    done = hemiola.run("train", "preise.csv")
    assert done.returncode == 0, done.stderr
    assert "predicting b from the other column" in done.stdout
    assert hemiola.summary("runs/preise")["final"]["metrics"]["rmse"] < 20
    hemiola.write("kauf.csv", "kunde;artikel\n" + "".join(f"{u};{i}\n" for u, i, _ in rows))
    done = hemiola.run("train", "kauf.csv")
    assert done.stdout.startswith("kauf.csv holds clicks: kunde, artikel\n")
    assert "; 60 users, 40 items" in done.stdout


def test_a_pipe_is_refused_because_data_are_read_more_than_once(hemiola):
    os.mkfifo(hemiola.folder / "pipe")
    assert "pipe is a pipe, but data are read more than once" in hemiola.refused("train", "pipe")


def test_an_unrecognised_or_missing_file_is_reported_in_one_sentence(hemiola):
    hemiola.write("sizes", "3430\n6906\n353160\n")
    assert hemiola.refused("train", "sizes").startswith(
        "sizes does not look like ratings, triples, ")
    assert "No such file" in hemiola.refused("train", "none.csv")


def test_parquet_and_utf16_files_are_rejected_with_advice_on_converting_them(hemiola):
    hemiola.write("r.parquet", b"PAR1\x15\x04\x15\x00" + bytes(40) + b"PAR1")
    assert "pyarrow" in hemiola.refused("train", "r.parquet")
    assert "pyarrow" in hemiola.refused("train", "job.toml", "data.kind=ratings",
                                        "data.train=r.parquet", "--quiet")
    for encoding in ("utf-16-le", "utf-16-be"):
        hemiola.write("r.csv", "\ufeffuser,item,rating\na,b,3\n".encode(encoding))
        assert "convert it to UTF-8" in hemiola.refused("train", "r.csv")
    hemiola.write("genes.tsv", "".join(f"PAR{a}\tbinds\tPAR{a + 1}\n" for a in range(1, 40)))
    assert hemiola.run("train", "genes.tsv", "train.epochs=1").returncode == 0


def test_test_data_that_choose_the_epoch_are_not_called_held_out(hemiola):
    facts = [f"n{a}\tplus{d}\tn{a + d}\n" for a in range(60) for d in range(1, 6)]
    hemiola.write("train.txt", "".join(f for n, f in enumerate(facts) if n % 7 > 1))
    hemiola.write("valid.txt", "".join(facts[1::7]))
    hemiola.write("test.txt", "".join(facts[::7]))

    def evaluated_on(*more):
        done = hemiola.run("train", "train.txt", "data.test=test.txt", "model.dim=4", *more)
        assert done.returncode == 0, done.stderr
        return next(line for line in done.stdout.splitlines() if line.startswith("result:"))

    result = evaluated_on()
    assert "held-out" not in result and "optimistic" in result
    assert "optimistic" in hemiola.summary("runs/train")["evaluated_on"]
    for setting in ("train.epochs=2", "data.valid=valid.txt"):
        assert "held-out" in evaluated_on(setting)


def test_the_listed_default_dimension_is_the_one_used_for_a_data_file(hemiola):
    hemiola.write("r.csv", "".join(f"u{n % 20},i{n % 21},{1 + n % 5}\n" for n in range(400)))
    assert hemiola.run("train", "r.csv", "train.epochs=1").returncode == 0
    manifest = json.loads((hemiola.run_folder("runs/r") / "model/manifest.json").read_text())
    (line,) = [line for line in hemiola.run("options", "mf").stdout.splitlines()
               if line.startswith("  dim ")]
    assert line.split()[-1] == manifest["settings"]["model.dim"]


def test_an_old_name_of_a_setting_is_refused_with_the_new_one(hemiola):
    assert "model.dim" in hemiola.refused("train", "job.toml", "model.factors=3")


def test_a_folder_with_subfolders_or_a_test_file_is_not_silently_trained_on(hemiola):
    for year in (1, 2):
        (hemiola.folder / f"parts/year={year}").mkdir(parents=True)
    for part, name in enumerate(["year=1/a.csv", "year=2/a.csv", "test.csv", "train.csv"]):
        lines = [f"u{part}_{user},i{item},{1 + (user + item) % 5}\n"
                 for user in range(10) for item in range(10)]
        hemiola.write(f"parts/{name}", "user,item,rating\n" + "".join(lines))
    done = hemiola.run("train", "parts", "train.epochs=1")
    assert "ignoring parts/year=1/, parts/year=2/\n" in done.stdout
    done = hemiola.run("train", "parts/year=1/a.csv", "parts/year=2/a.csv", "train.epochs=1")
    assert "; 20 users, 10 items" in done.stdout
    assert "also one of the training files" in hemiola.refused(
        "train", "parts", "data.test=./parts/test.csv")


def test_test_files_may_include_all_training_files_but_not_only_some(hemiola):
    lines = [f"u{user},i{item},{1 + (user + item) % 5}\n"
             for user in range(10) for item in range(10)]
    for name in "abc":
        hemiola.write(f"{name}.csv", "user,item,rating\n" + "".join(lines))
    training = ["train", "a.csv", "b.csv", "train.epochs=1"]
    hemiola.succeed(*training, "data.test=b.csv,a.csv")
    assert "b.csv" in hemiola.refused(*training, "data.test=b.csv,c.csv")
