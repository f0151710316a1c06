"""Jobs that the supervisor starts over ssh, on hosts that each have a folder runs/ of their own."""

import json
import os
import signal
import subprocess

import pytest
from conftest import EVENTS, kill_and_wait, wait_until

JOB = """
[data]
kind = "ratings"
train = "r.txt"
hold_out = 0.1

[model]
kind = "mf"
dim = 4
"""

# Like ssh, but in place of runs/, each host sees the folder disk-HOST.
SSH = """#!/bin/sh
while [ "${1#-}" != "$1" ]; do shift; done
host=$1
shift
export TEST_HOST=$host
rm "fails-once-$host" 2>/dev/null && exit 255
exec unshare -m sh -c "mount --bind disk-$host runs && $*"
"""
FIRST, SECOND = "127.0.0.1", "127.0.0.2"
ON_HOSTS = [f"--hosts={FIRST},{SECOND}", "--ssh=./ssh", "cluster.admit=all"]
ENDLESS = "train.epochs=1000000"


class Hosts:
    """Two hosts. The supervisor runs on a third machine, unless share_disk_of() is called."""

    def __init__(self, hemiola):
        self.hemiola, self.run = hemiola, None
        hemiola.write("job.toml", JOB)
        os.chmod(hemiola.write("ssh", SSH), 0o755)
        for folder in "runs", f"disk-{FIRST}", f"disk-{SECOND}":
            (hemiola.folder / folder).mkdir()
        self.write_ratings()

    def write_ratings(self, users=100, first_item=0, lowest_rating=1):
        """Each user rates 20 of 50 items. User 0 begins with `first_item`."""
        lines = (f"{user} {(user + first_item + i) % 50} {lowest_rating + i % 2}\n"
                 for user in range(users) for i in range(20))
        self.hemiola.write("r.txt", "".join(lines))

    def share_disk_of(self, host):
        disk = self.hemiola.folder / f"disk-{host}"
        disk.rmdir()
        disk.symlink_to("runs")

    def start(self, *args):
        # Files, because an endless run would fill a pipe.
        with open(self.hemiola.folder / "errors", "w") as errors:
            self.run = self.hemiola.start("train", "job.toml", *ON_HOSTS, ENDLESS, EVENTS, *args,
                                          stdout=subprocess.DEVNULL, stderr=errors)
        self.hemiola.wait_for_event(self.run, "epoch_finished")

    def send(self, signal_number, *hosts):
        """Sends a signal to the nodes on these hosts."""
        for node in [self.hemiola.nodes_on(host)[0] for host in hosts]:
            os.kill(node, signal_number)

    def kill(self, *hosts):
        self.send(signal.SIGSTOP, *hosts)  # so that none reacts to the loss of another
        self.send(signal.SIGKILL, *hosts)

    def stop(self):
        self.run.send_signal(signal.SIGINT)
        assert self.run.wait(timeout=60) == 130, (self.hemiola.folder / "errors").read_text()

    def wait_for_checkpoint(self):
        """Waits until the launcher has a checkpoint that was written after this call."""
        known = len(self.hemiola.events("checkpoint_saved"))
        wait_until(lambda: self.hemiola.events("checkpoint_saved")[known:], 60, [self.run])
        name = os.path.basename(self.hemiola.events("checkpoint_saved")[known]["folder"])
        wait_until(lambda: any(path.parent.name >= name for path in self.hemiola.folder.glob(
            "runs/job/1/checkpoints/*/manifest.json")), while_running=[self.run])
        return name


@pytest.fixture(name="hosts")
def two_hosts(hemiola):
    if subprocess.run(["unshare", "-m", "true"], check=False).returncode != 0:
        pytest.skip("needs a namespace of mounts")
    hosts = Hosts(hemiola)
    yield hosts
    if hosts.run:
        kill_and_wait(hosts.run)


def test_the_results_arrive_at_the_launcher_and_can_be_resumed(hemiola, hosts):
    hemiola.succeed("train", "job.toml", *ON_HOSTS, "train.epochs=2")
    hemiola.succeed("predict", "job", "--user=0")
    hemiola.succeed("train", "job.toml", *ON_HOSTS, "--resume", "train.epochs=3", EVENTS)
    assert [event["epoch"] for event in hemiola.events("epoch_finished")] == [3]
    assert hemiola.epochs_done() == len(hemiola.summary()["epochs"]) == 3


def test_a_job_that_loses_all_nodes_restarts_from_the_checkpoint_of_its_last_leader(hemiola, hosts):
    hosts.start("checkpoint.every=5 epochs", "checkpoint.keep=1000", "--stall-chance=1",
                "--stall=1ms")
    hosts.kill(FIRST)
    hemiola.wait_for_nodes(hosts.run, nodes=2, nodes_lost=1)
    newest = hosts.wait_for_checkpoint()
    hosts.kill(FIRST, SECOND)
    wait_until(lambda: len(hemiola.events("run_started")) == 2, while_running=[hosts.run])
    hosts.stop()
    resumed_from = hemiola.events("run_started")[1]["resumed_from"]
    assert resumed_from.startswith("runs/job/1/checkpoints/")
    assert os.path.basename(resumed_from) >= newest


def test_a_damaged_checkpoint_is_not_sent_to_the_hosts(hemiola, hosts):
    hemiola.succeed("train", "job.toml", "train.epochs=2")
    hemiola.succeed("train", "job.toml", *ON_HOSTS, "--resume", "train.epochs=3")
    shard = max(hemiola.folder.glob("runs/job/1/checkpoints/*/*.safetensors"))
    shard.write_bytes(shard.read_bytes()[:-4] + b"1234")
    hemiola.succeed("train", "job.toml", *ON_HOSTS, "--resume", "train.epochs=4", EVENTS)
    assert [event["epoch"] for event in hemiola.events("epoch_finished")] == [3, 4]


def recommended_to_user_0(hemiola, model):
    answers = hemiola.succeed("predict", str(model), "--user=0", "--top=50", "--json").stdout
    return {int(answer["name"].removeprefix("item ")) for answer in json.loads(answers)["answers"]}


def test_a_host_that_fails_at_first_still_gets_the_earlier_ratings(hemiola, hosts):
    hemiola.succeed("train", "job.toml", "train.epochs=2")
    hosts.write_ratings(first_item=20)
    hemiola.write(f"fails-once-{FIRST}", "")
    hemiola.succeed("train", "job.toml", *ON_HOSTS, "--resume", "train.epochs=2")
    assert recommended_to_user_0(hemiola, "job") == set(range(40, 50))


@pytest.mark.parametrize("later_users", [100, 80])
def test_a_replacement_node_inherits_what_a_resumed_job_knows_of_the_earlier_data(hemiola, hosts,
                                                                                  later_users):
    def mean_in(model):
        return json.loads((model / "manifest.json").read_text())["facts"]["mean"]

    hosts.share_disk_of(FIRST)
    hemiola.succeed("train", "job.toml", "train.epochs=2")
    model = hemiola.folder / "runs/job/1/model"
    earlier_mean = mean_in(model)
    hosts.write_ratings(later_users, first_item=20, lowest_rating=4)
    hosts.start("--resume")
    hosts.kill(SECOND)
    hemiola.wait_for_nodes(hosts.run, nodes=2, nodes_lost=1)
    hosts.kill(FIRST)  # the replacement becomes the leader, and saves the model
    hemiola.wait_for_nodes(hosts.run, nodes=2, nodes_lost=2)
    hosts.stop()

    assert mean_in(model) == earlier_mean
    assert recommended_to_user_0(hemiola, model) == set(range(40, 50))
