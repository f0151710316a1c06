"""The program of each node of hemiola.ray.run(): `python -m hemiola.ray._function CALL RESULT`.

Both files are pickles that pass only between the driver and its own actors.
"""

import sys
from pathlib import Path

from ray import cloudpickle

from .._runtime import exit as _exit

if __name__ == "__main__":
    call, result = map(Path, sys.argv[1:])
    del sys.argv[1:]
    function, arguments = cloudpickle.loads(call.read_bytes())
    value = function(*arguments)
    _exit.end_open_run()
    result.write_bytes(cloudpickle.dumps(value))
