"""Run.track(). The tests of each adapter check the trackers that its framework starts."""

import pytest
import torch
import tracked
from jobs import Job, write_script

import hemiola.torch

SCRIPT = """
    import os, signal, sys
    import hemiola

    run = hemiola.join()
    for name in ("wandb", "mlflow", "tensorboard"):
        run.track(name)
    for epoch in run.epochs(int(sys.argv[1])):
        run.barrier()
        if epoch == 2 and os.environ["HEMIOLA_NODE"] == os.environ["HEMIOLA_RESTARTS"] == "0":
            os.kill(os.getpid(), signal.SIGKILL)
        run.barrier()
        run.log(score=epoch)
    """


def test_a_new_leader_and_a_resumed_job_continue_the_run_in_each_tracker():
    script = write_script(SCRIPT)
    assert Job(script, 4, nodes=2, options=["--min-nodes", 1], env=tracked.ENV).wait() == 0
    assert Job(script, 6, nodes=1, options=["--resume=auto"], env=tracked.ENV).wait() == 0
    scores = tracked.only_run("score")
    assert scores["mlflow"] == scores["tensorboard"] == [0, 1, 2, 3, 4, 5]
    assert scores["wandb"][-4:] == [2, 3, 4, 5]  # a kill loses W&B's buffer


def test_the_run_of_the_job_replaces_one_that_the_script_has_started():
    assert Job(write_script("""
        import mlflow, wandb
        from hemiola._runtime.trackers import continuing, open_runs

        def start():
            wandb.finish(), mlflow.end_run()
            wandb.init(project="mine"), mlflow.start_run()
            return open_runs()

        first = start()
        start()
        with continuing(first):
            mlflow.start_run()
        assert open_runs() == first and wandb.run.project == "mine"
        assert len({*first.values(), *start().values()}) == 4
        """), env=tracked.ENV).wait() == 0


def test_a_tracker_gets_the_plotted_values_and_does_not_change_the_random_numbers():
    def draw(is_tracked):
        model = torch.nn.Linear(1, 1)
        with hemiola.torch.join(model, torch.optim.SGD(model.parameters())) as run:
            if is_tracked:
                run.track("tensorboard", log_dir="curves")
            for _ in run.epochs(1):
                run.plot(number=(number := torch.rand(())))
        return number.item()

    number = draw(True)
    assert tracked.runs("number")["tensorboard"] == {"curves": [number]}
    assert draw(False) == number


def test_an_unknown_tracker_is_refused():
    with hemiola.join() as run, pytest.raises(hemiola.Error, match="wandb"):
        run.track("weights")
