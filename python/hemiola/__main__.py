"""The `hemiola` command. It runs the C++ program, and adds Parquet, `--on ray` and `-n gpu`.

Most commands need none of these, so modules are imported only by the commands that use them.
"""

import os
import sys

PROGRAM = os.path.join(os.path.dirname(__file__), "bin", "hemiola")
COMMANDS_THAT_READ_DATA = ("train", "sim", "join", "predict")
FLAGS = ("-h", "--help", "-v", "--verbose", "--share", "--yes")  # options without a value


def start_of_command(words):
    at, awaits_target = 1, words[0] == "join"
    while at < len(words) and words[at] != "--":
        word, following = words[at], "".join(words[at + 1:at + 2])
        if not word.startswith("-") and "=" not in word:
            if not awaits_target:
                break
            at, awaits_target = at + 1, False
            continue
        if word == "--resume":
            has_value = following == "auto" or os.path.isdir(following)
        else:
            is_bare_option = "=" not in word and (word.startswith("--") or len(word) == 2)
            has_value = is_bare_option and word not in FLAGS
        at += 2 if has_value else 1
    return at


def has_option(words, *options):
    return any(word.partition("=")[0] in options for word in words)


def on_ray(words, command):
    """Runs `hemiola WORDS` on Ray. `command` is the user program of `hemiola run`, or empty."""
    import signal

    from ._base.optional import import_optional
    from ._core import Error
    for option in "--listen", "--hosts", "--gpus-per-node", "--micro-batches-at-once":
        if has_option(words, option):
            raise Error(f"Ray chooses the machines and their GPUs; leave out {option}")
    ray = import_optional("ray", "--on ray")
    from .ray._launcher import RayLauncher
    try:
        ray.init(os.environ.get("RAY_ADDRESS", "auto"), logging_level="error", log_to_driver=False)
    except ConnectionError:
        raise Error("cannot connect to a Ray cluster; run `ray start --head`, or set "
                    "RAY_ADDRESS") from None
    with RayLauncher(words, command) as launcher:
        for number in (signal.SIGINT, signal.SIGTERM, signal.SIGHUP):
            if number == signal.SIGHUP and signal.getsignal(number) == signal.SIG_IGN:
                continue  # the command runs under nohup
            signal.signal(number, lambda received, _: launcher.send_signal(received))
        status = launcher.wait()
    return status if status >= 0 else 128 - status


def tasks_sharing_gpus():
    """How many tasks a scheduler has started on this machine, unless each has its own GPUs."""
    for name in ("LOCAL_WORLD_SIZE", "OMPI_COMM_WORLD_LOCAL_SIZE", "MPI_LOCALNRANKS"):
        if name in os.environ:
            return int(os.environ[name])
    if "SLURM_GPUS_PER_TASK" in os.environ or "gpu" in os.environ.get("SLURM_TRES_PER_TASK", ""):
        return 1
    tasks, machines = (int(os.environ.get(f"SLURM_STEP_NUM_{what}", 1))
                       for what in ("TASKS", "NODES"))
    return -(-tasks // machines)


def gpus_per_node(words):
    """The program reports a value that is not valid."""
    parts = [part for word in words for part in word.split("=", 1)]
    given = [value for name, value in zip(parts, parts[1:]) if name == "--gpus-per-node"]
    return max(1, int(given[-1])) if given and given[-1].isdecimal() else 1


def visible_gpus():
    """PyTorch knows all makers' devices, but only the script's environment need have it."""
    try:
        from torch import accelerator
        return accelerator.device_count() if accelerator.is_available() else 0
    except ImportError:
        import contextlib
        import ctypes
        count = ctypes.c_int(0)
        with contextlib.suppress(OSError):
            driver = ctypes.CDLL("libcuda.so.1")
            if driver.cuInit(0) == 0:
                driver.cuDeviceGetCount(ctypes.byref(count))
        return count.value


def gpu_count(words):
    if has_option(words, "--hosts", "--on"):
        raise ValueError("-n gpu counts the GPUs of this machine only; for several machines, give "
                         "the total number of their GPUs")
    if not (gpus := visible_gpus()):
        raise ValueError("-n gpu finds no GPU or other accelerator; give a number of nodes")
    return max(1, gpus // (tasks_sharing_gpus() * gpus_per_node(words)))


def with_gpu_count(words):
    return [word.removesuffix("gpu") + str(gpu_count(words))
            if word in ("-ngpu", "--nodes=gpu") or (word == "gpu" and before in ("-n", "--nodes"))
            else word for before, word in zip(["", *words], words)]


def main():
    arguments = sys.argv[1:]
    has_command = arguments[:1] in (["run"], ["join"])
    own_count = start_of_command(arguments) if has_command else len(arguments)
    command = arguments[own_count:]  # the user program and its arguments
    words = [part for word in arguments[:own_count]
             for part in (["--on", "ray"] if word == "--on=ray" else [word])]
    is_job = words[:1] == ["train"] or (words[:1] == ["run"] and command not in ([], ["--"]))
    may_name_parquet = any(".parquet" in word or ".pq" in word for word in words)
    try:
        if has_command:
            words = with_gpu_count(words)
        if may_name_parquet and words[0] in COMMANDS_THAT_READ_DATA:
            from ._estimators.parquet import with_csv_copies
            words = with_csv_copies(words)
        for at in range(len(words)):
            if words[at:at + 2] == ["--on", "ray"] and is_job:
                return on_ray(words[:at] + words[at + 2:],
                              command[1:] if command[:1] == ["--"] else command)
    except (ValueError, ImportError, OSError) as error:  # hemiola.Error is a ValueError
        return f"hemiola: {error}"
    return os.execv(PROGRAM, [PROGRAM, *words, *command])


if __name__ == "__main__":
    sys.exit(main())
