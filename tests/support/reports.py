"""What the tests of `hemiola report` and of its page have in common."""

import contextlib
import os
import re
import signal

from conftest import PACE, wait_until


@contextlib.contextmanager
def endless_run(hemiola, out, *words):
    """A real run that has begun its record. Whatever is left of it is killed at the end."""
    run = hemiola.start("train", hemiola.job, "--quiet", "--out", out, "train.epochs=1000000",
                        *PACE, *words, start_new_session=True)
    try:
        wait_until((hemiola.folder / out / "record.json").exists, of=[run])
        yield run
    finally:
        with contextlib.suppress(ProcessLookupError):
            os.killpg(run.pid, signal.SIGKILL)
        run.communicate()


@contextlib.contextmanager
def served(hemiola, run, *words):
    """The URL at which `hemiola report --serve` shows the run."""
    server = hemiola.start("report", run, "--serve", *words)
    try:
        urls = (re.search(r"http://\S+", line) for line in server.stdout)
        url = next(filter(None, urls), None)
        assert url, server.stderr.read()
        yield url.group()
        assert server.poll() is None, server.stderr.read()
    finally:
        server.kill()
        server.communicate()
