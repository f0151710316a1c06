"""File transfer between the driver and the Ray actors, which need not share a disk.

Data files and the checkpoint to resume from are sent to each actor before its node starts. Results
are fetched into the run's folder on the driver while the job runs.

That includes record.json, so a job can be watched, and leaves its record if it is killed. The
report is made from the last record here, because it names the run's folder.
"""

import json
import os
import shutil
import sys
import tempfile
import threading
from pathlib import Path

import ray
from ray.exceptions import RayActorError

from . import _core
from ._core import Error
from ._ray_node import CHUNK, chunks_of, stamp
from ._saved import files_in, model_files

RECORD, REPORT = "record.json", "report.html"


def send(actor, path, name):
    if not ray.get(actor.link.remote(name, os.path.abspath(path), stamp(path))):
        for chunk in chunks_of(path):
            ray.get(actor.append.remote(name, chunk))
    return name


def send_checkpoint(actor, folder, name):
    files = model_files(folder)
    known = stamp(Path(folder, "manifest.json"))
    if not ray.get(actor.link_checkpoint.remote(name, os.path.abspath(folder), known)):
        for file in files:
            send(actor, Path(folder, file), f"{name}/{file}")


def send_inputs(actor, order):
    """Sends the node's input files. Returns the settings that name them in the actor's folder."""
    if order.resume and not order.later:
        send_checkpoint(actor, order.resume, "resume")
    return {key: ",".join(send(actor, path, f"{key}/{n}/{Path(path).name}")
                          for n, path in enumerate(paths))
            for key, paths in order.files().items()}


def answers(calls):
    """Yields (actor, answer) for each actor that is still alive."""
    for actor, call in calls.items():
        try:
            yield actor, ray.get(call)
        except RayActorError:
            continue


class RecordCopy:
    """Keeps the record of the job's latest leader in the run's folder, and at its end the report.

    A leader that was replaced may still write a record on its own disk. That one has an earlier
    generation, which is the version of the set of nodes. Generations are compared only among living
    actors, because they begin anew when the whole job is restarted.
    """

    def __init__(self, folder):
        self.folder = str(folder)
        self.source, self.generation = None, 0  # of the record that was taken last

    def take(self, text, actor, living_actors):
        facts = json.loads(text)["run"]
        if self.source in living_actors and facts["generation"] < self.generation:
            return
        self.source, self.generation = actor, facts["generation"]
        has_ended = facts["state"] != "running"
        try:
            _core.write_file_of_run(self.folder, RECORD, text)
            if has_ended:
                page = _core.report_page([(self.folder, self.folder)])
                _core.write_file_of_run(self.folder, REPORT, page.encode())
        except Error as error:  # a run never fails for the sake of its report
            if has_ended:
                print(f"hemiola: the run has no report: {error}", file=sys.stderr)


class Collector:
    """Fetches results. A model or a checkpoint appears completely or not at all. Thread-safe."""

    def __init__(self, order):
        self.out, self.keep = Path(order.out), int(order.setting("checkpoint.keep"))
        self.patterns = ["metrics.jsonl", "model/manifest.json", "summary.json", RECORD]
        if not order.setting("checkpoint.dir"):
            if (self.out / "checkpoints").is_symlink():
                raise Error(f"{self.out}/checkpoints is a symbolic link; if the checkpoints are "
                            "meant to be elsewhere, name that folder with checkpoint.dir")
            self.patterns.insert(1, "checkpoints/*/manifest.json")
        self.lock = threading.Lock()
        self.known = {}  # by actor: the stamps of what was fetched
        self.knows_nothing = False
        self.record = RecordCopy(self.out)

    def checkpoints(self):
        return sorted((self.out / "checkpoints").glob("ckpt-*"))

    def collect(self, actors):
        with self.lock:
            calls = {a: a.changed_files.remote(self.patterns, self.known.setdefault(a, {}))
                     for a in actors}
            changed = dict(answers(calls))
            for actor, texts in changed.items():
                for name, (now, text) in texts.items():
                    if name == RECORD:
                        self.record.take(text, actor, living_actors=changed)
                    else:
                        self.take(Path(name), text, actors)
                    self.known[actor][name] = now

    def take(self, name, text, actors):
        with tempfile.TemporaryDirectory(dir=self.out, prefix=".fetched") as drafts:
            draft = Path(drafts, "new")
            draft.mkdir()
            (draft / name.name).write_bytes(text)
            if name.name != "manifest.json":
                (draft / name).replace(self.out / name)
                return
            whole = self.fetch(name.parent, files_in(text), draft, actors)
            if name.parent.name == "model":
                self.knows_nothing = not whole
            if not whole:
                return
            place = self.out / name.parent
            place.parent.mkdir(exist_ok=True)
            if place.exists():
                place.rename(Path(drafts, "old"))
            draft.rename(place)
        for old in self.checkpoints()[:-self.keep] if name.parent.name != "model" else []:
            shutil.rmtree(old)

    @staticmethod
    def fetch(folder, files, into, actors):
        held = answers({actor: actor.hold.remote(str(folder), files) for actor in actors})
        holders = {name: actor for actor, names in held for name in names}
        if len(holders) < len(files):
            return False
        try:
            for name, actor in holders.items():
                with open(into / name, "wb") as file:
                    for at in range(0, files[name]["bytes"], CHUNK):
                        file.write(ray.get(actor.read.remote(name, at)))
                    file.flush()
                    os.fsync(file.fileno())
        except RayActorError:
            return False
        return True
