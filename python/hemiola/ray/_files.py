"""File transfer between the Ray driver and the actors, which need not share a disk.

Inputs are sent before a node starts. Results are fetched while the job runs, so even a killed job
leaves its record. The report is generated on the driver, because it contains the run folder's path.
"""

import contextlib
import json
import os
import shutil
import sys
import tempfile
import threading
from pathlib import Path

import ray
from ray.exceptions import RayActorError

from .. import _core
from .._core import Error
from .._saved.checkpoint_store import checkpoints_to_keep
from .._saved.files import files_in, model_files
from ._node import CHUNK, chunks_of, file_version

RECORD, REPORT, SUMMARY = "record.json", "report.html", "summary.json"
MODEL_MANIFEST = "model/manifest.json"
# A resumed built-in model looks for the earlier saved model in model/, beside the folder
# checkpoints/ that it resumes from. So an actor gets both in a folder with the layout of a run.
EARLIER_RUN = "earlier"
RESUMED_CHECKPOINT = f"{EARLIER_RUN}/checkpoints/resume"
ANSWER_TIMEOUT_S = 20  # for the list of an actor's changed files; after that it may be frozen


def send(actor, path, name):
    """Makes a file available as `name` in the actor's folder, by a link or else by a copy."""
    if not ray.get(actor.link.remote(name, os.path.abspath(path), file_version(path))):
        for chunk in chunks_of(path):
            ray.get(actor.append.remote(name, chunk))
    return name


def send_copy(actor, path, name):
    """Like send(), but never links. Returns the version of the copy."""
    ray.get(actor.create.remote(name))
    for chunk in chunks_of(path):
        ray.get(actor.append.remote(name, chunk))
    return ray.get(actor.version_of.remote(name))


def send_checkpoint(actor, folder, name):
    files = model_files(folder)
    known = file_version(Path(folder, "manifest.json"))
    if not ray.get(actor.link_checkpoint.remote(name, os.path.abspath(folder), known)):
        for file in files:
            send(actor, Path(folder, file), f"{name}/{file}")


def readable_model_files(run):
    """The files of a run's saved model. A damaged one counts as none, as it does for a node."""
    try:
        return model_files(run / "model")
    except Error:
        return []


def send_earlier_model(actor, startup):
    """Sends the saved model of the run that has written the checkpoint, without its parameters.

    A resumed recommender, for example, reads from it which items each user has rated before.
    """
    checkpoints = Path(startup.resume).parent
    # With checkpoint.dir, the checkpoints lie outside their run's folder, which links to them.
    for run in checkpoints.parent, Path(startup.out):
        has_written = (run / "checkpoints").exists() and checkpoints.samefile(run / "checkpoints")
        if has_written and not (run / "model").is_symlink():
            for file in readable_model_files(run):
                if not file.endswith(".safetensors"):
                    send_copy(actor, run / "model" / file, f"{EARLIER_RUN}/model/{file}")
            return


def send_inputs(actor, startup, is_built_in):
    """Sends the node's input files. Returns the settings that name them in the actor's folder."""
    if startup.resume and startup.precedes_job:
        send_checkpoint(actor, startup.resume, RESUMED_CHECKPOINT)
        if is_built_in and startup.node == 0:  # the other nodes get it from node 0
            send_earlier_model(actor, startup)
    return {key: ",".join(send(actor, path, f"{key}/{n}/{Path(path).name}")
                          for n, path in enumerate(paths))
            for key, paths in startup.files().items()}


def results_of_live_actors(calls):
    for actor, call in calls.items():
        try:
            yield actor, ray.get(call)
        except RayActorError:
            continue


class RecordCopy:
    """Copies the latest leader's record to the run's folder, and writes the report at the end.

    A leader that was replaced may still write a record on its own disk. That record has an earlier
    generation, and is ignored. Generations are compared only among live actors, because they start
    again from the beginning when the whole job is restarted.
    """

    def __init__(self, folder):
        self.folder = str(folder)
        self.source, self.generation = None, 0  # of the record that was taken last

    def take(self, text, actor, live_actors):
        run_info = json.loads(text)["run"]
        if self.source in live_actors and run_info["generation"] < self.generation:
            return
        self.source, self.generation = actor, run_info["generation"]
        has_ended = run_info["state"] != "running"
        try:
            _core.write_file_of_run(self.folder, RECORD, text)
            if has_ended:
                page = _core.report_page([(self.folder, self.folder)])
                _core.write_file_of_run(self.folder, REPORT, page.encode())
        except Error as error:  # a problem with the report must not fail the run
            if has_ended:
                print(f"hemiola: the run has no report: {error}", file=sys.stderr)


class Collector:
    """Fetches results. A model or a checkpoint appears completely or not at all. Thread-safe."""

    def __init__(self, startup):
        self.out = Path(startup.out)
        self.patterns = ["metrics.jsonl", MODEL_MANIFEST, SUMMARY, RECORD]
        self.lacks_checkpoint_link = bool(startup.setting("checkpoint.dir"))
        if not startup.setting("checkpoint.dir"):
            if (self.out / "checkpoints").is_symlink():
                raise Error(f"{self.out}/checkpoints is a symbolic link; if the checkpoints are "
                            "meant to be elsewhere, name that folder with checkpoint.dir")
            self.patterns.insert(1, "checkpoints/*/manifest.json")
        self.lock = threading.Lock()
        self.known = {}  # by actor: the file_version() of each fetched file, by name
        self.unanswered = {}  # by actor: its call of changed_files() that has timed out
        self.is_model_incomplete = self.has_summary = False
        self.record = RecordCopy(self.out)

    def checkpoints(self):
        return sorted((self.out / "checkpoints").glob("ckpt-*"))

    def newest_checkpoint(self):
        with self.lock:
            return max(self.checkpoints(), default=None)

    def send_model_manifest(self, actor):
        """Tells a node that starts which model the run's folder has.

        If that is the model that the run has kept, such as that of its best epoch, the node then
        does not replace it with the last one. The lock file has the run's id, without which the
        node would take the model for that of another run.
        """
        with self.lock:
            if not readable_model_files(self.out):
                return
            send_copy(actor, self.out / "lock", "run/lock")
            version = send_copy(actor, self.out / MODEL_MANIFEST, f"run/{MODEL_MANIFEST}")
            self.known.setdefault(actor, {})[MODEL_MANIFEST] = version

    def link_checkpoints(self, actors):
        """Copies a node's link to checkpoint.dir into the driver's run folder, for a resume."""
        calls = {actor: actor.link_target.remote("run/checkpoints") for actor in actors}
        target = next((found for _, found in results_of_live_actors(calls) if found), None)
        if not target:
            return
        link = self.out / "checkpoints"
        if link.is_symlink() and link.readlink() != Path(target):
            link.unlink()
        with contextlib.suppress(FileExistsError):
            link.symlink_to(target)
        self.lacks_checkpoint_link = False

    def collect(self, actors):
        with self.lock:
            changed = self.changed_files(actors)
            if self.lacks_checkpoint_link:
                self.link_checkpoints(changed)
            has_silent_actor = any(actor in self.unanswered for actor in actors)
            for actor, texts in changed.items():
                for name, (new_stamp, text) in texts.items():
                    if name == RECORD:
                        self.record.take(text, actor, live_actors=changed)
                    elif not self.store(Path(name), text, list(changed)) and has_silent_actor:
                        continue  # that actor may have the missing files, so try again later
                    self.known[actor][name] = new_stamp

    def changed_files(self, actors):
        """Returns the changed files by actor. It waits only once for an actor that is frozen."""
        self.unanswered = {actor: call for actor, call in self.unanswered.items()
                           if not ray.wait([call], timeout=0)[0]}
        calls = {actor: actor.changed_files.remote(self.patterns, self.known.setdefault(actor, {}))
                 for actor in actors if actor not in self.unanswered}
        if not calls:
            return {}
        late = ray.wait(list(calls.values()), num_returns=len(calls), timeout=ANSWER_TIMEOUT_S)[1]
        self.unanswered |= {actor: call for actor, call in calls.items() if call in late}
        return dict(results_of_live_actors({actor: call for actor, call in calls.items()
                                            if call not in late}))

    def store(self, name, text, actors):
        """Also fetches the files that a manifest lists. Returns False if any is unavailable."""
        self.has_summary = self.has_summary or name.name == SUMMARY
        if not self.has_summary:  # one from before a resume would claim a result
            (self.out / SUMMARY).unlink(missing_ok=True)
        with tempfile.TemporaryDirectory(dir=self.out, prefix=".fetched") as drafts:
            draft = Path(drafts, "new")
            draft.mkdir()
            (draft / name.name).write_bytes(text)
            if name.name != "manifest.json":
                (draft / name).replace(self.out / name)
                return True
            is_complete = self.fetch(name.parent, files_in(text), draft, actors)
            if name.parent.name == "model":
                self.is_model_incomplete = not is_complete
            if not is_complete:
                return False
            target = self.out / name.parent
            target.parent.mkdir(exist_ok=True)
            if target.exists():
                target.rename(Path(drafts, "old"))
            draft.rename(target)
        if name.parent.name != "model":
            # Only the manifest has the settings that a user's program has given to join().
            for old in self.checkpoints()[:-checkpoints_to_keep(text)]:
                shutil.rmtree(old)
        return True

    @staticmethod
    def fetch(folder, files, into, actors):
        """Copies the files of a manifest from the actors. Returns False if any is unavailable."""
        held = results_of_live_actors({actor: actor.hold.remote(str(folder), files)
                                       for actor in actors})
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
