"""`hemiola report` and `hemiola compare`. Tests that need a browser are in report_page_test.py."""

import contextlib
import http.client
import json
import os
import re
import socket
import subprocess
import urllib.parse

import pytest
from conftest import free_port, wait_until
from reports import endless_run, served


def simulate(hemiola, out, *args):
    done = hemiola.run("sim", hemiola.job, "--nodes=2", "train.epochs=2", "--out", out, *args)
    assert done.returncode == 0, done.stderr
    return hemiola.folder / out


def runs_in_page(path):
    return json.loads(re.search(r'id="data">(.*?)</script>', path.read_text()).group(1))["runs"]


def request(url, path="/", method="GET", host=None):
    """The status and the body of the response."""
    connection = http.client.HTTPConnection(urllib.parse.urlsplit(url).netloc, timeout=60)
    with contextlib.closing(connection):
        connection.request(method, path, headers={"Host": host} if host else {})
        response = connection.getresponse()
        return response.status, response.read()


def test_a_run_that_was_killed_gets_a_report(hemiola):
    page = hemiola.folder / "out" / "report.html"

    def generate_report():
        done = hemiola.run("report", "out")
        assert done.returncode == 0, done.stderr
        run, = runs_in_page(page)
        assert run["diagnosis"]["findings"][0]["sentence"] in done.stdout
        assert "out/report.html" in done.stdout
        return run

    with endless_run(hemiola, "out", "--nodes=2"):
        wait_until(lambda: generate_report()["examples"] > 0)
        assert generate_report()["state"] == "running"
    page.unlink()
    wait_until(lambda: generate_report()["state"] == "killed")
    assert generate_report()["timeline"]["rows"]


def test_a_run_writes_a_small_report_automatically(hemiola):
    hemiola.train("--nodes=3")
    page = hemiola.run_folder() / "report.html"
    assert runs_in_page(page)[0]["state"] == "finished"
    assert page.stat().st_size < 250_000


@pytest.mark.parametrize("args", [["report", "old"], ["report", "old", "--serve"],
                                  ["compare", "old", "old"]])
def test_a_run_without_a_record_is_refused(hemiola, args):
    (simulate(hemiola, "old") / "record.json").unlink()
    assert "old/record.json" in hemiola.refused(*args)


def test_a_report_does_not_overwrite_a_file_of_the_user(hemiola):
    page = simulate(hemiola, "out") / "report.html"
    page.write_text("mine")
    for args in (["report", "out"], ["report", "out", "--out", page],
                 ["compare", "out", "out", "--out", page]):
        assert "report.html" in hemiola.refused(*args)
    assert hemiola.run("report", "out", "--out", "other.html").returncode == 0
    assert runs_in_page(hemiola.folder / "other.html")
    assert page.read_text() == "mine"


@pytest.mark.skipif(os.getuid() != 0, reason="needs root, to run as another user")
def test_a_report_does_not_overwrite_a_file_that_it_cannot_read(hemiola):
    simulate(hemiola, "out")
    page = hemiola.folder / "notes.html"
    page.write_text("theirs")
    page.chmod(0)
    # Without these capabilities, root is subject to a file's permissions.
    done = subprocess.run(["setpriv", "--bounding-set=-dac_override,-dac_read_search",
                           hemiola.program, "report", "out", "--out", page.name],
                          cwd=hemiola.folder, capture_output=True, text=True, check=False)
    assert done.returncode == 1 and page.name in done.stderr
    assert page.read_text() == "theirs"


def test_a_final_metric_that_is_not_a_number_stays_in_the_report(hemiola):
    folder = simulate(hemiola, "out")
    text = (folder / "record.json").read_text()
    (folder / "record.json").write_text(
        re.sub(r'"final_metrics":\{.*?\}', '"final_metrics":{"loss":null}', text))
    hemiola.succeed("report", "out")
    assert runs_in_page(folder / "report.html")[0]["final_metrics"] == [
        {"name": "loss", "value": None}]


def test_compare_prints_a_row_for_each_run_and_writes_one_page(hemiola):
    schemes = ["bsp", "async"]
    for scheme in schemes:
        simulate(hemiola, scheme, f"sync.scheme={scheme}")
    done = hemiola.run("compare", *schemes)
    assert [line.split()[0] for line in done.stdout.splitlines()[1:3]] == schemes
    assert [run["name"] for run in runs_in_page(hemiola.folder / "comparison.html")] == schemes
    hemiola.refused("compare", "bsp", status=2)


def test_the_server_serves_only_the_page_and_its_data(hemiola):
    folder = simulate(hemiola, "out")
    before = {path: path.stat().st_mtime_ns for path in folder.rglob("*")}
    with served(hemiola, "out") as url:
        assert request(url)[1].startswith(b"<!doctype html>")
        assert request(url, method="HEAD") == (200, b"")
        assert json.loads(request(url, "/data.json")[1])["runs"][0]["state"] == "finished"
        for path in ("/record.json", "/summary.json", "/../job.toml", "//etc/passwd", "/model/"):
            assert request(url, path)[0] == 404
        for method in ("POST", "PUT", "DELETE"):
            assert request(url, method=method)[0] == 405
    assert before == {path: path.stat().st_mtime_ns for path in folder.rglob("*")}


def test_the_server_accepts_only_local_requests_by_default(hemiola):
    port = free_port()
    with served(hemiola, "out", f"--port={port}") as url:
        assert url == f"http://127.0.0.1:{port}/"
        with pytest.raises(ConnectionRefusedError):
            socket.create_connection(("127.0.0.2", port))
        assert request(url, host="attacker.example")[0] == 403
        assert str(port) in hemiola.refused("report", "out", "--serve", f"--port={port}")
    with served(hemiola, "out", "--host=0.0.0.0") as url:
        assert request(url.replace("0.0.0.0", "127.0.0.2"), host="trainer.example")[0] == 200


def test_the_server_waits_for_a_record_and_answers_500_for_a_damaged_one(hemiola):
    with served(hemiola, "out") as url:
        assert json.loads(request(url, "/data.json")[1])["runs"] == []
        record = simulate(hemiola, "out") / "record.json"
        assert len(json.loads(request(url, "/data.json")[1])["runs"]) == 1
        record.write_text("{")
        assert request(url, "/data.json")[0] == 500
