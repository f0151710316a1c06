"""A NumPy program in exact steps (numpy_program.py) under signals, exceptions and kills."""

import json
import os
import re
import signal
import subprocess
from pathlib import Path

import numpy_program
import pytest
from hemiola._runtime import exit as _exit
from jobs import Job, write_script

PROGRAM = numpy_program.__file__


@pytest.fixture
def solo():
    """The result of a single process without faults."""
    result = numpy_program.train(name="solo", quiet=True)
    _exit.end_open_run()
    return result


def results():
    return {int(path.stem[-1]): json.loads(path.read_text()) for path in Path().glob("result-*")}


def fault_counts():
    return json.loads(Path("runs/numpy_program/1/summary.json").read_text())["survived"]


def test_a_kill_sigterm_and_a_held_gil_do_not_change_the_result(solo):
    job = Job(PROGRAM, "0:3:kill", "1:6:term", "2:9:gil", nodes=3)
    assert job.wait() == 0 and "Traceback" not in job.output
    assert results()[2] == results().get(0, solo) == solo and 1 not in results()
    assert (fault_counts()["nodes_lost"], fault_counts()["nodes_left"]) == (1, 1)


def test_exceptions_end_only_their_own_nodes_and_the_causes_are_reported(solo):
    job = Job(PROGRAM, "0:2:raise", "1:4:memory", "2:6:exit", nodes=4)
    assert job.wait() == 0 and 3 in results()
    assert all(result == solo for result in results().values())
    assert job.output.count("Traceback") == 2
    notices = [line for line in job.output.splitlines() if line.startswith("hemiola:")]
    for cause in ("KeyError: 'planted'", "out of memory", "exit(1)"):
        assert any(cause in notice for notice in notices)


def test_an_exception_in_all_nodes_fails_the_job():
    job = Job(PROGRAM, "0:2:raise", "1:2:raise", nodes=2)
    assert job.wait() == 1 and not results() and job.events("run_failed")


def job_with(fault, nodes=3, epochs="run.epochs(1)"):
    """Runs `fault` at each place in a program. It sees the variables of at()."""
    return Job(write_script(f"""
        import os, resource, shutil, numpy as np, hemiola
        from pathlib import Path
        from signal import SIGKILL, SIGSEGV, raise_signal

        def at(*place):
            node, restarts = int(os.environ["HEMIOLA_NODE"]), int(os.environ["HEMIOLA_RESTARTS"])
            {fault}

        resource.setrlimit(resource.RLIMIT_CORE, (0, 0))
        w = np.zeros(4, np.float32)
        run = hemiola.join(quiet=True)
        exact = run._exact_steps([("w", 4, True)], save=lambda: [w], load=lambda view: None)
        for epoch in {epochs}:
            for step in exact.steps(8):
                at("step", step)
                for micro_batch in exact.micro_batches(4):
                    at("micro-batch", step, micro_batch)
                    exact.contribute([w], 1)
            for block in run.blocks(8, 1):
                at("block", block.start)
            at("epoch")
        at("end")
        run.once(lambda: at("once"))
    """), nodes=nodes)


@pytest.mark.parametrize("place, fault, name", [
    (("micro-batch", 4, 2), "raise_signal(SIGKILL)", "micro-batch 2 of step 5"),
    (("micro-batch", 4, 2), "raise KeyError", "micro-batch 2 of step 5"),
    (("block", 3), "raise_signal(SIGSEGV)", "block 3")])
def test_an_example_that_ends_every_process_fails_the_job_and_is_named(place, fault, name):
    job = job_with(f"if place == {place}: {fault}")
    assert job.wait() == 1 and name in job.events("run_failed")[0]["text"]


def test_repeated_preemptions_at_different_places_are_a_temporary_failure():
    job = job_with('if place == ("micro-batch", restarts, 0) or place == ("step", 7): '
                   'raise_signal(SIGKILL)', nodes=2)
    assert job.wait() == 75


def test_a_crash_costs_only_its_node_even_if_the_temporary_folder_is_gone():
    job = job_with('if (place, node) == (("step", 3), 1): '
                   'shutil.rmtree(Path(Path("runs/train/1/launcher").read_text()).parent); '
                   'raise_signal(SIGSEGV)')
    assert job.wait() == 0 and job.events("run_finished", nodes_lost=1)


@pytest.mark.parametrize("epochs, place, fault, code", [
    ("run.epochs(1)", "end", "raise KeyError", 1),
    ("range(2)", "end", "raise KeyError", 1),
    ("run.epochs(1)", "end", "raise_signal(SIGKILL)", 75),
    ("run.epochs(1)", "epoch", "raise KeyError", 0),
    ("run.epochs(1)", "once", "raise_signal(SIGKILL)", 0)])
def test_only_its_own_code_after_training_lets_a_node_fail_the_command(epochs, place, fault, code):
    job = job_with(f"if (*place, node, restarts) == ({place!r}, 0, 0): {fault}", epochs=epochs)
    assert job.wait() == code


def test_300_mb_of_registered_state_survive_a_join_and_a_resume():
    script = write_script("""
        import os, signal, sys, zlib, numpy as np, hemiola
        from pathlib import Path
        from jobs import wait_for_join_requests

        name = "{HEMIOLA_NODE}.{HEMIOLA_RESTARTS}".format(**os.environ)
        with hemiola.join() as run:
            state = run.state("large", {"values": np.zeros(0)})
            for epoch in run.epochs(int(sys.argv[1])):
                if epoch == 0 and name == "1.0":
                    os.kill(os.getpid(), signal.SIGKILL)
                if epoch == 0:
                    run.barrier()
                    state["values"] = np.arange(75_000_000, dtype=np.int32)
                    wait_for_join_requests(1)
                Path(f"crc-{epoch}-{name}").write_text(str(zlib.crc32(state["values"])))
    """)
    env = {"PYTHONPATH": str(Path(__file__).parent)}
    for epochs, option in (2, "--out=run"), (3, "--resume=run"):
        job = Job(script, epochs, nodes=2, options=["--verbose", option], env=env)
        assert job.wait() == 0 and job.events("run_finished", nodes_lost=1 if epochs == 2 else 0)
    found = {path.name: path.read_text() for path in Path().glob("crc-*")}
    assert {"crc-1-1.1", "crc-2-0.0", "crc-2-1.0"} <= set(found)
    assert set(found.values()) == {found["crc-0-0.0"]}


def test_a_job_is_reported_as_failed_although_each_node_expects_the_other_to_continue():
    script = write_script("""
        import hemiola as hm

        with hm.join() as run:
            for epoch in run.epochs(4):
                if epoch == 2:
                    raise KeyError("planted")
                run.log(loss=1)
    """)
    assert Job(script, nodes=2).wait() == 1
    page = Path("runs/train/1/report.html").read_text()
    assert re.search(r'"state": ?"failed"', page) and "planted" in page


@pytest.mark.parametrize("nodes", [None, 2])
def test_ctrl_c_stops_the_job_and_a_single_process_resumes_from_its_checkpoint(solo, nodes):
    job = Job(PROGRAM, "0:10:wait", nodes=nodes)
    job.wait_until(Path("waiting").exists)
    job.signal(signal.SIGINT)
    job.wait_for("stop_requested")
    Path("continue").touch()
    assert job.wait() == 130 and "Traceback" not in job.output and not results()
    assert Job(PROGRAM, env={"RESUME": "runs/numpy_program/1"}).wait() == 0
    assert results() == {0: solo}


def test_a_second_ctrl_c_ends_a_process_that_is_busy():
    job = Job(PROGRAM, "0:1:wait")
    job.wait_until(Path("waiting").exists)
    job.wait_until(lambda: job.process.poll() is not None or job.signal(signal.SIGINT))
    assert job.wait() == 130 and "Traceback" not in job.output


def test_ctrl_c_ends_the_wait_for_a_node_that_never_joins():
    job = Job(write_script("""
        import os, signal, hemiola
        if os.environ["HEMIOLA_NODE"] == "1":
            signal.pause()
        run = hemiola.join()
        open("joined", "w").close()
        run.sum(1)
    """), nodes=2)
    job.wait_until(Path("joined").exists)
    job.signal(signal.SIGINT)
    assert job.wait() == 130


def test_a_node_that_was_removed_while_frozen_ends_without_a_traceback():
    job = Job(write_script("""
        import os, signal, hemiola
        run = hemiola.join(quiet=True)
        try:
            for epoch in run.epochs():
                if (run.id, epoch, os.environ["HEMIOLA_RESTARTS"]) == (2, 1, "0"):
                    open("frozen", "w").write(str(os.getpid()))
                    os.kill(os.getpid(), signal.SIGSTOP)
                if run.sum(os.path.exists("ended")):
                    break
        except hemiola.JobEnded as ended:
            open("ended", "w").write(f"{ended.reason} {ended.code}")
            raise
    """), nodes=3)
    job.wait_for("nodes_changed", nodes=2)
    os.kill(int(Path("frozen").read_text()), signal.SIGCONT)
    assert job.wait() == 0 and "Traceback" not in job.output
    assert Path("ended").read_text() == "removed 75"


def test_a_hung_node_shows_its_stack_and_is_removed(solo):
    job = Job(PROGRAM, "0:5:hang", nodes=2, options=["cluster.hang_limit_s=3"])
    assert job.wait() == 0 and results()[1] == solo
    assert re.search(r'numpy_program.py", line \d+ in hang', job.output)
    summary = json.loads(Path("runs/numpy_program/1/summary.json").read_text())
    assert summary["survived"]["longest_pause"] > 2


def test_a_stop_does_not_wait_for_a_hung_node(solo):
    job = Job(PROGRAM, "1:5:hang", nodes=3)
    job.wait_until(Path("hanging").exists)
    job.signal(signal.SIGTERM)
    assert job.wait() == 130 and job.events("checkpoint_saved")
    assert Job(PROGRAM, env={"RESUME": "runs/numpy_program/1"}).wait() == 0
    assert results() == {0: solo}


@pytest.mark.parametrize("setting", ["cluster.min_nodes=3", "cluster.on_loss=end"])
def test_a_job_that_cannot_continue_without_a_node_saves_first(solo, setting):
    job = Job(PROGRAM, "0:10:kill", nodes=3, options=[setting])
    assert job.wait() == 75 and job.events("checkpoint_saved")
    assert Job(PROGRAM, env={"RESUME": "runs/numpy_program/1"}).wait() == 0
    assert results() == {0: solo}


@pytest.fixture
def small_disk():
    disk = Path("disk").absolute()
    disk.mkdir()
    if subprocess.run(["mount", "-t", "tmpfs", "-o", "size=4m", "tmpfs", disk]).returncode != 0:
        pytest.skip("needs the right to mount a tmpfs")
    yield disk
    subprocess.run(["umount", "--lazy", disk], check=True)


@pytest.mark.parametrize("ending, file", [
    ("run.finish()", "checkpoints/*/manifest.json"), ("run.save('disk/run/weights')", "weights")])
def test_the_trained_weights_wait_for_room_on_a_full_disk(small_disk, ending, file):
    job = Job(write_script(f"""
        import os, hemiola
        run = hemiola.join()
        run._exact_steps([], save=lambda: [bytes(500_000)], load=len)
        for epoch in run.epochs(1):
            run.once(lambda: os.system("cat /dev/zero > disk/fill"))
        {ending}"""), nodes=2, options=["--out", "disk/run"])
    job.wait_for("waiting_for_disk_space")
    (small_disk / "fill").unlink()
    assert job.wait() == 0 and list(small_disk.glob(f"run/{file}"))


def test_an_exit_with_0_in_a_step_costs_only_its_node(solo):
    assert Job(PROGRAM, "0:5:exit_0", nodes=2).wait() == 0 and results()[1] == solo


def test_a_hung_process_does_not_outlive_its_job():
    job = Job(write_script("""
        import os, time, hemiola
        run = hemiola.join()
        run.barrier()
        time.sleep(1e6) if run.id == 0 else os.kill(os.getpid(), 9)
    """), nodes=2, options=["cluster.on_loss=end", "cluster.hang_limit_s=2"])
    assert job.wait() == 75
