"""The command `hemiola`: the program itself, but for `--on ray`."""

import os
import signal
import subprocess
import sys

from ._core import Error
from ._program import PROGRAM, environment, needed, tied


def on_ray(words):
    ray = needed("ray", "--on ray")
    from ._ray import Broker
    try:
        ray.init(os.environ.get("RAY_ADDRESS", "auto"), logging_level="error", log_to_driver=False)
    except ConnectionError:
        raise Error("no Ray cluster answers; run `ray start --head`, or set RAY_ADDRESS") from None
    with Broker() as broker:
        launcher = subprocess.Popen(tied([PROGRAM, *words, *broker.words]), env=environment(),
                                    start_new_session=True)
        for number in (signal.SIGINT, signal.SIGTERM, signal.SIGHUP):
            signal.signal(number, lambda heard, _: launcher.send_signal(heard))
        status = launcher.wait()
    return status if status >= 0 else 128 - status


def main():
    words = [part for word in sys.argv[1:]
             for part in (["--on", "ray"] if word == "--on=ray" else [word])]
    for at in range(len(words)):
        if words[at:at + 2] == ["--on", "ray"]:
            try:
                return on_ray(words[:at] + words[at + 2:])
            except (Error, ImportError) as error:
                return f"hemiola: {error}"
    return os.execv(PROGRAM, [PROGRAM, *sys.argv[1:]])


if __name__ == "__main__":
    sys.exit(main())
