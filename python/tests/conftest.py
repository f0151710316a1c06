"""Tests of the installed package."""

import os
import secrets
import subprocess
import sys
import time
from pathlib import Path

import numpy as np
import pandas as pd
import pytest

ROOT = Path(__file__).resolve().parents[2]
COMMAND = [sys.executable, "-m", "hemiola"]
os.environ["RAY_AUTH_TOKEN"] = secrets.token_hex()  # or Ray writes a token to the home folder
os.environ["HF_HUB_DISABLE_TELEMETRY"] = "1"  # TRL reports each trainer


@pytest.fixture(autouse=True)
def in_its_own_folder(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    monkeypatch.setenv("MPLBACKEND", "agg")


def command(*words):
    done = subprocess.run([*COMMAND, *words], capture_output=True, text=True, timeout=120)
    assert done.returncode == 0, done.stderr
    return done.stdout


def wait_until(condition, seconds=60):
    end = time.monotonic() + seconds
    while not (value := condition()):
        assert time.monotonic() < end, "timed out waiting for the condition"
        time.sleep(0.02)
    return value


def ratings(rows=60_000, seed=0):
    """Ratings in which users like the items whose number equals their own modulo 4."""
    random = np.random.default_rng(seed)
    user, item = random.integers(400, size=rows), random.integers(300, size=rows)
    stars = 2 + 2 * (user % 4 == item % 4) + random.integers(-1, 2, rows)
    return pd.DataFrame({"who": [f"u{u}" for u in user], "what": item, "stars": stars})


def clicks(rows=10_000, seed=0):
    """Clicks in which users choose only the items whose number equals their own modulo 4."""
    random = np.random.default_rng(seed)
    user = random.integers(400, size=rows)
    return pd.DataFrame({"who": user, "what": 4 * random.integers(75, size=rows) + user % 4})
