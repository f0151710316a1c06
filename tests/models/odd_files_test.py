"""Predictions for valid but unusual files must match their input lines, or say what is wrong."""
import json
import random

import pytest


def write_table(hemiola, name, header, line, count=600):
    """`line` makes the fields of a line from its number and two random numbers."""
    rng = random.Random(1)
    rows = [header]
    rows += [line(n, round(rng.random(), 3), round(rng.random(), 3)) for n in range(count)]
    hemiola.write(name, "".join(",".join(map(str, row)) + "\n" for row in rows))


JSON_OBJECTS = {
    "table": lambda n: {"size": n % 7 + 0.5, "town": "abc"[n % 3], "label": n % 7 + n / 1000},
    "ratings": lambda n: {"user": f"u{n % 31}", "item": f"i{n % 23}", "rating": 1 + n % 5},
    "triples": lambda n: {"head": f"e{n % 31}", "relation": f"r{n % 2}", "tail": f"e{n % 23}"},
}


@pytest.mark.parametrize("kind", JSON_OBJECTS)
def test_json_lines_get_one_line_of_output_each(hemiola, kind):
    lines = [json.dumps(JSON_OBJECTS[kind](n)) + "\n" for n in range(600)]
    hemiola.write("train.jsonl", "".join(lines))
    hemiola.succeed("train", "train.jsonl", "train.epochs=1", "--out", "run")
    text = lines[0] + "\n" + lines[1] + lines[2]
    hemiola.write("plain.jsonl", text)
    hemiola.write("marked.jsonl", b"\xef\xbb\xbf" + text.encode())  # with a byte order mark
    output = hemiola.succeed("predict", "run", "--input", "plain.jsonl").stdout
    assert [bool(line) for line in output.splitlines()] == [True, False, True, True]
    assert hemiola.succeed("predict", "run", "--input", "marked.jsonl").stdout == output


def test_two_columns_of_the_same_name_stay_apart_in_every_file(hemiola):
    write_table(hemiola, "data.csv", ["x", "x", "label"], lambda n, a, b: (a, b, 10 * (a - b)))
    hemiola.succeed("train", "data.csv", "data.test=data.csv", "--out", "run")
    assert hemiola.summary("run")["final"]["metrics"]["rmse"] < 1  # a constant gives 4
    output = hemiola.succeed("predict", "run", "--input", "data.csv").stdout
    assert len(output.splitlines()) == 601


def test_a_column_with_the_name_of_a_part_of_a_date_is_refused(hemiola):
    write_table(hemiola, "data.csv", ["order", "order month", "label"],
                lambda n, a, b: (f"2020-{1 + n % 12:02}-{1 + n % 28:02}", a, "xyz"[n % 3]))
    assert "`order month`" in hemiola.refused("train", "data.csv")


def test_values_and_labels_that_the_model_cannot_read_are_reported(hemiola):
    write_table(hemiola, "data.csv", ["day", "x", "label"],
                lambda n, a, b: (f"{1 + n % 28}.{1 + n % 12}.2020", a, n % 2))
    hemiola.succeed("train", "data.csv", "train.epochs=1", "--out", "run")

    def notes_for(line):
        hemiola.write("new.csv", f"day,x,label\n{line}\n")
        return hemiola.succeed("predict", "run", "--input", "new.csv").stderr

    assert notes_for("NA,0.5,") == ""
    assert "2020-12-15" in notes_for("2020-12-15,0.5,1")
    assert "1.0" in notes_for("15.12.2020,0.5,1.0")


@pytest.mark.parametrize(("name", "line", "settings"), [
    ("data.svm", "{0} 1:{1}", ["model.kind=linear", "model.loss=softmax", "model.c=0.001"]),
    ("data.tsv", "e{1}\tr{0}\te{2}", ["model.kind=kge", "model.loss=self_adversarial",
                                      "model.margin=2"]),
], ids=["softmax", "kge"])
def test_the_job_file_of_a_run_has_settings_that_depend_on_others(hemiola, name, line, settings):
    hemiola.write(name, "".join(line.format(n % 3, 1 + n % 31, n % 23) + "\n" for n in range(600)))
    hemiola.succeed("train", name, *settings, "train.epochs=2", "--workers", "1", "--out", "first")
    hemiola.succeed("train", "first/job.toml", "--out", "second")
    assert hemiola.summary("second")["final"]["loss"] == hemiola.summary("first")["final"]["loss"]
