"""Reads what a run has recorded in its folder (docs/reference/record.md)."""

import json
from pathlib import Path


def record_of(folder):
    return json.loads(Path(folder, "record.json").read_text())


def epochs_of(folder):
    """The lines of metrics.jsonl without their times. They must agree with summary.json."""
    epochs = [*map(json.loads, Path(folder, "metrics.jsonl").read_text().splitlines())]
    summary = json.loads(Path(folder, "summary.json").read_text())
    assert summary["epochs"] == epochs
    assert summary["samples"] == sum(epoch["samples"] for epoch in epochs)
    return [{name: epoch[name] for name in ("samples", "loss", "metrics")} for epoch in epochs]


def curves_of(folder):
    return {name for process in record_of(folder)["processes"] for name in process["metrics"]}


def seconds_spent(folder, activity):
    return sum(seconds or 0 for process in record_of(folder)["processes"]
               for worker in process["workers"] for seconds in worker.get(activity, ()))
