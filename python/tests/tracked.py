"""Reads what W&B (offline), MLflow and TensorBoard have written below the current folder."""

import struct
from collections import defaultdict
from pathlib import Path

ENV = {"WANDB_MODE": "offline", "WANDB_CONSOLE": "off", "WANDB_ERROR_REPORTING": "false",
       "WANDB_CACHE_DIR": "wandb", "MLFLOW_TRACKING_URI": "mlruns",
       "MLFLOW_ALLOW_FILE_STORE": "true", "MLFLOW_DISABLE_TELEMETRY": "true"}


def _wandb_records(path):
    """The file has the format of LevelDB's log, after seven bytes. A kill may have cut it off."""
    from wandb.proto.wandb_internal_pb2 import Record

    block, header, final_fragments = 32768, 7, (1, 4)
    data, at, record = path.read_bytes(), header, b""
    while at + header <= len(data):
        size, kind = struct.unpack_from("<4xHB", data, at)
        at += header + size
        record += data[at - size:at]
        if kind in final_fragments and at <= len(data):
            yield Record.FromString(record)
            record = b""
        if -at % block < header:
            at += -at % block


def runs(name):
    """For each tracker and each of its runs, the values of a metric, which may have a prefix."""
    from tensorboard.backend.event_processing.event_accumulator import EventAccumulator

    found = {tracker: defaultdict(list) for tracker in ("wandb", "mlflow", "tensorboard")}
    names = (name, f"train/{name}")
    for path in sorted(Path().glob("wandb/offline-run-*/*.wandb")):
        found["wandb"][path.stem] += [
            float(item.value_json) for record in _wandb_records(path)
            for item in record.history.item if (item.key or item.nested_key[0]) in names]
    for folder in Path().glob("mlruns/*/*/metrics"):
        lines = (folder / name).read_text().splitlines() if (folder / name).exists() else []
        found["mlflow"][folder.parent.name] = [float(line.split()[1]) for line in sorted(lines)]
    for folder in {path.parent for path in Path().rglob("events.out.tfevents.*")}:
        events = EventAccumulator(str(folder)).Reload()
        points = [point for tag in events.Tags()["scalars"] if tag in names
                  for point in events.Scalars(tag)]
        found["tensorboard"][str(folder)] = [
            point.value for point in sorted(points, key=lambda point: point.step)]
    return found


def only_run(name):
    """For each tracker, the values of a metric in its one run."""
    found = runs(name)
    assert all(len(by_id) == 1 for by_id in found.values()), found
    return {tracker: values for tracker, by_id in found.items() for values in by_id.values()}
