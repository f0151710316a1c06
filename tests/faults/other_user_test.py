"""On one machine no secret has to be configured, and yet other users cannot join a job."""

import os
import pwd
import shutil
import subprocess
import tempfile

import pytest

from conftest import free_port, kill_and_wait


def torchrun_env(rank, port):
    return {"RANK": str(rank), "WORLD_SIZE": "2", "MASTER_ADDR": "127.0.0.1",
            "MASTER_PORT": str(port)}


def test_another_user_of_this_machine_cannot_become_a_node(hemiola):
    if os.geteuid() != 0:
        pytest.skip("only root can act as another user")
    port = free_port()
    nobody = pwd.getpwnam("nobody")
    first = hemiola.start("train", hemiola.job, env=torchrun_env(0, port))
    try:
        with tempfile.TemporaryDirectory() as folder:
            shutil.copy(hemiola.program, folder)
            shutil.copy(hemiola.job, folder)
            shutil.chown(folder, nobody.pw_uid)
            stranger = subprocess.run(
                [f"{folder}/hemiola", "train", "job.toml", "--quiet"], cwd=folder, text=True,
                env=torchrun_env(1, port), capture_output=True, timeout=60, check=False,
                user=nobody.pw_uid, group=nobody.pw_gid, extra_groups=[])
            assert sorted(os.listdir(folder)) == ["hemiola", "job.toml"]
        assert stranger.returncode == 1 and stranger.stderr.count("\n") == 1, stranger
        assert "node 0 refused this node: the two have different secrets" in stranger.stderr
        second = hemiola.run("train", hemiola.job, env=torchrun_env(1, port))
        assert second.returncode == 0, second.stderr
        output = "".join(first.communicate(timeout=60))
        assert first.returncode == 0, output
        assert "refused node 1: the two have different secrets" in output, output
        assert hemiola.summary()["nodes"] == 2
    finally:
        kill_and_wait(first)
