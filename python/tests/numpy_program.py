"""Linear regression in exact steps, for the tests of Run: `numpy_program.py [NODE:STEP:FAULT]...`.

The first process of NODE injects FAULT in the first micro-batch that it gets at or after STEP.
Every process that reaches the end writes its results to result-NODE.json.
"""

import ctypes
import json
import multiprocessing
import os
import signal
import sys
import threading
import time
from pathlib import Path

import hemiola
import numpy as np
from hemiola import _core

EPOCHS, STEPS, MICRO_BATCHES, EXAMPLES, FEATURES = 3, 8, 6, 4, 5


def wait_for_file(name):
    while not os.path.exists(name):
        time.sleep(0.01)


def hold_gil():
    ctypes.PyDLL(None).sleep(4)  # unlike CDLL, PyDLL does not release the GIL


def hang():
    Path("hanging").touch()
    ctypes.PyDLL(None).sleep(10**6)


def stop_with_helper():
    """Signals reach a node's whole process group, and a forked helper must survive SIGTERM."""
    context = multiprocessing.get_context("fork")
    ours, theirs = context.Pipe()
    helper = context.Process(target=lambda: theirs.send(theirs.recv()))
    helper.start()
    os.system(f"kill -TERM {helper.pid} {os.getpid()}")
    ours.send("alive")
    helper.join()
    assert helper.exitcode == 0


def wait_for_test():
    Path("waiting").write_text(str(os.getpid()))
    wait_for_file("continue")


def throw(error):
    raise error


FAULTS = {"kill": lambda: os.kill(os.getpid(), signal.SIGKILL), "term": stop_with_helper,
          "gil": hold_gil, "wait": wait_for_test, "raise": lambda: throw(KeyError("planted")),
          "memory": lambda: bytearray(1 << 60), "exit": lambda: sys.exit(1),
          "hang": hang, "exit_0": lambda: sys.exit(0)}


def train(faults=(), **options):
    node = os.environ.get("HEMIOLA_NODE", "0")
    is_first = os.environ.get("HEMIOLA_RESTARTS", "0") == "0"
    planned = [fault.split(":")[1:] for fault in faults if is_first and fault.split(":")[0] == node]
    random = np.random.default_rng(0)
    x = random.normal(size=(STEPS * MICRO_BATCHES * EXAMPLES, FEATURES)).astype(np.float32)
    y = (x * np.arange(FEATURES, dtype=np.float32)).sum(axis=1)
    weights = np.zeros(FEATURES, np.float32)

    def errors(x, y):
        return (x * weights).sum(axis=1) - y

    events = os.environ.get("TEST_EVENTS_FILE")
    run = hemiola.Run(**options, _events_file=events) if events else hemiola.join(**options)
    exact = run._exact_steps([("weights", FEATURES, True)], save=lambda: [weights],
                             load=lambda view: np.copyto(weights, np.frombuffer(view, np.float32)))
    scores = run.state("scores", {})
    for epoch in run.epochs(EPOCHS):
        for step in exact.steps(STEPS):
            for micro_batch in exact.micro_batches(MICRO_BATCHES):
                if planned and epoch * STEPS + step >= int(planned[0][0]):
                    FAULTS[planned.pop(0)[1]]()
                time.sleep(0.01)  # simulates work, or one node might take all micro-batches
                first = (step * MICRO_BATCHES + micro_batch) * EXAMPLES
                batch = slice(first, first + EXAMPLES)
                error = errors(x[batch], y[batch])
                exact.contribute([(x[batch] * error[:, None]).mean(axis=0)], EXAMPLES,
                                 values=[np.mean(error**2)])
            weights -= np.float32(0.1) * exact.result(0)
        scores[f"epoch {epoch}"] = run.mean(
            {"square": np.mean(errors(*batch)**2), "absolute": np.mean(abs(errors(*batch)))}
            for batch in run.shard((x, y), batch_size=50))
        run.log(**scores[f"epoch {epoch}"])
    return {"hash": _core.hash_bytes(weights), "scores": scores}


if __name__ == "__main__":
    # An idle background thread stands in for those of a PyTorch program.
    threading.Thread(target=threading.Event().wait, daemon=True).start()
    resume = os.environ.get("RESUME")
    result = train(sys.argv[1:], resume=resume)
    Path(f"result-{os.environ.get('HEMIOLA_NODE', 0)}.json").write_text(json.dumps(result))
