"""Helpers that the tests of `hemiola report` and of its web page share."""

import contextlib
import os
import re
import signal

from conftest import STALL_1MS, wait_until


@contextlib.contextmanager
def endless_run(hemiola, out, *arguments):
    """Starts a training run, yields it once record.json exists, and kills its processes on exit."""
    run = hemiola.start("train", hemiola.job, "--quiet", "--out", out, "train.epochs=1000000",
                        *STALL_1MS, *arguments, start_new_session=True)
    try:
        wait_until((hemiola.folder / out / "record.json").exists, while_running=[run])
        yield run
    finally:
        with contextlib.suppress(ProcessLookupError):
            os.killpg(run.pid, signal.SIGKILL)
        run.communicate()


@contextlib.contextmanager
def served(hemiola, run, *arguments):
    """Starts `hemiola report --serve` for the run, and yields the URL of its page."""
    server = hemiola.start("report", run, "--serve", *arguments)
    try:
        urls = (re.search(r"http://\S+", line) for line in server.stdout)
        url = next(filter(None, urls), None)
        assert url, server.stderr.read()
        yield url.group()
        assert server.poll() is None, server.stderr.read()
    finally:
        server.kill()
        server.communicate()
