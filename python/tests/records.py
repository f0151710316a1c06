"""Reads what a run has recorded in its folder (docs/reference/record.md)."""

import json
from pathlib import Path


def record_of(folder):
    return json.loads(Path(folder, "record.json").read_text())


def curves_of(folder):
    return {name for process in record_of(folder)["processes"] for name in process["metrics"]}


def seconds_spent(folder, activity):
    return sum(seconds or 0 for process in record_of(folder)["processes"]
               for worker in process["workers"] for seconds in worker.get(activity, ()))
