"""The faults that the programs of transformers_test.py and lightning_test.py inflict on themselves.

The leader of two nodes is killed twice, so the result depends on the state that the first
replacement has received. The survivor waits for each replacement at a chosen point.

Local steps cannot be compared with a run on one node, so those programs note() every micro-batch
and collective operation, from which the tests compute the logs. Their leader is killed once.
"""

import hashlib
import json
import os
import signal
import time
from pathlib import Path

import tracked
from jobs import Job, events_in, wait_for_join_requests

# These count local steps. The nodes sum the values that they log after steps 9, 12 and 15.
KILLED_AFTER, JOINED_AFTER = 11, 13


def kill_first_at(fault):
    """Kills the first process of the job that calls this with the given name of a fault."""
    try:
        os.symlink(str(os.getpid()), fault)
    except FileExistsError:
        return
    os.kill(os.getpid(), signal.SIGKILL)


def wait_until(condition):
    deadline = time.monotonic() + 200
    while not condition():
        assert time.monotonic() < deadline, "timed out waiting for the condition"
        time.sleep(0.05)


def job_events(kind):
    """The events of this kind so far. The current folder must have the files of only one job."""
    return events_in(next(Path().glob("job*.jsonl")), kind)


def note(name, value):
    """Appends a line to a file that all processes share."""
    with open(name, "a") as file:
        file.write(json.dumps(value) + "\n")


def notes(path):
    return [json.loads(line) for line in Path(path).read_text().split("\n")[:-1]]


def run_with_faults(program):
    """Returns the results of the two processes that reach the end."""
    assert Job(program, nodes=2, options=["--verbose"]).wait() == 0
    assert os.path.islink("first_kill") and os.path.islink("second_kill")
    results = notes("results")
    assert len(results) == 2
    return results


def interrupt_job():
    """Sends the launcher the signal of Ctrl-C, and waits until it has asked the nodes to stop.

    Only one node may call this, because a second signal would end the job without a checkpoint.
    """
    agent = Path(f"/proc/{os.getppid()}/stat").read_text()
    launcher = int(agent.rpartition(")")[2].split()[1])
    os.kill(launcher, signal.SIGINT)
    wait_until(lambda: job_events("stop_requested"))


def run_interrupted_and_resumed(program):
    assert Job(program, "interrupt", nodes=2, env=tracked.ENV).wait() == 130
    assert not Path("results").exists()
    resumed = Job(program, "resume", nodes=1, options=["--resume=auto"], env=tracked.ENV)
    assert resumed.wait() == 0
    assert resumed.events("run_started")[0]["resumed_from"]
    (result,) = notes("results")
    return result


def hash_of(tensors):
    return hashlib.sha256(b"".join(t.detach().numpy().tobytes() for t in tensors)).hexdigest()


def note_operations(run, steps_done):
    """Records each collective operation of the run, and after how many steps it is called."""
    def recording_wrapper(name, method):
        def call(*arguments):
            note("operations", [steps_done(), name])
            return method(*arguments)
        return call

    for name in ("sum", "_once", "barrier", "blocks"):
        setattr(run, name, recording_wrapper(name, getattr(run, name)))


def steps_with_operations():
    """Returns the steps followed by any collective operation, and those followed by averaging."""
    operations = notes("operations")
    return {step for step, _ in operations}, {step for step, name in operations if name != "sum"}


def inflict_faults_between_local_steps(run, steps_done):
    note("begun", steps_done)
    if steps_done == KILLED_AFTER and run.is_leader:
        # The other node must have the result of the last sum, or it would redo the sum alone.
        wait_until(lambda: notes("begun").count(KILLED_AFTER - 1) == 2)
        kill_first_at("kill")
    if steps_done == JOINED_AFTER:
        wait_for_join_requests(1)


def note_micro_batch(step, **values):
    """`step` counts from 1."""
    note("micro_batches", {"step": step, "process": os.getpid(), **values})


def counted_micro_batches(first_step, last_step):
    """The micro-batches of these steps, except those of the killed process after its last sum."""
    killed = int(os.readlink("kill")) if os.path.islink("kill") else None
    return [noted for noted in notes("micro_batches") if first_step <= noted["step"] <= last_step
            and not (noted["process"] == killed and noted["step"] > 9)]


def mean_loss(micro_batches):
    return (sum(noted["loss"] * noted["weight"] for noted in micro_batches)
            / sum(noted["weight"] for noted in micro_batches))


def run_local_steps(program, has_faults, scheme):
    """Returns the result, which must be the same on both nodes.

    With faults the program itself chooses the scheme, and otherwise the launcher does.
    """
    job = (Job(program, scheme, nodes=2, options=["--verbose"]) if has_faults
           else Job(program, nodes=2, options=[f"sync.scheme={scheme}"]))
    assert job.wait() == 0
    first, second = notes("results")
    assert first == second
    assert len({noted["process"] for noted in notes("micro_batches")}) == 2 + has_faults
    assert ("lower learning rate" in job.output) == (not has_faults)
    return first
