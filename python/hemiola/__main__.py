"""The command `hemiola`: the program itself, to which Python adds Parquet files and `--on ray`.

Most commands need neither, so modules are imported only by the commands that use them.
"""

import os
import sys

PROGRAM = os.path.join(os.path.dirname(__file__), "bin", "hemiola")
COMMANDS_THAT_READ_DATA = ("train", "tune", "sim", "calibrate", "join", "predict")


def on_ray(words):
    import signal
    import subprocess

    from ._core import Error
    from ._optional import needed
    from ._program import environment, tied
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
    may_name_parquet = any(".parquet" in word or ".pq" in word for word in words)
    try:
        if may_name_parquet and words[0] in COMMANDS_THAT_READ_DATA:
            from ._parquet import with_csv_copies
            words = with_csv_copies(words)
        for at in range(len(words)):
            if words[at:at + 2] == ["--on", "ray"]:
                return on_ray(words[:at] + words[at + 2:])
    except (ValueError, ImportError, OSError) as error:  # hemiola.Error is a ValueError
        return f"hemiola: {error}"
    return os.execv(PROGRAM, [PROGRAM, *words])


if __name__ == "__main__":
    sys.exit(main())
