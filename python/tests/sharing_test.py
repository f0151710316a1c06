"""A machine joins with an address and nothing else, and the launcher says what it does."""

import contextlib
import json
import os
import pty
import re
import secrets
import shlex
import shutil
import signal
import subprocess
import sys
from pathlib import Path

import fleet_program
import pytest
from conftest import COMMAND, ROOT, wait_until
from fleets import ENVIRONMENT, PORT, Fleet, exit_codes, notes
from network import Network, needs

# Each makes git ignore project/secret.
WAYS_TO_IGNORE = {
    "no repository": "echo secret > project/.gitignore",
    "the user's file": "mkdir -p .config/git; echo secret > .config/git/ignore",
    "a folder above": "git init -q; echo secret > .gitignore",
    "a worktree": "git init -q main; echo secret >> main/.git/info/exclude; "
                  "git -C main -c user.name=a -c user.email=a@b commit -q --allow-empty -m first; "
                  "git -C main worktree add -q ../project",
    "the repository's setting": "git init -q project; echo secret > rules; "
                                "git -C project config core.excludesFile ~/rules",
    "an included setting": "git init -q project; echo secret > rules; "
                           "git config --global include.path ~/more; "
                           "git config -f more core.excludesFile ~/rules",
    "a tracked file's pattern": "git init -q project; cd project; echo '[st]*' > .gitignore; "
                                "touch train.py; git add -f train.py"}
BAR = """
import time, hemiola.torch, torch
model = torch.nn.Linear(1, 1)
run = hemiola.torch.join(model, torch.optim.SGD(model.parameters()))
for step in run.loader(torch.ones(1, 1), 1, 1, steps=10_000):
    for x in step:
        model(x).backward()
        time.sleep(0.05)
"""


@pytest.fixture
def network():
    with contextlib.closing(Network()) as network:
        yield network
    for log in sorted(Path().glob("*.log")):
        print(f"---- {log}\n{log.read_text()}")


def ask(fleet, *words):
    return subprocess.run([*fleet.home.enter, *COMMAND, *words], capture_output=True, text=True)


def states(fleet):
    status = json.loads(ask(fleet, "status", "run", "--json").stdout or '{"machines": []}')
    return {machine["name"]: machine["state"] for machine in status["machines"]}


@contextlib.contextmanager
def sharing(*command):
    """Shares the folder `project` on this machine, and yields a function that joins."""
    variables = os.environ | {"HEMIOLA_TOKEN": secrets.token_hex()}
    with subprocess.Popen([*COMMAND, "run", "--listen=127.0.0.1:0", "-n", "0", "--share", *command],
                          cwd="project", env=variables, stderr=subprocess.PIPE,
                          text=True) as launcher:
        try:
            address = next(line for line in launcher.stderr if "hemiola join" in line).split()[-1]
            yield lambda *options, **more: subprocess.run(
                [*COMMAND, "join", address, *options], env=variables, capture_output=True,
                text=True, **more)
        finally:
            launcher.terminate()


@pytest.mark.parametrize("way", WAYS_TO_IGNORE)
def test_the_shared_files_are_those_that_git_does_not_ignore(way, monkeypatch):
    needs("git")
    monkeypatch.setenv("HOME", os.getcwd())
    monkeypatch.delenv("XDG_CONFIG_HOME", raising=False)
    subprocess.run(["sh", "-ec", f"""mkdir project; ({WAYS_TO_IGNORE[way]}); cd project
        git init -q lib; echo own >> lib/.git/info/exclude
        touch train.py secret lib/code.py lib/own lib/secret"""], check=True)
    with sharing("true") as join:
        join("--yes")
    copy = Path("runs/.shared/true-0")
    assert {str(path.relative_to(copy)) for path in copy.rglob("*") if path.is_file()
            and "runs" not in path.relative_to(copy).parts} == {"train.py", "lib/code.py"}


@pytest.mark.parametrize("planted", ["mkdir .git", "git init -q; git add -f project/secret; "
                                     "git config core.fsmonitor \"touch $PWD/ran\""])
def test_another_users_repository_above_the_folder_counts_for_nothing(planted):
    needs("git")
    if os.geteuid():
        pytest.skip("needs root")
    subprocess.run(["sh", "-ec", f"""mkdir project; touch project/train.py project/secret
        echo secret > project/.gitignore; {planted}; chown -R nobody .git"""], check=True)
    with sharing("true") as join:
        join("--yes")
    assert set(os.listdir("runs/.shared/true-0")) - {"runs"} == {"train.py"}
    assert not Path("ran").exists()


@pytest.mark.parametrize("file, named", [("other_data", "example 0"),
                                         ("other_model", "vocabulary")])
def test_a_refusal_recalls_the_ignored_data_which_an_option_adds(network, file, named):
    fleet = Fleet(network.public("launcher"))
    a, b = map(network.public, "ab")
    shutil.copy(fleet_program.__file__, fleet.home.disk / "train.py")
    (fleet.home.disk / file).touch()
    (fleet.home.disk / ".gitignore").write_text(file)

    def launch(*options):
        fleet.launcher = fleet.start(fleet.home, "run", f"--listen={PORT}", "--share", "--out=run",
                                     *options, sys.executable, "train.py", fleet.mode, os.getcwd())
        fleet.wait_for_training(fleet.home)

    launch()
    assert exit_codes(fleet.start(a, "join", f"{fleet.home.address}:{PORT}", "--yes")) == [1]
    for log in "launcher.log", "a.log":
        assert re.search(f"(?s){named}.*--share leaves out {file}", Path(log).read_text())
    fleet.launcher.terminate()
    assert exit_codes(fleet.launcher) == [130]
    launch("--resume", "--include", file)
    agent = fleet.start(b, "join", f"{fleet.home.address}:{PORT}", "--yes")
    fleet.wait_for_training(b)
    fleet.finish(agent)


def test_a_shared_command_runs_only_with_consent():
    os.mkdir("project")
    with sharing("touch", os.path.abspath("ran")) as join:
        for answer in "", "\n", "no\n":
            refused = join(input=answer)
            assert refused.returncode == 1 and "touch /" in refused.stderr
            assert not Path("ran").exists() and not Path("runs").exists()
        join(input="y\n")
        assert Path("ran").exists()


@pytest.mark.parametrize("environment", ["present", "uv"])
def test_a_machine_behind_nat_needs_only_an_empty_folder(network, environment, monkeypatch):
    fleet, machine = Fleet(network.public("launcher")), network.behind_nat("b")
    shutil.copy(fleet_program.__file__, fleet.home.disk / "train.py")
    runner = [sys.executable]
    if environment == "uv":  # the machines have no index, so the project has all wheels
        uv = str(ROOT / "build/env/uv/bin/uv")
        subprocess.run([sys.executable, "-m", "pip", "download", "--quiet", "--dest",
                        fleet.home.disk / "wheels", *ROOT.glob("build/dist/*.whl")], check=True)
        (fleet.home.disk / "pyproject.toml").write_text(
            '[project]\nname = "job"\nversion = "1"\ndependencies = ["hemiola"]\n'
            '[tool.uv]\nno-index = true\nfind-links = ["wheels"]\n')
        monkeypatch.setitem(ENVIRONMENT, "UV_PYTHON", os.path.realpath(sys.executable))
        monkeypatch.setitem(ENVIRONMENT, "UV_NO_CACHE", "1")
        runner = [uv, "run"]
    fleet.launcher = fleet.start(fleet.home, "run", f"--listen={PORT}", "--share", "--out=run",
                                 *runner, "train.py", fleet.mode, os.getcwd())
    fleet.wait_for_training(fleet.home)
    (fleet.home.disk / "train.py").rename(fleet.home.disk / "edited.py")
    agent = fleet.start(machine, "join", f"{fleet.home.address}:{PORT}", "--yes")
    fleet.wait_for_training(machine)
    fleet.finish(agent)


def test_a_job_that_has_lost_most_of_its_machines_is_not_shown_as_training(network):
    fleet = Fleet(network.public("launcher"))
    fleet.listen()
    a, b, c = map(network.public, "abc")
    for machine in a, b, c:
        fleet.add(machine)
    b.vanish()
    c.vanish()
    fleet.wait_until(lambda: "out of contact" in ask(fleet, "status", "run").stdout)


def test_the_status_names_whom_the_job_waits_for_and_a_frozen_node(network):
    fleet = Fleet(network.public("launcher"))
    a, b = map(network.public, "ab")
    fleet.listen()
    fleet.add(a), fleet.add(b)

    def awaited():
        machines = json.loads(ask(fleet, "status", "run", "--json").stdout)["machines"]
        return [machine["name"] for machine in machines if machine["awaited_seconds"]]

    (b.disk / "stalls").touch()
    fleet.wait_until(lambda: awaited() == ["b"])
    (b.disk / "stalls").unlink()
    fleet.wait_until(lambda: not awaited())
    os.kill(*b.processes("python"), signal.SIGSTOP)
    fleet.wait_until(lambda: states(fleet) == {"a": "training", "b": "frozen"})


def test_the_status_follows_a_join_a_loss_and_a_leave_and_the_logs_are_kept(network):
    fleet = Fleet(network.public("launcher"))
    a, b, c = map(network.public, "abc")
    fleet.listen("checkpoint.every=1s", "cluster.silence_limit_s=8")
    fleet.wait_until(lambda: "waiting for machines" in ask(fleet, "status", "run").stdout)
    (c.disk / "loading").touch()
    agents = [fleet.add(a), fleet.add(b), fleet.join(c)]
    fleet.wait_until(lambda: states(fleet) == {"a": "training", "b": "training", "c": "starting"})

    def is_complete():
        status = json.loads(ask(fleet, "status", "run", "--json").stdout)
        shares = [machine["share"] or 0 for machine in status["machines"]]
        return status["step"] and status["checkpoint_age_seconds"] and min(shares[:2]) > 0

    fleet.wait_until(is_complete)
    watcher = subprocess.Popen([*fleet.home.enter, *COMMAND, "status", "run", "--watch"],
                               stdout=subprocess.PIPE, text=True)
    assert ask(fleet, "leave", "--out=run", "nobody").returncode == 1
    assert ask(fleet, "leave", "--out=run", "a").returncode == 0
    assert exit_codes(agents[0]) == [130]
    c.vanish()
    fleet.wait_until(lambda: states(fleet) == {"a": "left", "b": "training", "c": "lost"})
    fleet.finish(agents[1])
    watched = watcher.communicate()[0]
    assert watcher.returncode == 0 and watched.endswith("finished\n") and "\x1b" not in watched
    assert ask(fleet, "status", "run").returncode == 1
    assert "epoch 1 " in ask(fleet, "logs", "run", "a").stdout
    assert "epoch 1 " not in ask(fleet, "logs", "run", "b").stdout
    assert "result:" in ask(fleet, "logs", "run", "b").stdout


def test_the_status_of_a_job_is_that_of_its_newest_run():
    def shown(run):
        answer = subprocess.run([*COMMAND, "status", run, "--json"], capture_output=True, text=True)
        return [json.loads(line)["folder"] for line in answer.stdout.splitlines()]

    with contextlib.ExitStack() as jobs:
        for run in "runs/sleep/1", "runs/sleep/2":
            job = jobs.enter_context(subprocess.Popen([*COMMAND, "run", "sleep", "600"]))
            jobs.callback(job.terminate)
            wait_until(lambda run=run: shown(run))
        assert shown("sleep") == ["runs/sleep/2"]


def test_resume_after_the_command_warns_if_there_is_a_run_to_continue():
    Path("train.py").write_text("import hemiola\nrun = hemiola.join()\nrun.state('x', {'a': 1})\n"
                                "for _ in run.epochs(1): pass")

    def warns(*words):
        done = subprocess.run([*COMMAND, "run", *words], capture_output=True, text=True, check=True)
        return "--resume runs/train/" in done.stderr

    assert not warns(sys.executable, "train.py", "--resume")
    assert not warns(sys.executable, "train.py")
    assert warns(sys.executable, "train.py", "--resume")
    assert not warns("--resume=auto", sys.executable, "train.py", "--resume")


def test_a_run_that_never_begins_deletes_none_of_the_users_files():
    Path("out/.logs").mkdir(parents=True)
    Path("out/.logs/mine").touch()
    subprocess.run([*COMMAND, "run", "--out=out", "false"])
    assert Path("out/.logs/mine").exists()


def test_machines_of_one_name_keep_their_numbers_and_the_last_one_may_not_leave(network):
    fleet = Fleet(network.public("launcher"))
    fleet.listen()
    agents = []
    for machine in map(network.public, "abc"):
        machine.shell("hostname gpu")
        agents.append(fleet.join(machine))
        fleet.wait_until(lambda: list(states(fleet).values()) == len(agents) * ["training"])
    assert ask(fleet, "leave", "--out=run", "gpu").returncode == 0
    assert exit_codes(agents[0]) == [130]
    fleet.kill_launcher()
    fleet.listen("--resume")
    fleet.wait_until(lambda: states(fleet) == {"gpu-2": "training", "gpu-3": "training"})
    answers = [ask(fleet, "leave", "--out=run", name).returncode for name in ("gpu-2", "gpu-3")]
    assert answers == [0, 1] and exit_codes(agents[1]) == [130]
    fleet.finish(agents[2])


def test_the_launcher_draws_the_progress_of_a_remote_leader(network):
    fleet = Fleet(network.public("launcher"))
    fleet._program = [sys.executable, "-c", BAR]
    terminal, its_end = pty.openpty()
    fleet.launcher = subprocess.Popen(
        [*fleet.home.enter, *COMMAND, "run", f"--listen={PORT}", "-n", "0", "--out=run",
         *fleet._program], stdout=its_end, stderr=its_end,
        env=ENVIRONMENT | {"HEMIOLA_TOKEN": fleet.token})
    os.close(its_end)
    agent = fleet.join(network.public("a"))
    wait_until(lambda: re.search(rb"\r[^\r\n]*step \d+", os.read(terminal, 65536)))
    assert b"\r" not in Path("a.log").read_bytes()
    agent.terminate()
    fleet.launcher.terminate()
    exit_codes(agent, fleet.launcher)


def test_the_launchers_node_writes_the_result_although_another_leads(network):
    fleet = Fleet(network.public("launcher"))
    (fleet.home.disk / "model.safetensors").write_text("an earlier model")
    fleet.launch(f"--listen={PORT}")
    fleet.wait_for_training(fleet.home)
    node = int(notes("processes")[-1].split(",")[0])
    agent = fleet.add(network.public("b"))
    os.kill(node, 9)
    fleet.wait_for_training(fleet.home)
    fleet.finish(agent)
    assert not (fleet.run / "files").exists()


def test_an_older_file_does_not_pass_for_the_result_of_another_machine(network):
    fleet = Fleet(network.public("launcher"))
    (fleet.home.disk / "model.safetensors").write_text("an earlier model")
    Path("finish").touch()
    fleet.listen()
    assert exit_codes(fleet.launcher, fleet.join(network.public("a"))) == [1, 0]
    assert "run/files/model.safetensors" in Path("launcher.log").read_text()
    assert (fleet.home.disk / "model.safetensors").read_text() == "an earlier model"


@pytest.mark.parametrize("old, saving", [
    ("model", "run.save('../model')"), ("model", "run.save(os.path.expanduser('~/model'))"),
    ("project/model", "run.once(lambda: open('model', 'w').close())")])
def test_nor_does_one_that_the_script_names_otherwise_or_writes_itself(network, old, saving):
    fleet, machine = Fleet(network.public("launcher")), network.public("a")
    (fleet.home.disk / "project").mkdir()
    (fleet.home.disk / old).write_text("an earlier model")
    fleet.home.enter += ["env", "--chdir=project", f"HOME={Path('home').absolute()}"]
    machine.enter += [f"HOME={Path('home', 'other').absolute()}"]
    fleet.launcher = fleet.start(
        fleet.home, "run", f"--listen={PORT}", "-n", "0", "--share", sys.executable, "-c",
        f"import os, hemiola\nrun = hemiola.join()\nrun.state('x', {{'a': 1}})\n{saving}")
    agent = fleet.start(machine, "join", f"{fleet.home.address}:{PORT}", "--yes")
    assert exit_codes(fleet.launcher, agent) == [1, 0]
    assert "model is not its result" in Path("launcher.log").read_text()


def test_what_once_writes_into_a_copy_arrives_also_from_runs(network):
    fleet = Fleet(network.public("launcher"))
    fleet.launcher = fleet.start(
        fleet.home, "run", f"--listen={PORT}", "-n", "0", "--share", "--out=run", sys.executable,
        "-c", "import os, hemiola\nhemiola.join().once(lambda: os.system('touch runs/model'))")
    agent = fleet.start(network.public("a"), "join", f"{fleet.home.address}:{PORT}", "--yes")
    assert exit_codes(fleet.launcher, agent) == [0, 0]
    assert (fleet.run / "files/runs/model").exists()
    assert "run.deliver" not in Path("launcher.log").read_text()


@pytest.mark.parametrize("then, warns", [("None", True), ("run.deliver('model')", False)])
def test_once_on_another_machine_warns_unless_it_delivers_a_file(network, then, warns):
    script = ("import hemiola\nrun = hemiola.join()\n"
              f"run.once(lambda: (open('model', 'w').close(), {then}))")
    assert Fleet(network.public("launcher")).run_script(network.public("a"), script) == [0, 0]
    assert ("run.once() has run on a " in Path("launcher.log").read_text()) == warns


# Until the file `synced` exists, the clock is ten minutes ahead.
FAST_CLOCK = """#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>
int stat(const char* path, struct stat* info) {
  int lead = access(NOTES "/synced", F_OK) == 0 ? 0 : 600;
  int result = fstatat(AT_FDCWD, path, info, 0);
  info->st_ctim.tv_sec += lead;
  return result;
}"""
EXPORTS = """import os, sys, hemiola
from hemiola._base.publish import follow
run = hemiola.join()
def export():
    open(sys.argv[1] + "/synced", "w").close()
    for folder in "delivered", "followed":
        os.makedirs(folder, exist_ok=True)
        open(folder + "/new", "w").close()
    run.deliver("delivered")
    follow("followed")
run.once(export)"""


def test_results_arrive_although_the_clock_was_set_back(network):
    fleet, machine = Fleet(network.public("launcher")), network.public("a")
    for folder in "delivered", "followed":
        (machine.disk / folder).mkdir()
        (machine.disk / folder / "old").touch()
    subprocess.run(["cc", "-shared", "-fPIC", f'-DNOTES="{os.getcwd()}"', "-xc", "-", "-oclock.so"],
                   input=FAST_CLOCK, text=True, check=True)
    machine.enter += [f"LD_PRELOAD={os.path.abspath('clock.so')}"]
    assert fleet.run_script(machine, EXPORTS, os.getcwd()) == [0, 0]
    files = fleet.run / "files"
    assert {str(path.relative_to(files)) for path in files.glob("*/*")} == {
        "delivered/old", "delivered/new", "followed/new"}


def test_a_machine_keeps_its_own_number_of_threads(network):
    fleet, machine = Fleet(network.public("launcher")), network.public("a")
    machine.enter += ["OMP_NUM_THREADS=2"]
    fleet.run_script(machine, "import os; print('threads:', os.environ['OMP_NUM_THREADS'])")
    assert re.search(r"(?s)the last bits.*threads: 2", Path("launcher.log").read_text())


def test_hosts_get_the_folder_too(network):
    fleet, host = Fleet(network.public("launcher")), network.public("a")
    shutil.copy(fleet_program.__file__, fleet.home.disk / "train.py")
    Path("ssh").write_text(f'#!/bin/sh\nexec {shlex.join(host.enter)} sh -c "$2"\n')
    Path("ssh").chmod(0o755)
    fleet.launcher = fleet.start(fleet.home, "run", f"--hosts={host.address}", "--share",
                                 f"--ssh={os.path.abspath('ssh')}", "--out=run", sys.executable,
                                 "train.py", fleet.mode, os.getcwd())
    fleet.wait_for_training(host)
    fleet.finish()
