"""Tables from Python in jobs of several processes: schemes, a kill, a resume, and Ctrl-C."""

import itertools
import json
import signal
from pathlib import Path

import hemiola
import numpy as np
import pytest
from conftest import ROOT
from jobs import Job, write_script

# A program that counts every id once in each epoch. With the argument "kill", the first process of
# node 0 kills itself in the middle of an epoch.
COUNTING = """
    import os, signal, sys, hemiola, numpy as np
    ids = np.arange(-600, 600) * (2**53 + 1)
    doomed = "kill" in sys.argv and (os.environ["HEMIOLA_NODE"]
                                     == os.environ["HEMIOLA_RESTARTS"] == "0")
    run = hemiola.join(scheme="ssp(3)")
    counts = run.table("counts", dim=2, exactly_once=True)
    users = run.table("users", dim=4, init=hemiola.constant(1), optimizer=hemiola.Adagrad(lr=0.1))
    for epoch in run.epochs(int(sys.argv[1])):
        for block in run.blocks(len(ids), size=50):
            counts.push(ids[block], np.ones((50, 2)))
            users.push(ids[block], users.pull(ids[block]))
            run.add(50)
            run.step()
            if doomed and epoch >= 1:
                os.kill(os.getpid(), signal.SIGKILL)
        if doomed and epoch >= 4:  # the others have taken all blocks so far
            os.kill(os.getpid(), signal.SIGKILL)
        assert run.totals()[0] == len(ids)
"""


def test_every_push_counts_after_a_kill_and_a_resume_on_fewer_nodes():
    script, ids = write_script(COUNTING), np.arange(-600, 600) * (2**53 + 1)
    assert Job(script, 6, "kill", nodes=4).wait() == 0
    record = hemiola.load("train")
    assert record.summary["survived"]["nodes_lost"] == 1
    assert (record.table("counts").pull(ids) == 6).all()
    before = record.table("users").pull(ids)
    assert Job(script, 7, nodes=2, options=["--resume"]).wait() == 0
    record = hemiola.load("train")
    assert len(record.table("counts")) == len(ids) and (record.table("counts").pull(ids) == 7).all()
    # AdaGrad's first step is 0.1. A step below half of that shows that its state was restored.
    change = before - record.table("users").pull(ids)
    assert 0 < change.min() and change.max() < 0.05


def test_a_job_that_loses_rows_of_an_exact_table_restarts_from_its_checkpoint():
    # Without backups, one failure is enough to lose rows.
    script = write_script("""
        import os, signal, hemiola, numpy as np
        doomed = os.environ["HEMIOLA_NODE"] == "1" and os.environ["HEMIOLA_RESTARTS"] == "0"
        run = hemiola.join()
        counts = run.table("counts", rows=100, exactly_once=True)
        for epoch in run.epochs(3):
            for block in run.blocks(100, size=5):
                counts.push(np.arange(100)[block], np.ones((5, 1)))
            if epoch == 0:
                run.checkpoint()
            if doomed and epoch == 1:
                os.kill(os.getpid(), signal.SIGKILL)
    """)
    job = Job(script, nodes=2, options=["sync.copies=1"])
    assert job.wait() == 0
    assert job.events("node_killed")
    assert (hemiola.load("train").table("counts").pull(range(100)) == 3).all()


def test_every_consistency_model_and_placement_adds_all_pushes():
    models = ["bsp", "ssp(2)", "essp(2)", "async"]
    placements = ["static", "relocate", "replicate", "nups", "intent"]
    names = {f"t{n}": pair for n, pair in enumerate(itertools.product(models, placements))}
    settings = [f"sync.{key}.{name}={value}" for name, pair in names.items()
                for key, value in zip(("tables", "placements"), pair)]
    script = write_script(f"""
        import hemiola, numpy as np
        run = hemiola.join()
        tables = [run.table(name, optimizer=hemiola.SGD(lr=1)) for name in {list(names)}]
        sampler = run.sampler(run.table("dense", rows=100), np.arange(100) % 2)
        ids = np.arange(-20, 20)
        for block in run.blocks(12, 1):
            assert (sampler.draw(10) % 2 == 1).all()
            for table in tables:
                table.prefetch(ids)
                before = table.pull(ids)
                table.push(ids, -np.ones((40, 1)))
                assert (table.pull(ids) >= before + 1).all(), table
        for table in tables:
            assert (table.pull(ids) == 12).all(), table
            assert run.sum(len(run.owned_keys(table))) == 40, table
        for table, (model, placement) in zip(tables, {list(names.values())}):
            assert not table.pull(np.arange(100, 200)).any()
            subscribes = placement == "replicate" or (
                placement == "static" and model in ("essp(2)", "async"))
            assert run.count_rows(table) == 40 or subscribes, table
    """)
    assert Job(script, nodes=2, options=settings).wait() == 0


@pytest.mark.parametrize(("scheme", "total"), [("rotate", 8), ("allreduce", 4)])
def test_dense_pushes_are_summed_under_rotate_and_averaged_under_allreduce(scheme, total):
    script = write_script(f"""
        import hemiola, numpy as np
        run = hemiola.join(scheme="{scheme}")
        table = run.table("t", rows=10, partitions=2)
        for _ in range(4):
            table.push(range(10), np.ones((10, 1)))
            run.step()
        run.barrier()
        assert (table.pull(range(10)) == {total}).all()
    """)
    assert Job(script, nodes=2).wait() == 0
    assert (hemiola.load("train").table().pull(range(10)) == total).all()


def test_a_script_that_describes_its_examples_learns_under_merge_although_a_node_is_killed():
    script = write_script("""
        import os, signal, hemiola, numpy as np
        doomed = os.environ["HEMIOLA_NODE"] == "1" and os.environ["HEMIOLA_RESTARTS"] == "0"
        ids = np.arange(800) % 20
        run = hemiola.join(scheme="merge")
        table = run.table("t", rows=20, init=hemiola.constant(100))
        run.describe(examples=len(ids))
        for epoch in run.epochs(4):
            if doomed and epoch == 1:
                os.kill(os.getpid(), signal.SIGKILL)
            for batch in run.shard(ids, 20):
                table.push(batch, 0.6 * (batch[:, None] - table.pull(batch)))
                run.step()
    """)
    assert Job(script, nodes=3).wait() == 0
    learned = hemiola.load("train").table().pull(range(20)).ravel()
    assert learned == pytest.approx(range(20), abs=0.1)


def test_nodes_with_different_tables_raise_an_error():
    job = Job(write_script("""
        import hemiola
        run = hemiola.join()
        table = run.table("users", dim=4 + run.id)
        try:
            table.pull([1])
        except (hemiola.Error, hemiola.JobEnded) as error:
            open(f"error-{run.id}", "w").write(str(error))
            raise
    """), nodes=2)
    assert job.wait() == 1
    assert any("a different model" in path.read_text() for path in Path().glob("error-*"))


def test_each_node_starts_from_its_part_of_pretrained_vectors():
    ids, vectors = np.arange(-500, 500), np.random.default_rng(0).random((1000, 3), np.float32)
    hemiola.write_model("pretrained", {"t": (ids, vectors)})
    script = write_script("""
        import hemiola
        hemiola.join(resume="pretrained").table("t", dim=3, optimizer=hemiola.Adam(0.1))
    """)
    assert Job(script, nodes=2).wait() == 0
    assert (hemiola.load("train").table().pull(ids) == vectors).all()


def test_a_blocked_pull_lets_other_threads_run_and_is_ended_by_ctrl_c():
    job = Job(write_script("""
        import os, signal, threading, hemiola
        if os.environ["HEMIOLA_NODE"] == "1":  # it never joins
            signal.pause()
        run = hemiola.join()
        table = run.table("t")
        def report_wait():
            while not run._engine._worker.is_in_call():
                pass
            open("waiting", "w").close()
        threading.Thread(target=report_wait).start()
        table.pull([1])
    """), nodes=2)
    job.wait_until(Path("waiting").exists)
    job.signal(signal.SIGINT)
    assert job.wait() == 130


@pytest.mark.parametrize("nodes", [None, 4])
def test_the_example_learns(nodes):
    assert Job(ROOT / "examples/numpy/ratings.py", 4, nodes=nodes).wait() == 0
    last = json.loads(Path("runs/ratings/1/metrics.jsonl").read_text().splitlines()[-1])
    assert last["metrics"]["rmse"] < 0.3  # the standard deviation is 1 for ratings, 0.1 for noise


def test_a_replica_next_to_a_table_moves_by_the_mean_of_the_changes():
    script = write_script("""
        import hemiola, numpy as np
        run = hemiola.join()
        table, net = run.table("t"), np.ones(300, np.float32)
        for wrong in ([1.0], np.ones(4), net[::2], net * np.inf, net[:0]):
            try:
                run.replica("wrong", wrong)
                raise AssertionError(wrong)
            except hemiola.Error:
                pass
        run.replica("net", net)
        for _ in range(4):
            net += 1 + 2 * run.id
            table.push([7], [[1 + 2 * run.id]])
            run.step()
        run.barrier()
        assert (net == 1 + 4 * 2).all() and table.pull([7]) == 4 * 4
    """)
    assert Job(script, nodes=2).wait() == 0
    assert (hemiola.load("train").table("net").pull([0, 1]).ravel()[:300] == 9).all()


def test_a_declaration_that_is_rejected_at_the_first_call_fails_the_job():
    script = write_script("""
        import hemiola
        run = hemiola.join(scheme="diloco")
        run.table("t")
        run.barrier()
    """)
    job = Job(script, nodes=2)
    assert job.wait() == 1 and "without a replica" in job.output


def test_an_endless_loop_takes_in_a_replacement_and_resumes_with_its_state():
    script = write_script("""
        import os, signal, sys, hemiola
        from pathlib import Path
        is_replacement = os.environ["HEMIOLA_RESTARTS"] != "0"
        doomed = "kill" in sys.argv and os.environ["HEMIOLA_NODE"] == "1" and not is_replacement
        run = hemiola.join()
        counts = run.table("counts", rows=1)
        progress = run.state("progress", {"round": 0, "full_rounds": 0})
        first_round = None
        for _ in run.epochs():
            if progress["full_rounds"] == int(sys.argv[1]):
                break
            first_round = progress["round"] if first_round is None else first_round
            if doomed and progress["round"] == 3:
                os.kill(os.getpid(), signal.SIGKILL)
            if run.id == 0:
                counts.push([0], [[1]])
            run.step()
            progress["full_rounds"] += run.sum(1) >= run.workers
            progress["round"] += 1
        Path(f"rounds-{run.id}").write_text(f"{first_round} {progress['round']}")
    """)

    def first_and_end(node):
        return [int(word) for word in Path(f"rounds-{node}").read_text().split()]

    assert Job(script, 6, "kill", nodes=2).wait() == 0
    first, end = first_and_end(1)
    assert first >= 3 and first_and_end(0) == [0, end]
    assert Job(script, 10, nodes=1, options=["--resume"]).wait() == 0
    assert first_and_end(0) == [end, end + 4]
    assert hemiola.load("train").vectors()[1].item() == end + 4


def test_an_exact_table_stays_exact_if_the_job_is_stopped_after_a_node_has_left_in_a_block():
    script = write_script("""
        import os, signal, time, hemiola, numpy as np
        run = hemiola.join()
        table = run.table("counts", exactly_once=True)
        for block in run.blocks(30, 1):
            table.push([block.start], [[1]])
            run.step()
            if not os.path.exists("may-continue"):
                table.pull([block.start])  # so the push has arrived
                open(f"begun-{run.id}", "w").close()
                if run.id == 1:
                    while not all(os.path.exists(f"begun-{other}") for other in (0, 2)):
                        time.sleep(0.01)
                    os.kill(os.getpid(), signal.SIGTERM)
                while not os.path.exists("may-continue"):
                    run.step()
                    time.sleep(0.01)
    """)
    job = Job(script, nodes=3, options=["--out", "run", "sync.scheme=async"])
    job.wait_for("nodes_changed", nodes=2)
    job.signal(signal.SIGINT)
    job.wait_for("stop_requested")
    Path("may-continue").touch()
    assert job.wait() == 130
    assert Job(script, nodes=2, options=["--out", "run", "--resume", "run"]).wait() == 0
    assert hemiola.load("run").table("counts").pull(np.arange(30)).ravel().tolist() == [1] * 30
