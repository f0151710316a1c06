"""The program of each node of hemiola.ray.run(). It reads a call, and writes the result beside it.

Both files are pickles that pass only between the driver and its own tasks.
"""

import os
import time
from pathlib import Path

from ray import cloudpickle

from .._runtime import exit as _exit

if __name__ == "__main__":
    call, start_time = Path(os.environ.pop("HEMIOLA_RAY_CALL")), time.monotonic()
    function, arguments = cloudpickle.loads(call.read_bytes())
    value = function(*arguments)
    run = _exit._open_run and _exit._open_run.end.__self__  # type: ignore[attr-defined]
    _exit.end_open_run()
    # A function may catch the exception by which its node leaves, and return a partial result.
    if run is None or run._result is not None:
        draft = call.with_name("draft")
        draft.write_bytes(cloudpickle.dumps((time.monotonic() - start_time,
                                             cloudpickle.dumps(value))))
        draft.replace(call.with_name("result"))
