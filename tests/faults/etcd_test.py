"""Runs that keep their membership in an etcd cluster of three members, which the tests kill."""

import base64
import json
import os
import shutil
import signal
import struct
import subprocess
import urllib.request

import pytest

from conftest import (EVENTS, STALL_1MS, free_port, kill_and_await_replacement, kill_and_wait,
                      nodes_of, wait_until)
from survival_test import kill_all_at_once

COUNT = ["--nodes", "3", "data.kind=synthetic", "data.generator=numbers", "data.examples=40000",
         "model.kind=count", "train.evaluate_every=0", "sync.scheme=async", "sync.copies=2"]
JOB = [*COUNT, *STALL_1MS]


class Etcd:
    def __init__(self, folder):
        self.folder = folder
        ports = set()
        while len(ports) < 6:
            ports.add(free_port())
        urls = [f"http://127.0.0.1:{port}" for port in ports]
        self.urls, self.peers = urls[:3], urls[3:]
        self.members = [self.start(m) for m in range(3)]

    def start(self, m):
        return subprocess.Popen(
            ["etcd", f"--name=m{m}", f"--data-dir={self.folder}/m{m}", "--log-level=error",
             f"--listen-client-urls={self.urls[m]}", f"--advertise-client-urls={self.urls[m]}",
             f"--listen-peer-urls={self.peers[m]}",
             f"--initial-advertise-peer-urls={self.peers[m]}",
             "--initial-cluster=" + ",".join(f"m{i}={p}" for i, p in enumerate(self.peers))],
            stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)

    def kill(self, m):
        kill_and_wait(self.members[m])

    def restart(self, m):
        self.members[m] = self.start(m)

    def stop(self):
        for m in range(3):
            self.kill(m)

    def call(self, verb, **fields):
        """Sends a request to etcd's key-value API, without any credentials."""
        body = json.dumps({name: base64.b64encode(raw).decode() for name, raw in fields.items()})
        opener = urllib.request.build_opener(urllib.request.ProxyHandler({}))
        return json.load(opener.open(f"{self.urls[0]}/v3/kv/{verb}", body.encode(), 20))

    def entries(self):
        found = self.call("range", key=b"hemiola/", range_end=b"hemiola0").get("kvs", [])
        return {base64.b64decode(e["key"]): base64.b64decode(e.get("value", "")) for e in found}


@pytest.fixture(name="etcd")
def etcd_of_three(hemiola):
    if not shutil.which("etcd"):
        pytest.skip("etcd is not here: apt-get install etcd-server")
    etcd = Etcd(hemiola.folder)
    yield etcd
    etcd.stop()


def test_training_continues_while_etcd_members_and_nodes_fail(hemiola, etcd):
    # An epoch has 625 steps for three workers, so it lasts over a second on any machine.
    epochs, epochs_without_etcd = 36, 20
    (hemiola.folder / "count.toml").touch()
    run = hemiola.start("train", "count.toml", *COUNT, "cluster.etcd=" + ",".join(etcd.urls),
                        "--stall-chance=1", "--stall=5ms", f"train.epochs={epochs}", "--quiet",
                        EVENTS)
    try:
        hemiola.wait_for_event(run, "epoch_finished")
        etcd.kill(0)
        kill_and_await_replacement(run, nodes_of(run.pid)[0])  # the leader
        hemiola.wait_for_nodes(run, nodes=3, nodes_lost=1)

        for m in (1, 2):
            etcd.kill(m)
        current_epoch = hemiola.epochs_done("runs/count") + 1
        for epoch in range(current_epoch, current_epoch + epochs_without_etcd + 1):
            wait_until(lambda n=epoch: hemiola.epochs_done("runs/count") >= n, while_running=[run])
        for m in range(3):
            etcd.restart(m)
        kill_and_await_replacement(run, nodes_of(run.pid)[2])
        stderr = run.communicate(timeout=300)[1]
        assert run.returncode == 0, stderr
        assert "the membership store is not responding" in stderr, stderr
        summary = hemiola.summary("runs/count")
        assert summary["survived"]["nodes_lost"] == 2, stderr
        assert summary["samples"] == 40_000 * epochs
        assert summary["final"]["metrics"]["missing"] == 0, stderr
    finally:
        kill_and_wait(run)


def test_an_unreachable_etcd_is_reported_before_the_run(hemiola):
    error = hemiola.refused("train", hemiola.job, "--nodes", "2", "cluster.etcd=http://127.0.0.1:9",
                            "cluster.join_timeout_s=1", status=75)
    assert "should hold the membership (`cluster.etcd`), does not answer" in error
    assert " ms" not in error, "a duration would make the error differ between nodes"


def start_blocked_job(hemiola, etcd, victim, *args):
    """Starts a run, kills etcd and the node `victim`, and waits for the emergency checkpoint."""
    run = hemiola.start("train", hemiola.job, *args, "cluster.etcd=" + ",".join(etcd.urls),
                        "--quiet")
    try:
        wait_until(lambda: hemiola.epochs_done() >= 5, while_running=[run])
        etcd.stop()
        os.kill(nodes_of(run.pid)[victim], signal.SIGKILL)
        wait_until(lambda: any(hemiola.run_folder().glob("checkpoints/*/manifest.json")),
                   while_running=[run])
    except BaseException:
        kill_and_wait(run)
        raise
    return run


@pytest.mark.parametrize("victim, placement", [(0, "static"), (1, "relocate")])
def test_survivors_write_a_checkpoint_and_wait_for_etcd(hemiola, etcd, victim, placement):
    args = [*JOB, "train.epochs=10", f"sync.placement={placement}"]
    run = start_blocked_job(hemiola, etcd, victim, *args)
    try:
        hemiola.train(*args, "--resume", "runs/job/1/checkpoints/ckpt-000001", "--out", "rescued")
        assert hemiola.summary("rescued")["resumed"]["epoch"] >= 4
        assert hemiola.summary("rescued")["final"]["metrics"]["missing"] == 0
        for m in range(3):
            etcd.restart(m)
        stderr = run.communicate(timeout=120)[1]
        assert run.returncode == 0 and "an emergency checkpoint of epoch" in stderr, stderr
        assert "resumed" not in hemiola.summary()
        assert hemiola.summary()["final"]["metrics"]["missing"] == 0, stderr
    finally:
        kill_and_wait(run)


@pytest.mark.parametrize("scheme", ["rotate", "merge", "allreduce"])
def test_if_etcd_stays_down_the_run_exits_and_resumes_with_its_progress(hemiola, etcd, scheme):
    args = ["--nodes=3", f"sync.scheme={scheme}", "train.epochs=12", "train.batch_size=64"]
    run = start_blocked_job(hemiola, etcd, 2, *args, *STALL_1MS, "cluster.patience_s=5")
    try:
        stderr = run.communicate(timeout=60)[1]
        assert run.returncode == 75, stderr
    finally:
        kill_and_wait(run)
    hemiola.train(*args, "--resume")
    losses = [e["loss"] for e in hemiola.summary()["epochs"]]
    assert hemiola.summary()["resumed"]["epoch"] >= 5 and max(losses[5:]) < losses[3]


def test_when_all_nodes_fail_the_job_begins_again_from_the_newest_checkpoint(hemiola, etcd):
    run = hemiola.start("train", hemiola.job, *JOB, "cluster.etcd=" + ",".join(etcd.urls),
                        "train.epochs=10", "checkpoint.every=2 epochs", "--quiet")
    try:
        wait_until(lambda: any(hemiola.run_folder().glob("checkpoints/*/manifest.json")),
                   while_running=[run])
        kill_all_at_once(run)
        stderr = run.communicate(timeout=60)[1]
        assert run.returncode == 0, stderr
        assert hemiola.summary()["resumed"]["epoch"] >= 2
        assert hemiola.summary()["final"]["metrics"] == {"missing": 0, "repeated": 0}
    finally:
        kill_and_wait(run)


def test_a_forged_membership_in_etcd_does_not_end_the_job(hemiola, etcd):
    run = hemiola.start("train", hemiola.job, *JOB, "cluster.etcd=" + ",".join(etcd.urls),
                        "train.epochs=12", "--quiet")
    try:
        wait_until(lambda: hemiola.epochs_done() >= 1, while_running=[run])
        (key, first_membership), = etcd.entries().items()
        job_is_over = struct.pack("<IIIBI", 1000, 0, 0, 0, 0)
        for forged in (job_is_over, first_membership):
            etcd.call("put", key=key, value=forged)
            wait_until(lambda value=forged: etcd.entries()[key] != value, while_running=[run])
        stderr = run.communicate(timeout=120)[1]
        assert run.returncode == 0 and "without the job's secret" in stderr, stderr
        assert hemiola.summary()["samples"] == 40_000 * 12
        assert hemiola.summary()["final"]["metrics"]["missing"] == 0, stderr
        assert (hemiola.run_folder() / "model/manifest.json").exists()
    finally:
        kill_and_wait(run)


def test_a_single_node_without_a_shared_secret_generates_its_own(hemiola, etcd):
    for _ in range(2):
        hemiola.train("cluster.max_nodes=2", "cluster.etcd=" + ",".join(etcd.urls),
                      env={"RANK": "0", "WORLD_SIZE": "1"})
    assert len(etcd.entries()) == 2, "anybody could compute the key of such a run"


def make_certificate(folder, name, authority=None):
    """Writes NAME.pem and NAME.key. Without `authority`, the certificate is a self-signed CA."""
    signed = ["-CA", f"{authority}.pem", "-CAkey", f"{authority}.key",
              "-addext", "subjectAltName=IP:127.0.0.1", "-addext", "basicConstraints=CA:FALSE"]
    subprocess.run(["openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt",
                    "ec_paramgen_curve:P-256", "-nodes", "-subj", f"/CN={name}", "-keyout",
                    f"{name}.key", "-out", f"{name}.pem", *(signed if authority else [])],
                   cwd=folder, check=True, capture_output=True)


CA = "cluster.etcd_ca=ca.pem"
CLIENT = ["cluster.etcd_cert=client.pem", "cluster.etcd_key=client.key"]


@pytest.fixture(name="tls_etcd")
def etcd_that_demands_client_certificates(hemiola):
    """Yields the `cluster.etcd` setting for this etcd. Certificates are in the test's folder."""
    if not shutil.which("etcd") or not shutil.which("openssl"):
        pytest.skip("etcd or openssl is not here: apt-get install etcd-server openssl")
    for name, authority in [("ca", None), ("server", "ca"), ("client", "ca"), ("other-ca", None),
                            ("stranger", "other-ca")]:
        make_certificate(hemiola.folder, name, authority)
    port = free_port()
    url = f"https://127.0.0.1:{port}"
    member = subprocess.Popen(
        ["etcd", "--data-dir=etcd", f"--listen-client-urls={url}", f"--advertise-client-urls={url}",
         f"--listen-peer-urls=http://127.0.0.1:{port + 1}", "--client-cert-auth",
         "--trusted-ca-file=ca.pem", "--cert-file=server.pem", "--key-file=server.key"],
        cwd=hemiola.folder, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)
    yield f"cluster.etcd={url}"
    kill_and_wait(member)


def test_over_tls_the_job_survives_losing_its_leader_and_then_all_nodes(hemiola, tls_etcd):
    run = hemiola.start("train", hemiola.job, *JOB, tls_etcd, CA, *CLIENT, "train.epochs=12",
                        "checkpoint.every=2 epochs", "--quiet")
    try:
        wait_until(lambda: hemiola.epochs_done() >= 1, while_running=[run])
        os.kill(nodes_of(run.pid)[0], signal.SIGKILL)
        before = hemiola.epochs_done()
        wait_until(lambda: hemiola.epochs_done() >= before + 3, while_running=[run])
        wait_until(lambda: any(hemiola.run_folder().glob("checkpoints/*/manifest.json")),
                   while_running=[run])
        kill_all_at_once(run)  # only a launcher that can read etcd notices this
        stderr = run.communicate(timeout=60)[1]
        assert run.returncode == 0, stderr
        assert hemiola.summary()["resumed"]["epoch"] >= 2
        assert hemiola.summary()["final"]["metrics"]["missing"] == 0, stderr
    finally:
        kill_and_wait(run)


def test_wrong_certificates_are_refused_with_the_setting_to_correct(hemiola, tls_etcd):
    for args, setting in [
            (CLIENT, "cluster.etcd_ca"),
            (["cluster.etcd_ca=other-ca.pem", *CLIENT], "cluster.etcd_ca"),
            (["cluster.etcd_ca=missing.pem", *CLIENT], "cluster.etcd_ca"),
            (["cluster.etcd_ca=ca.key", *CLIENT], "cluster.etcd_ca"),
            ([CA], "cluster.etcd_cert"),
            ([CA, "cluster.etcd_cert=stranger.pem", "cluster.etcd_key=stranger.key"],
             "cluster.etcd_cert"),
            ([CA, CLIENT[0]], "cluster.etcd_key"),
            ([CA, CLIENT[0], "cluster.etcd_key=stranger.key"], "cluster.etcd_key"),
            ([CA, tls_etcd.replace("https", "http")], "cluster.etcd"),
            ([CA, "cluster.etcd="], "cluster.etcd")]:
        error = hemiola.refused("train", hemiola.job, "--nodes=2", tls_etcd, *args)
        assert f"`{setting}`" in error, args
