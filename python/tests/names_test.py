"""What the launcher says about a machine that has the same host name as its own."""

import json
import secrets
import subprocess
import sys
from pathlib import Path

from conftest import COMMAND, wait_until
from fleets import ENVIRONMENT, exit_codes
from jobs import TIMEOUT_S

PROGRAM = """
import os, time, hemiola, local
print(f"hello from {local.PLACE}\\n", end="")  # one write, which no other line can split
run = hemiola.join()
for epoch in run.epochs():
    time.sleep(0.02)
    if run.sum(os.path.exists("finish")):
        break
"""


def test_a_refused_machine_has_one_name_in_its_lines_the_verdict_and_the_summary():
    def start(place, *words):
        Path(place).mkdir()
        Path(place, "train.py").write_text(PROGRAM)
        Path(place, "local.py").write_text(f"PLACE = {place!r}")
        with open(f"{place}.log", "w") as log:
            return subprocess.Popen([*COMMAND, *words, sys.executable, "train.py"], cwd=place,
                                    stdout=log, stderr=log, env=variables)

    def wait_for(condition):
        wait_until(lambda: condition() or processes[0].poll() is not None, TIMEOUT_S)

    def read(name):
        return json.loads(Path("home/run", name).read_text())

    def lines():
        return Path("home.log").read_text().splitlines()

    variables = ENVIRONMENT | {"HEMIOLA_TOKEN": secrets.token_hex()}
    processes = [start("home", "run", "--listen=127.0.0.1:0", "--out=run", "--events=events")]
    try:
        wait_for(Path("home/run/record.json").exists)
        address = next(line for line in lines() if "hemiola join" in line).split()[3]
        processes.append(start("away", "join", address))
        wait_for(lambda: read("record.json")["run"]["refused"])
        Path("home/finish").touch()
        assert exit_codes(processes[0]) == [0]
    finally:
        for process in processes:
            process.terminate()
            process.wait()

    name = read("record.json")["processes"][0]["host"] + "-2"
    [refused] = read("summary.json")["refused"]
    assert refused["machine"] == name and f"on {name} " in refused["reason"]
    [report] = [event for event in map(json.loads, Path("home/events").read_text().splitlines())
                if event["event"] == "report_written"]
    assert report["cause"] == "refusal" and refused["reason"] in report["incidents"][0]
    assert {"hello from home", f"[{name}] hello from away"} <= set(lines())
    assert "hello from away" in Path("home/run/.hemiola-logs", name).read_text().splitlines()
