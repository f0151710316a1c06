"""Under a scheduler no token has to be configured, and yet other users cannot join a job."""

import os
import pwd
import shutil
import subprocess
import tempfile

import pytest

from conftest import free_port, kill_and_wait, task_environment, wait_until


def environment_without_token(rank, port, home):
    environment = {**task_environment(rank, 2, port), "HOME": str(home)}
    del environment["HEMIOLA_TOKEN"]
    return environment


def test_another_user_of_this_machine_cannot_become_a_node(hemiola):
    if os.geteuid() != 0:
        pytest.skip("only root can act as another user")
    port = free_port()
    nobody = pwd.getpwnam("nobody")
    first = hemiola.start("train", hemiola.job, "cluster.join_timeout_s=120",
                          env=environment_without_token(0, port, hemiola.folder))
    try:
        token = hemiola.folder / ".hemiola/token"
        wait_until(token.exists, while_running=[first])
        assert token.stat().st_mode & 0o077 == 0
        with tempfile.TemporaryDirectory() as folder:
            shutil.copy(hemiola.program, folder)
            shutil.copy(hemiola.job, folder)
            shutil.chown(folder, nobody.pw_uid)
            stranger = subprocess.run(
                [f"{folder}/hemiola", "train", "job.toml", "--quiet"], cwd=folder, text=True,
                env=environment_without_token(1, port, folder), capture_output=True, timeout=60,
                check=False, user=nobody.pw_uid, group=nobody.pw_gid, extra_groups=[])
            assert set(os.listdir(folder)) - {".hemiola"} == {"hemiola", "job.toml"}
        assert stranger.returncode == 1 and stranger.stderr.count("\n") == 1, stranger
        assert "token" in stranger.stderr
        hemiola.train(env=environment_without_token(1, port, hemiola.folder))
        output = "".join(first.communicate(timeout=60))
        assert first.returncode == 0, output
        assert hemiola.summary()["nodes"] == 2
    finally:
        kill_and_wait(first)
