"""The callback `on_event`, and the display of runs in notebooks."""

import html.parser
import json
import os
import pickle
import sys
import threading
import warnings
from pathlib import Path

import hemiola
import numpy as np
import pytest
import sklearn
from conftest import clicks, wait_until
from hemiola import _core
from hemiola._base import events as _events
from jobs import Job, events_in, write_script


def train(run, epochs=3):
    table = run.table("rows", rows=4)
    for epoch in run.epochs(epochs):
        for _ in run.blocks(8, size=1):
            table.push(np.array([0]), np.ones((1, 1), np.float32))
        run.log(score=epoch)
    return run


def kinds(events):
    return [event["event"] for event in events if event["event"] != "progress"]


def test_the_callback_gets_the_same_events_as_the_file_before_finish_returns():
    events = []
    run = train(hemiola.Run(quiet=True, on_event=events.append, _events_file="events.jsonl"))
    run.finish()
    written = [json.loads(line) for line in Path("events.jsonl").read_text().splitlines()]
    assert [e for e in events if e["event"] != "progress"] == [
        e for e in written if e["event"] != "progress"]
    assert {"run_started", "checkpoint_saved", "report_written"} <= set(kinds(events))
    assert kinds(events)[-1] == "run_finished"
    assert "hemiola-events" not in [thread.name for thread in threading.enumerate()]


def test_save_returns_when_the_events_so_far_are_delivered():
    events = []
    with hemiola.join(quiet=True, on_event=events.append) as run:
        train(run).save()
        assert kinds(events).count("epoch_finished") == 3


def test_a_blocked_callback_does_not_hold_up_training_and_misses_nothing():
    events, may_continue = [], threading.Event()

    def blocked(event):
        may_continue.wait()
        events.append(event)

    with hemiola.join(quiet=True, on_event=blocked) as run:
        train(run, epochs=50)
        assert not events
        may_continue.set()
    assert [e["epoch"] for e in events if e["event"] == "epoch_finished"] == [*range(1, 51)]


def test_the_queue_keeps_the_newest_progress_and_is_bounded():
    queue = _core.EventQueue(3)
    for text in ["progress 1", "progress 2", "epoch 1", "progress 3", "epoch 2", "progress 4"]:
        queue.push(text, text.startswith("progress"))
    assert list(iter(queue.pop, None)) == ["progress 2", "epoch 1", "progress 4"]
    assert (queue.accepted(), queue.dropped()) == (3, 1)


def test_missed_events_are_reported(monkeypatch):
    monkeypatch.setattr(_events, "CAPACITY", 2)
    may_continue = threading.Event()
    with pytest.warns(RuntimeWarning, match="missed"):
        with hemiola.join(quiet=True, on_event=lambda event: may_continue.wait()) as run:
            train(run, epochs=5)
            may_continue.set()


@pytest.mark.parametrize("mistake", [lambda run: 1 / 0, lambda run: sys.exit(1),
                                     lambda run: run.barrier(), lambda run: run.finish()])
def test_an_error_in_the_callback_gives_one_warning_and_the_job_continues(mistake):
    events = []
    with warnings.catch_warnings(record=True) as caught:
        warnings.simplefilter("always")
        run = hemiola.join(quiet=True, on_event=lambda event: (events.append(event), mistake(run)))
        train(run).save()
        assert run.finish().took_part
    assert [warning.category for warning in caught] == [RuntimeWarning]
    assert kinds(events)[-1] == "run_finished"


def test_a_callback_must_be_callable():
    with pytest.raises(hemiola.Error, match="on_event"):
        hemiola.join(on_event="events.jsonl")


@pytest.mark.parametrize("ending, code", [("", 0), ("raise KeyError", 1)])
@pytest.mark.parametrize("is_stuck", [False, True])
def test_an_exiting_script_delivers_its_events_unless_the_callback_is_stuck(is_stuck, ending, code):
    job = Job(write_script(f"""
        import json, threading
        import hemiola, hemiola._base.events

        def note(event):
            if {is_stuck}:
                threading.Event().wait()
            with open("noted", "a") as file:
                print(json.dumps(event), file=file)

        if {is_stuck}:
            hemiola._base.events.CALLBACK_TIMEOUT_SECONDS = 0.1
        run = hemiola.join(on_event=note)
        for epoch in run.epochs(3):
            run.log(score=epoch)
        {ending}
        """))
    assert job.wait() == code
    assert len(events_in("noted", "epoch_finished")) == (0 if is_stuck else 3)
    assert ("RuntimeWarning" in job.output) == is_stuck


@pytest.mark.parametrize("nodes", [1, 2])
def test_an_estimator_reports_its_events(nodes):
    events = []
    model = hemiola.Recommender(epochs=2, nodes=nodes, workers=1)
    model.fit(clicks(), on_event=events.append)
    assert [e["epoch"] for e in events if e["event"] == "epoch_finished"] == [1, 2]
    assert "run_finished" in kinds(events)


def test_the_sums_of_a_mean_are_not_reported_as_a_loss():
    events = []
    with hemiola.join(quiet=True, on_event=events.append) as run:
        assert run.mean(batch.mean() for batch in run.shard(np.ones(100), batch_size=10)) == 1
    assert {event["loss"] for event in events if event["event"] == "progress"} == {0}


def elements_shown(displayed):
    elements, parser = [], html.parser.HTMLParser()
    parser.handle_starttag = lambda tag, attributes: elements.append((tag, dict(attributes)))
    parser.feed(displayed._repr_html_())
    return elements


def page_shown(displayed):
    [frame] = [attributes for tag, attributes in elements_shown(displayed) if tag != "pre"]
    assert frame["sandbox"] == "allow-scripts"
    return frame["srcdoc"]


def test_a_run_is_displayed_in_a_notebook_before_during_and_after_training():
    run = hemiola.join(quiet=True, folder='a"><script>&amp;')
    assert elements_shown(run) == [("p", {})]
    train(run)
    record = Path('a"><script>&amp;', "record.json")
    wait_until(record.exists)
    assert json.loads(record.read_text())["run"]["state"] == "running"
    assert page_shown(run).startswith("<!doctype html>")
    result = run.finish()
    page = hemiola.report(result.folder).html
    assert page_shown(run) == page_shown(result) == page_shown(hemiola.report(run)) == page
    assert page_shown(hemiola.load(result.folder)) == page

    record.write_text('{"hemiola_record": "<script>')
    assert elements_shown(run) == [("p", {})]


def test_reports_are_found_by_name_compared_and_saved():
    results = [train(hemiola.join(name="job", quiet=True), epochs).finish() for epochs in (1, 2)]
    assert repr(hemiola.report("job")) == repr(hemiola.report(Path("runs/job/2")))
    comparison = hemiola.report(["job/1", results[1]])
    assert comparison.html not in [hemiola.report(result).html for result in results]
    comparison.save("pages/comparison.html")
    assert Path("pages/comparison.html").read_bytes() == page_shown(comparison).encode()
    for wrong in ("no_job", [], 7, hemiola.Recommender()):
        with pytest.raises(hemiola.Error):
            hemiola.report(wrong)


def test_a_fitted_estimator_displays_its_report_but_does_not_save_it():
    model = hemiola.Recommender(epochs=1, workers=1)
    assert model._repr_html_() is None
    assert page_shown(model.fit(clicks())) == hemiola.report(model).html
    with sklearn.config_context(display="text"):
        assert model._repr_html_() is None
    model.save("saved")
    model.save("saved")
    assert not {"record.json", "report.html"} & set(os.listdir("saved"))
    for copy in (hemiola.Recommender.load("saved"), pickle.loads(pickle.dumps(model))):
        assert copy._repr_html_() is None
