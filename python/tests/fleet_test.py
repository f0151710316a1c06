"""Jobs on machines with separate disks, real NAT rules and a real sshd."""

import contextlib
import json
import os
import re
import shlex
import shutil
import signal
import subprocess
import sys
from pathlib import Path

import fleet_program
import pytest
from conftest import COMMAND, wait_until
from fleet_program import PLAINTEXT
from fleets import ENVIRONMENT, PORT, Fleet, exit_codes, notes
from jobs import TIMEOUT_S
from network import Network, needs

STOPPED, RETRY = 130, 75
IMPATIENT = "cluster.silence_limit_s=8"


@pytest.fixture
def network():
    with contextlib.closing(Network()) as network:
        yield network
    for log in sorted(Path().glob("*.log")):
        print(f"---- {log}\n{log.read_text()}")


@pytest.fixture
def fleet(network):
    return Fleet(network.public("launcher"))


def log_of(machine):
    return Path(f"{machine.name}.log").read_text()


def saved_epoch(fleet):
    """How many complete epochs the launcher's newest checkpoint has."""
    with contextlib.suppress(ValueError, FileNotFoundError):
        newest = max(fleet.run.glob("checkpoints/ckpt-*/manifest.json"))
        return len(json.loads(newest.read_text())["run"]["epochs"])
    return 0


def has_lost_no_epoch(stopped, successor):
    return int(notes(f"epochs-{successor.name}")[0]) >= int(notes(f"epochs-{stopped.name}")[-1])


@pytest.mark.parametrize("mode", ["tables", "pytorch"])
def test_a_machine_is_killed_another_joins_and_the_launcher_is_restarted(network, mode):
    fleet = Fleet(network.public("launcher"), mode)
    a, b, c = network.public("a"), network.behind_nat("b"), network.behind_nat("c")
    fleet.listen()
    fleet.add(a)
    agents = [fleet.join(b), fleet.join(c)]
    fleet.wait_for_training(b, c)
    a.vanish()
    fleet.wait_for_training(b, c)
    agents.append(fleet.add(d := network.public("d")))

    # The relayed nodes give each other up, and wait for the membership store.
    logs = {machine: len(log_of(machine)) for machine in (b, c, d)}
    fleet.kill_launcher()
    fleet.wait_until(lambda: any("is paused" in log_of(m)[seen:] for m, seen in logs.items()))
    fleet.listen("--resume", "cluster.silence_limit_s=3600")  # it must not wait for a
    fleet.wait_for_training(b, c, d)

    visible = [Path(f"/proc/{pid}/{part}").read_bytes() for machine in network.machines
               for name, part in [("", "cmdline"), ("python", "environ")]
               for pid in machine.processes(name)]
    assert fleet.finish(*agents)["nodes_lost"] == 1
    assert sorted(notes("starts")) == ["a", "b", "c", "d"]
    visible += [path.read_bytes() for path in Path().rglob("*") if path.is_file()]
    assert not any(fleet.token.encode() in content for content in visible)


def test_no_row_is_lost_with_a_machine_of_two_nodes(network):
    fleet = Fleet(network.public("launcher"), "tables")
    fleet.listen(IMPATIENT)
    a, b = network.public("a"), network.public("b")
    agent = fleet.add(a, "-n", "3")
    fleet.add(b, "-n", "2")
    # Each node notes the epochs that it has trained.
    fleet.wait_until(lambda: len(epochs := notes("epochs-b")) > len(set(epochs)))
    b.vanish()
    survived = fleet.finish(agent)
    assert (survived["nodes_lost"], survived["rows_lost"]) == (2, 0)
    assert len(notes("starts")) == 5


@pytest.mark.parametrize("first_nodes", [4, 5], ids=["joins_later", "at_the_start"])
def test_a_machine_without_room_for_a_larger_ones_backups_trains_nothing(network, first_nodes):
    fleet = Fleet(network.public("launcher"), "large_table")
    fleet.listen(f"--min-nodes={first_nodes}", "cluster.memory_mb=480")
    (fleet.add if first_nodes == 4 else fleet.join)(network.public("a"), "-n", "4")
    small = fleet.join(network.public("b"))
    assert exit_codes(fleet.launcher if first_nodes == 4 else small) != [0]
    assert "must keep the backups of 4" in log_of(fleet.home)
    assert bool(notes("epochs-a")) == (first_nodes == 4)


# ---- Links

def test_links_are_opened_by_whichever_side_can_and_relayed_otherwise(network, fleet):
    fleet.listen()
    # Whichever of two nodes asks for their link, b has to call back either a or c.
    a, b = network.public("a"), network.behind_nat("b")
    c, d = network.public("c"), network.behind_nat("d")
    agents = [fleet.add(machine) for machine in (a, b, c, d)]
    assert a.peers_of_nodes() == {b.address, c.address, d.address}
    assert b.peers_of_nodes() == d.peers_of_nodes() == {a.address, c.address}
    assert fleet.finish(*agents)["nodes_lost"] == 0


def test_a_relayed_link_leaves_the_launcher_without_a_loss_when_a_route_appears(network, fleet):
    fleet.listen()
    a, b = network.public("a"), network.public("b")
    b.shell("nft 'table ip cut { chain in { type filter hook input priority 0; "
            f"ip saddr {a.address} drop; }}; }}'")
    agents = [fleet.add(a), fleet.add(b)]
    b.shell("nft flush ruleset")
    fleet.wait_until(lambda: b.shell(f"ss -Htn state established dst {a.address}"))
    fleet.launcher.send_signal(signal.SIGSTOP)
    fleet.wait_for_training(a, b)
    fleet.launcher.send_signal(signal.SIGCONT)
    assert fleet.finish(*agents)["nodes_lost"] == 0


def has_in_memory(pid, text):
    ranges = re.findall(r"^(\w+)-(\w+) rw", Path(f"/proc/{pid}/maps").read_text(), re.M)
    with open(f"/proc/{pid}/mem", "rb") as memory:
        for start, end in ((int(start, 16), int(end, 16)) for start, end in ranges):
            with contextlib.suppress(OSError):
                if text in os.pread(memory.fileno(), end - start, start):
                    return True
    return False


@pytest.mark.parametrize("settings", [[], ["cluster.encrypt=never"]], ids=["default", "control"])
def test_the_launcher_cannot_read_what_it_relays(network, fleet, settings):
    """A capture of packets would show only the TLS of the launcher's own channels."""
    fleet.listen(*settings)
    for name in "ab":
        fleet.add(network.behind_nat(name))
    looks = []

    def has_looked_enough():
        looks.append(has_in_memory(fleet.launcher.pid, PLAINTEXT))
        return any(looks) if settings else len(notes("epochs-b")) > 20

    fleet.wait_until(has_looked_enough)
    assert any(looks) == bool(settings)


def test_a_forwarded_port_is_used_and_a_wrong_announcement_is_refused(network, fleet):
    fleet.listen()
    a, b = network.behind_nat("a"), network.behind_nat("b", forwards=[(40001, 7001)])
    first = fleet.add(a)
    assert exit_codes(fleet.join(b, "--port=7001", f"--announce={b.address}:40002")) == [1]
    assert f"{b.address}:40002" in log_of(b) and notes("starts") == ["a"]
    second = fleet.add(b, "--port=7001", f"--announce={b.address}:40001")
    assert a.peers_of_nodes() == {b.address}
    fleet.finish(first, second)


# It keeps 400 idle connections to each address, and replaces those that are closed.
FLOOD = """
import select, socket, sys, time
addresses = [tuple(word.split(":")) for word in sys.argv[1:]]
held = {socket.create_connection(address): address for address in addresses * 400}
print(flush=True)
while True:
    for closed in select.select(held, [], [])[0]:
        assert closed.recv(1) == b""
        closed.close()
        address = held.pop(closed)
        held[socket.create_connection(address)] = address
    time.sleep(0.2)
"""


def test_strangers_get_nothing_and_keep_nobody_out(network, fleet):
    fleet.listen()
    a, b, stranger = network.public("a"), network.behind_nat("b"), network.public("stranger")
    first = fleet.add(a, "--port=7001")
    assert exit_codes(fleet.join(stranger, token=fleet.token[::-1])) == [1]
    assert notes("starts") == ["a"] and not os.listdir(stranger.disk)

    flood = subprocess.Popen([*stranger.enter, sys.executable, "-c", FLOOD, f"{a.address}:7001",
                              f"{fleet.home.address}:{PORT}"], stdout=subprocess.PIPE)
    assert flood.stdout.readline()
    second = fleet.add(b)
    assert b.peers_of_nodes() == {a.address} and flood.poll() is None
    flood.kill()
    assert fleet.finish(first, second)["nodes_lost"] == 0


HOSTILE = r"""
import glob, sys, hemiola
run = hemiola.join()
for epoch in run.epochs(2):
    print("\x1b]52;c;aGk=\a")
    run.log(**{"\x1b[2J": 1})
    assert epoch == 0 or sys.argv[1] == "0", "\x1b]0;title\a"
run.finish()
report, = glob.glob("runs/.joined/*/report.html")
open(report, "a").write("<script>/* foreign */</script>")
"""


@pytest.mark.parametrize("code", [0, 1])
def test_a_machine_controls_neither_the_terminal_nor_the_report(network, fleet, code):
    assert fleet.run_script(network.public("a"), HOSTILE, str(code)) == [code] * 2
    assert "/* foreign */" not in (fleet.run / "report.html").read_text()
    for command in ["report"] if code else ["report", "inspect"]:
        assert exit_codes(fleet.start(fleet.home, command, "run")) == [0]
    assert "?]52" in log_of(fleet.home) and not {"\x1b", "\a"} & set(log_of(fleet.home))


def test_a_machine_with_other_arguments_causes_a_warning_on_both_sides(network, fleet):
    fleet.listen()
    fleet.add(a := network.public("a"))
    other = Fleet(fleet.home, "tables")
    other.join(b := network.public("b"), token=fleet.token)
    fleet.wait_until(lambda: "other arguments" in log_of(fleet.home))
    assert "other arguments" in log_of(b) and "other arguments" not in log_of(a)


# ---- Results and resumes

def test_a_result_that_cannot_be_stored_fails_the_job_and_stays_on_its_machine(network):
    fleet = Fleet(network.public("launcher"), "tables")
    fleet.listen()
    agent = fleet.add(a := network.public("a"))
    (fleet.run / "model").symlink_to("elsewhere")
    Path("finish").touch()
    assert exit_codes(fleet.launcher, agent) == [1, 1]
    assert list(a.disk.rglob("model/manifest.json"))


def test_a_damaged_checkpoint_is_named_and_made_up_for_by_the_next(network, fleet):
    fleet.listen("checkpoint.every=1 epochs")
    agent = fleet.add(a := network.public("a"))

    def is_refused():
        for state in a.disk.glob("runs/.joined/*/checkpoints/*/state.bin"):
            with contextlib.suppress(OSError), open(state, "r+b") as file:
                file.write(b"oops")
        return "cannot store a result of a: state.bin" in log_of(fleet.home)

    fleet.wait_until(is_refused)
    fleet.wait_for_training(a)
    fleet.finish(agent)


def test_a_launcher_is_restarted_before_the_run_has_any_result(network, fleet):
    (a := network.public("a")).shell("touch loading")
    fleet.listen()
    agent = fleet.join(a)
    fleet.wait_until(lambda: notes("starts"))
    fleet.kill_launcher()
    fleet.listen("--resume")
    a.shell("rm loading")
    fleet.finish(agent)
    assert notes("starts") == ["a"]


def test_a_stop_that_reaches_no_machine_gives_up_and_loses_no_work(network, fleet):
    fleet.listen(IMPATIENT)
    agent = fleet.add(a := network.public("a"))
    a.shell("ip link set own down")
    fleet.launcher.terminate()
    assert exit_codes(fleet.launcher) == [RETRY]
    a.shell("ip link set own up")
    fleet.listen("--resume")
    fleet.finish(agent)
    assert notes("starts") == ["a"]


def test_a_stop_that_reaches_only_the_launchers_own_node_loses_no_work(network):
    fleet = Fleet(network.public("launcher"), "tables")
    fleet.launch(f"--listen={PORT}", IMPATIENT)
    fleet.wait_for_training(fleet.home)
    agents = [fleet.add(network.public(name)) for name in "ab"]
    fleet.home.shell("ip link set own down")
    fleet.launcher.terminate()
    assert exit_codes(fleet.launcher) == [RETRY]
    fleet.home.shell("ip link set own up")
    fleet.launch(f"--listen={PORT}", IMPATIENT, "--resume")
    # The stop may have been waiting in a connection, and then takes effect now.
    known = len(notes("epochs-a"))
    wait_until(lambda: fleet.launcher.poll() or len(notes("epochs-a")) > known + 3)
    fleet.launcher.terminate()
    assert exit_codes(fleet.launcher, *agents) == [STOPPED] * 3
    assert notes("starts").count("a") == 1
    fleet.listen("--resume")
    fleet.finish(fleet.add(network.public("c")))


def test_the_launchers_own_node_replaces_an_uploaded_file(network, fleet):
    fleet.launch(f"--listen={PORT}")
    fleet.wait_for_training(fleet.home)
    (fleet.run / "files").mkdir()
    (fleet.run / "files/model.safetensors").write_text("from before a resume")
    fleet.finish()


@pytest.mark.parametrize("mode, folder", [("tables", "run"), ("exact_steps", "elsewhere")])
def test_a_stopped_job_resumes_on_new_machines(network, mode, folder):
    fleet = Fleet(network.public("launcher"), mode)
    settings = [] if folder == "run" else [f"checkpoint.dir={folder}"]
    a, b, c, d = map(network.public, "abcd")
    fleet.listen(*settings)
    agents = [fleet.add(a), fleet.add(b)]
    fleet.launcher.terminate()
    assert exit_codes(fleet.launcher, *agents) == [STOPPED] * 3
    assert list((fleet.home.disk / folder).rglob("manifest.json"))
    fleet.listen("--resume", "--min-nodes=2", *settings)
    agents = [fleet.join(c), fleet.add(d)]
    fleet.wait_for_news(c)
    assert has_lost_no_epoch(a, c)
    assert (fleet.home.disk / fleet.events("run_started")[-1]["resumed_from"]).exists()
    fleet.finish(*agents)


def test_two_agents_on_one_machine_resume_a_job(network, fleet):
    fleet.listen()
    agent = fleet.add(a := network.public("a"))
    fleet.launcher.terminate()
    assert exit_codes(fleet.launcher, agent) == [STOPPED] * 2
    fleet.listen("--resume", "--min-nodes=2")
    fleet.finish(fleet.join(a), fleet.add(a))
    assert len(notes("starts")) == 3


def test_a_resume_survives_the_loss_of_the_only_node_that_has_the_checkpoint(network, fleet):
    fleet.launch(f"--listen={PORT}")
    fleet.wait_for_training(fleet.home)
    fleet.launcher.terminate()
    assert exit_codes(fleet.launcher) == [STOPPED]
    (a := network.public("a")).shell("touch preparing")
    fleet.launch(f"--listen={PORT}", "--resume", "--min-nodes=2", "cluster.say_wait_s=1")
    agent = fleet.join(a, "-n", "2")
    fleet.wait_until(lambda: "still loading" in log_of(fleet.home))
    fleet.home.kill("python")
    fleet.wait_until(lambda: notes("starts").count("launcher") == 3)
    a.shell("rm preparing")
    fleet.wait_for_training(a)
    fleet.finish(agent)
    assert int(notes("epochs-a")[0]) > 3


@pytest.mark.parametrize("mode", ["tables", "exact_steps"])
def test_all_machines_are_preempted_and_a_new_one_continues(network, mode):
    fleet = Fleet(network.public("launcher"), mode)
    a, b, c = map(network.public, "abc")
    fleet.listen()
    agents = [fleet.add(a), fleet.add(b)]
    for agent in agents:
        agent.terminate()
    assert exit_codes(*agents) == [STOPPED] * 2
    fleet.finish(fleet.add(c))
    assert has_lost_no_epoch(a, c)


@pytest.mark.parametrize("fault", ["crash", "hang"])
def test_the_only_node_is_replaced_from_its_checkpoint(network, fleet, fault):
    fleet.listen("checkpoint.every=2 epochs",
                 "--max-nodes=1" if fault == "crash" else "cluster.hang_limit_s=5")
    agents = [fleet.add(a := network.public("a"))]
    fleet.wait_until(lambda: list(fleet.run.glob("checkpoints/*/manifest.json")))
    Path("hold").touch()
    fleet.wait_until(lambda: notes("held"))
    if fault == "crash":
        os.kill(a.processes("python")[0], signal.SIGSEGV)
    else:
        agents.append(fleet.join(network.public("b")))
    fleet.wait_until(lambda: notes("starts").count("a") == 2)
    Path("hold").unlink()
    fleet.wait_for_training(a)
    fleet.finish(*agents)
    assert notes("epochs-a").count("1") == 1


@pytest.mark.parametrize("nodes", [1, 2])
def test_a_crash_of_the_only_machine_before_any_checkpoint_does_not_end_the_job(network, nodes):
    fleet = Fleet(network.public("launcher"))
    fleet.listen()
    agent = fleet.add(a := network.public("a"), "-n", str(nodes))
    for pid in a.processes("python"):
        os.kill(pid, signal.SIGSEGV)
    fleet.wait_until(lambda: len(notes("starts")) >= 2 * nodes)
    fleet.finish(agent)


def test_a_job_of_one_node_waits_for_a_new_machine_when_its_own_leaves(network, fleet):
    fleet.listen("--max-nodes=1")
    (first := fleet.add(a := network.public("a"))).terminate()
    assert exit_codes(first) == [STOPPED]
    fleet.finish(fleet.add(b := network.public("b")))
    assert has_lost_no_epoch(a, b)


@pytest.mark.parametrize("nodes", [1, 2])
def test_a_machine_with_other_data_cannot_take_over_after_a_restart(network, fleet, nodes):
    a, stale, b = map(network.public, ["a", "stale", "b"])
    (stale.disk / "other_data").touch()
    fleet.listen()
    (first := fleet.add(a)).terminate()
    assert exit_codes(first) == [STOPPED]
    second = fleet.join(stale, "-n", str(nodes))
    fleet.wait_until(lambda: second.poll() is not None or notes("epochs-stale"))
    assert second.poll() == 1
    fleet.wait_until(lambda: "on stale differs" in log_of(fleet.home))
    fleet.finish(fleet.add(b))
    assert has_lost_no_epoch(a, b)


def write_module(text, *machines):
    for machine in machines:
        (machine.disk / "local.py").write_text(text)


def is_waiting(machine):
    return "returns by itself" in log_of(machine)


@pytest.mark.parametrize("cause", ["restart", "spare"])
def test_a_machine_that_waits_for_a_module_neither_begins_the_job_anew_nor_blocks_a_spare(
        network, fleet, cause):
    a, old, spare = map(network.public, ["a", "old", "spare"])
    write_module("FACTOR = 2", a, spare)
    write_module("FACTOR = 1", old)
    fleet.listen("--max-nodes=2", "checkpoint.every=none")
    agents, stale = [fleet.add(a)], fleet.join(old)
    fleet.wait_until(lambda: is_waiting(old))
    a.kill("python") if cause == "restart" else agents.append(fleet.add(spare))
    assert exit_codes(stale) == [1] and not notes("epochs-old")
    fleet.wait_for_training(a)
    fleet.finish(*agents)


def test_a_restart_blames_the_machine_whose_module_was_edited_even_if_it_leads(network, fleet):
    a, b = network.public("a"), network.public("b")
    write_module("FACTOR = 2", a, b)
    fleet.listen("--min-nodes=2")
    fleet.join(a)
    fleet.wait_until(lambda: "a has connected" in log_of(fleet.home))
    fleet.add(b)
    write_module("FACTOR = 1", a)
    a.kill("python")
    wait_until(lambda: "on a differs" in log_of(fleet.home) or is_waiting(b))
    assert not is_waiting(b) and "on b differs" not in log_of(fleet.home)


def test_machines_with_an_old_module_wait_until_it_is_updated_they_leave_or_the_job_ends(
        network, fleet):
    a, *old = map(network.public, ["a", "updated", "leaves", "stays"])
    write_module("FACTOR = 2", a)
    write_module("FACTOR = 1", *old)
    fleet.listen()
    first = fleet.add(a)
    updated, leaves, stays = map(fleet.join, old)
    fleet.wait_until(lambda: all(map(is_waiting, old)))
    leaves.terminate()
    assert exit_codes(leaves) == [STOPPED]
    write_module("FACTOR = 2", old[0])
    fleet.wait_for_training(old[0])
    fleet.finish(first, updated, stays)
    assert sorted(notes("starts")) == ["a", "leaves", "stays", "updated", "updated"]


@pytest.mark.parametrize("is_alone", [False, True])
def test_a_restart_does_not_begin_with_the_edited_module_of_the_launcher(network, fleet, is_alone):
    home, other = fleet.home, network.public("other")
    write_module("FACTOR = 1", home, other)
    fleet.launch(f"--listen={PORT}", "checkpoint.every=1 epochs")
    fleet.wait_for_training(home)
    agents = [] if is_alone else [fleet.add(other)]
    write_module("FACTOR = 2", home)
    for pid in {int(line.split(",")[0]) for line in notes("processes")}:
        os.kill(pid, signal.SIGKILL)
    if is_alone:
        assert exit_codes(fleet.launcher) == [1] and "--resume" in log_of(home)
        return
    fleet.wait_until(lambda: re.search(r"on launcher differs from node . on other", log_of(home)))
    write_module("FACTOR = 1", home)
    fleet.wait_for_training(home, other)
    fleet.finish(*agents)


def test_a_checkpoint_with_a_large_state_travels_to_the_launcher_and_back(network, fleet):
    Path("large_state").touch()
    fleet.listen()
    (first := fleet.add(a := network.public("a"))).terminate()
    assert exit_codes(first) == [STOPPED]
    fleet.finish(fleet.add(b := network.public("b")))
    assert has_lost_no_epoch(a, b)


@pytest.mark.parametrize("slow", ["receiver", "holder"])
def test_a_resume_crosses_a_slow_link_once(network, fleet, slow):
    Path("large_state").touch()
    fleet.launch(f"--listen={PORT}")
    fleet.wait_for_training(fleet.home)
    fleet.launcher.terminate()
    assert exit_codes(fleet.launcher) == [STOPPED]
    size = max(path.stat().st_size for path in fleet.run.rglob("position.bin"))
    a, b = network.public("a"), network.behind_nat("b")
    machine, direction = (b, "rx") if slow == "receiver" else (fleet.home, "tx")
    machine.limit(megabits=40)
    fleet.launch(f"--listen={PORT}", "--resume", "--min-nodes=4")
    agents = [fleet.join(a), fleet.add(b, "-n", "2")]
    [link] = json.loads(machine.shell("ip -json -stats link show own"))
    assert size < link["stats64"][direction]["bytes"] < 1.5 * size
    assert int(notes("epochs-b")[0]) > 3 and notes("starts").count("b") == 2
    fleet.finish(*agents)


def test_a_machine_without_room_for_the_checkpoint_joins_the_resumed_job(network, fleet):
    Path("large_state").touch()
    fleet.listen()
    first = fleet.add(a := network.public("a"))
    fleet.launcher.terminate()
    assert exit_codes(fleet.launcher, first) == [STOPPED, STOPPED]
    (b := network.public("b")).shell("mkdir runs; mount -t tmpfs -o size=2m x runs")
    fleet.launch(f"--listen={PORT}", "--resume", "--min-nodes=2")
    agents = [fleet.join(b)]
    fleet.wait_until(lambda: "No space left" in log_of(fleet.home))
    agents.append(fleet.join(a))
    fleet.wait_for_training(a, b)
    fleet.finish(*agents)


def test_a_preempted_machine_waits_a_moment_for_the_launcher_to_take_its_checkpoint(network, fleet):
    fleet.listen()
    first = fleet.add(a := network.public("a"))
    fleet.kill_launcher()
    first.terminate()
    wait_until(lambda: not a.processes("python"))
    fleet.listen("--resume")
    assert exit_codes(first) == [STOPPED]
    fleet.finish(fleet.add(b := network.public("b")))
    assert has_lost_no_epoch(a, b)


def test_all_machines_vanish_and_a_new_one_continues(network, fleet):
    a, b, c = map(network.public, "abc")
    fleet.listen("checkpoint.every=2 epochs", IMPATIENT)
    fleet.add(a)
    fleet.add(b)
    fleet.wait_until(lambda: list(fleet.run.glob("checkpoints/*/manifest.json")))
    a.vanish()
    b.vanish()
    fleet.finish(fleet.add(c))
    assert int(notes("epochs-c")[0]) > 2


@pytest.mark.parametrize("end", ["outage", "loss"])
def test_a_launcher_with_a_spare_waits_for_members_that_it_does_not_hear(network, fleet, end):
    a, spare = map(network.public, ["a", "spare"])
    fleet.listen("--max-nodes=1")
    agents = [fleet.add(a), fleet.join(spare)]
    fleet.kill_launcher()  # its successor must assume that there is much to lose
    a.shell("ip link set own down")
    fleet.listen("--resume", "--max-nodes=1", "cluster.silence_limit_s=6")
    log = Path("launcher.log")
    fleet.wait_until(lambda: "hemiola leave" in log.read_text())

    def seconds_of_silence():
        status = fleet.home.shell(shlex.join([*COMMAND, "status", "run"]))
        return int(re.search(r"^a .* silent .* for (\d+) s", status, re.M)[1])

    fleet.wait_until(lambda: seconds_of_silence() > 12)
    fleet.wait_for_training(a)
    if end == "outage":
        a.shell("ip link set own up")
    else:
        a.vanish()
        agents.pop(0)
        words = shlex.split(re.findall(r"hemiola (leave .*)\n", log.read_text())[0])
        assert exit_codes(fleet.start(fleet.home, *words)) == [0]
    fleet.finish(*agents)
    assert notes("starts") == (["a"] if end == "outage" else ["a", "spare"])


@pytest.mark.parametrize("mode, kind", [("tables", "public"), ("exact_steps", "public"),
                                        ("exact_steps", "behind_nat")])
def test_nodes_save_without_the_launcher_and_upload_when_they_return(network, mode, kind):
    fleet = Fleet(network.public("launcher"), mode)
    a, b = map(getattr(network, kind), "ab")
    fleet.listen("cluster.patience_s=5", IMPATIENT)
    agents = [fleet.add(a), fleet.add(b)]
    Path("hold").touch()  # a program that is cut off during an evaluation cannot save
    fleet.wait_until(lambda: kind == "public" or notes("held"))
    fleet.kill_launcher()
    Path("hold").unlink()
    wait_until(lambda: not a.processes("python") and not b.processes("python"))
    assert not list(fleet.run.glob("checkpoints/*"))
    Path("epochs-a").unlink()
    agents.pop().terminate()
    fleet.listen("--resume", IMPATIENT)
    fleet.wait_for_training(a)
    fleet.finish(*agents)
    assert has_lost_no_epoch(b, a)


def test_an_agent_without_a_launcher_exits_only_under_a_scheduler(network, fleet, monkeypatch):
    a, b = map(network.public, "ab")
    fleet.listen("cluster.patience_s=2", IMPATIENT)
    with monkeypatch.context() as patch:
        patch.setitem(ENVIRONMENT, "KUBERNETES_SERVICE_HOST", "10.0.0.1")
        pod = fleet.add(a)
    agent = fleet.add(b)
    fleet.kill_launcher()
    assert exit_codes(pod) == [RETRY]
    fleet.listen("--resume", IMPATIENT)
    again = fleet.join(a)
    fleet.wait_for_training(a, b)
    fleet.finish(agent, again)


def printed_command(machine):
    """The arguments of its last command, whose program does not depend on the PATH."""
    found = re.findall(r"HEMIOLA_TOKEN=\.\.\. /\S*/hemiola (run .*)\n", log_of(machine))
    return found and shlex.split(found[-1])


@pytest.mark.parametrize("mode, patience", [("tables", 600), ("exact_steps", 600),
                                            ("exact_steps", 2)])
def test_a_survivor_becomes_the_launcher_with_the_command_that_it_prints(network, mode, patience,
                                                                         monkeypatch):
    fleet = Fleet(network.public("launcher"), mode)
    a, b = map(network.public, "ab")
    with monkeypatch.context() as patch:
        patch.setitem(ENVIRONMENT, "HEMIOLA_SETTINGS", f"{IMPATIENT} cluster.admit=all")
        fleet.launch(f"--listen={PORT}", f"cluster.patience_s={patience}")
    fleet.wait_for_training(fleet.home)
    agents = [fleet.add(a), fleet.add(b)]
    Path("hold").touch()  # a program that is cut off during an evaluation cannot save
    fleet.wait_until(lambda: patience == 600 or notes("held"))
    fleet.home.vanish()
    Path("hold").unlink()
    words = wait_until(lambda: printed_command(b))
    assert IMPATIENT in words
    wait_until(lambda: patience == 600 or not a.processes("python") + b.processes("python"))
    fleet.home, fleet.run = b, b.disk / "runs/fleet_program/1"
    fleet.launcher = fleet.start(b, *words)
    fleet.wait_for_training(a, b)
    fleet.finish(*agents)
    assert len(notes("starts")) == (3 if patience == 600 else 5)
    for machine in a, b:
        assert len(notes(f"epochs-{machine.name}")) == len(set(notes(f"epochs-{machine.name}")))


def test_a_successor_gives_new_machines_the_paths_and_threads_of_the_old_ones(network, fleet,
                                                                              monkeypatch):
    with monkeypatch.context() as patch:
        patch.setitem(ENVIRONMENT, "OMP_NUM_THREADS", "3")
        fleet.listen(IMPATIENT, "job.name=first")
    monkeypatch.delitem(ENVIRONMENT, "OMP_NUM_THREADS")
    agents = [fleet.add(a := network.public("a"))]
    fleet.home.vanish()
    words = wait_until(lambda: printed_command(a))
    fleet.home, fleet.run = a, a.disk / "runs/second/1"
    fleet.launcher = fleet.start(a, *[word.replace("=first", "=second") for word in words])
    wait_until(lambda: "taking over" in log_of(a))
    assert re.findall(r"ignoring the new value of `(.*?)`", log_of(a)) == ["job.name"]
    os.kill(int(notes("processes")[-1].split(",")[0]), signal.SIGKILL)  # a new attempt begins
    fleet.wait_until(lambda: len(notes("starts")) == 2)
    agents.append(fleet.add(b := network.public("b")))
    assert all(b"\0OMP_NUM_THREADS=3\0" in Path(f"/proc/{pid}/environ").read_bytes()
               for pid in b.processes("python"))
    fleet.finish(*agents)


def test_machines_stay_with_the_successor_when_the_old_launcher_returns(network, fleet):
    fleet.listen(IMPATIENT)
    old, (a, b) = fleet.launcher, map(network.public, "ab")
    agents = [fleet.add(a), fleet.add(b)]
    old.send_signal(signal.SIGSTOP)
    words = wait_until(lambda: printed_command(b))
    old_home, fleet.home, fleet.run = fleet.home, b, b.disk / "runs/fleet_program/1"
    fleet.launcher = fleet.start(b, *words)
    wait_until(lambda: "taking over" in log_of(b))
    old.send_signal(signal.SIGCONT)
    fleet.kill_launcher()
    wait_until(lambda: "another launcher has continued this run" in log_of(old_home))
    fleet.launcher = fleet.start(b, *words)
    wait_until(lambda: log_of(b).count("taking over") == 2)
    fleet.wait_for_training(a, b)
    fleet.launcher.terminate()
    assert exit_codes(fleet.launcher, *agents) == [STOPPED] * 3
    fleet.launcher = fleet.start(b, *words)  # the copy that it names is gone by now
    fleet.finish(fleet.add(a))
    assert len(notes("epochs-a")) == len(set(notes("epochs-a")))


@pytest.mark.parametrize("launches", [False, True])
def test_a_new_run_names_the_checkpoint_that_a_machine_has_of_a_lost_one(network, fleet, launches):
    fleet.listen("checkpoint.every=1 epochs")
    fleet.add(a := network.public("a"))
    fleet.wait_until(lambda: list(fleet.run.glob("checkpoints/*/manifest.json")))
    fleet.home.vanish()
    a.kill()
    reached = int(notes("epochs-a")[-1])
    fresh = Fleet(a if launches else network.public("fresh"))
    fresh.launch(f"--listen={PORT}", "-n", str(int(launches)), "--resume=auto")
    agents = [] if launches else [fresh.join(a)]
    fresh.wait_for_training(a)
    words = printed_command(fresh.home)
    fresh.launcher.terminate()
    assert set(exit_codes(fresh.launcher, *agents)) == {STOPPED}
    Path("epochs-a").unlink(missing_ok=True)
    fresh.home, fresh.run = a, a.disk / "runs/fleet_program/1"
    fresh.launcher = fresh.start(a, *words)
    fresh.finish(fresh.add(a))
    assert int(notes("epochs-a")[0]) >= reached - 1


def add_standby(network, fleet, obstacle):
    """Returns the machine and its agent once it has been told that it waits."""
    machine = network.public("standby")
    if obstacle == "bandwidth":
        machine.shell("tc qdisc add dev own root tbf rate 200kbit burst 4kb latency 2s")
    else:
        (machine.disk / "slow").touch()
    agent = fleet.join(machine)
    fleet.wait_until(lambda: "standby waits as a standby" in log_of(machine))
    return machine, agent


def test_a_machine_is_tried_although_the_job_loops_over_blocks_after_every_second_step(network,
                                                                                      fleet):
    a, b = network.public("a"), network.public("b")
    Path("evaluates").touch()
    fleet.listen("cluster.admit=helpful")
    agents = [fleet.add(a), fleet.join(b)]
    fleet.wait_until(lambda: fleet.events("machine_judged", machine="b"))
    fleet.finish(*agents)


def test_a_machine_that_does_not_help_leaves_after_its_trial_and_waits(network, fleet):
    fleet.listen("cluster.admit=helpful")
    member = fleet.add(network.public("member"))
    _, agent = add_standby(network, fleet, "speed")
    fleet.wait_until(lambda: notes("starts").count("standby") == 2)
    survived = fleet.finish(member, agent)
    assert (survived["nodes_joined"], survived["nodes_left"], survived["nodes_lost"]) == (1, 1, 0)
    assert survived["longest_pause"] >= 2  # it has taken that long to load the model
    verdict, = fleet.events("machine_judged")
    assert (verdict["machine"], verdict["takes_part"]) == ("standby", False)
    record = json.loads((fleet.run / "record.json").read_text())
    assert [m["takes_part"] for m in record["run"]["machines"]] == [True, False]


@pytest.mark.parametrize("end", ["vanishes", "leaves"])
def test_a_standby_continues_without_the_only_member(network, fleet, end):
    needs("tc")
    fleet.listen("cluster.admit=helpful", "checkpoint.every=1 s", IMPATIENT)
    agent = fleet.add(member := network.public("member"))
    standby, other_agent = add_standby(network, fleet, "bandwidth")
    fleet.wait_until(lambda: list(fleet.run.glob("checkpoints/*/manifest.json")))
    assert not notes("epochs-standby") and not fleet.events("nodes_changed")
    standby.shell("tc qdisc delete dev own root")
    reached = int(notes("epochs-member")[-1])
    member.vanish() if end == "vanishes" else agent.terminate()
    fleet.wait_for_training(standby)
    fleet.finish(other_agent)
    assert int(notes("epochs-standby")[0]) > 1
    if end == "vanishes":
        assert "All nodes were started again" in (fleet.run / "report.html").read_text()
    else:  # from the member's state if it is admitted in time, otherwise from the last checkpoint
        assert int(notes("epochs-standby")[0]) >= reached


@pytest.mark.parametrize("mode", ["tables", "exact_steps"])
def test_the_job_goes_on_without_the_machine_that_had_most_of_its_nodes(network, mode):
    fleet = Fleet(network.public("launcher"), mode)
    fleet.listen(IMPATIENT)
    big, small = map(network.public, ["big", "small"])
    fleet.add(big, "-n", "3")
    agent = fleet.add(small)
    fleet.wait_for_news(small)
    big.vanish()
    fleet.wait_until(lambda: fleet.events("nodes_changed", nodes=1, nodes_lost=3))
    assert fleet.finish(agent)["rows_lost"] == 0 and len(notes("starts")) == 4


def test_a_launcher_that_is_stopped_before_it_has_taken_over_leaves_the_nodes_alone(network, fleet):
    fleet.listen()
    agents = [fleet.add(network.public(name)) for name in "ab"]
    fleet.kill_launcher()
    agents[1].send_signal(signal.SIGSTOP)
    fleet.listen("--resume")
    fleet.wait_for_news()
    fleet.launcher.terminate()
    assert exit_codes(fleet.launcher) == [STOPPED]
    agents[1].send_signal(signal.SIGCONT)
    fleet.listen("--resume")
    assert fleet.finish(*agents)["nodes_lost"] == 0 and notes("starts") == ["a", "b"]


@pytest.mark.parametrize("mode", ["tables", "exact_steps"])
def test_a_job_is_not_finished_until_its_results_have_arrived(network, mode):
    fleet = Fleet(network.public("launcher"), mode)
    a, b = map(network.public, "ab")
    fleet.listen(IMPATIENT)
    uploader, other = fleet.add(a), fleet.add(b)
    uploader.send_signal(signal.SIGSTOP)
    Path("finish").touch()
    last_file = "summary.json" if mode == "tables" else "model.safetensors"
    fleet.wait_until(lambda: list(a.disk.rglob(last_file)))
    a.vanish()
    fleet.finish(other)


def test_a_leader_that_is_preempted_without_the_launcher_does_not_stop_the_others(network, fleet):
    a, b = map(network.public, "ab")
    fleet.listen(IMPATIENT)
    leader, other = fleet.add(a), fleet.add(b)
    fleet.kill_launcher()
    leader.terminate()
    fleet.wait_for_training(b)
    a.vanish()
    fleet.listen("--resume", IMPATIENT)
    fleet.finish(other)
    assert notes("starts") == ["a", "b"]


def test_a_leader_that_alone_loses_the_launcher_leaves_and_the_others_go_on(network, fleet):
    a, b = map(network.public, "ab")
    fleet.listen("checkpoint.every=1s", "cluster.patience_s=5", IMPATIENT)
    fleet.add(a)
    other = fleet.add(b)
    a.shell(f"ip route add blackhole {fleet.home.address}")
    fleet.wait_until(lambda: not a.processes("python"))
    epoch = int(notes("epochs-b")[-1])
    fleet.wait_until(lambda: saved_epoch(fleet) > epoch)
    fleet.finish(other)
    assert notes("starts") == ["a", "b"]


def test_nobody_waits_for_a_machine_that_has_left_before_the_job_began(network, fleet):
    a, b, c = map(network.public, "abc")
    (b.disk / "loading").touch()
    fleet.listen("--min-nodes=2", "cluster.join_timeout_s=3600")
    staying = fleet.join(a)
    for starts in range(3):  # so many losses of the model would end the job
        leaving = fleet.join(b)
        fleet.wait_until(lambda starts=starts: notes("starts").count("b") > starts)
        leaving.terminate()
        assert exit_codes(leaving) == [STOPPED]
    fleet.finish(staying, fleet.add(c))


@pytest.mark.parametrize("damage",
                         ["touch broken", "mkdir runs; mount -t tmpfs -o size=12k x runs"],
                         ids=["script", "disk"])
def test_a_machine_that_cannot_resume_the_job_does_not_end_it(network, fleet, damage):
    a, b, c = map(network.public, "abc")
    fleet.listen()
    (first := fleet.add(a)).terminate()
    assert exit_codes(first) == [STOPPED]
    b.shell(damage)
    assert exit_codes(fleet.join(b)) == [1] and "is left out" in log_of(b)
    fleet.finish(fleet.add(c))
    assert has_lost_no_epoch(a, c)


@pytest.mark.parametrize("trouble", ["broken", "loading", "preparing", "vanishes"])
def test_a_job_begins_without_its_first_machine_and_restarts_no_other(network, fleet, trouble):
    a, odd = map(network.public, ["a", "odd"])
    odd.shell(f"touch {trouble}" + " preparing" * (trouble == "vanishes"))
    fleet.listen("--min-nodes=2", "cluster.join_timeout_s=3600")
    late = fleet.join(odd)
    fleet.wait_until(lambda: "1 of 2 nodes" in log_of(fleet.home))
    agents = [fleet.join(a, "-n", "2")]
    fleet.wait_until(lambda: len(notes("starts")) >= 3)
    if trouble == "vanishes":
        odd.vanish()
    fleet.wait_for_training(a)
    if trouble == "broken":
        assert exit_codes(late) == [1]
        fleet.wait_until(lambda: "set aside" in log_of(fleet.home))
    elif trouble != "vanishes":
        odd.shell(f"rm {trouble}")
        fleet.wait_for_training(odd)
        agents.append(late)
        assert notes("starts").count("odd") == 1
    fleet.finish(*agents)
    assert notes("starts").count("a") == 2


def test_machines_start_side_by_side_and_a_late_one_joins_a_resumed_job(network, fleet):
    a, b, c = map(network.public, "abc")
    fleet.listen()
    (first := fleet.add(a)).terminate()
    assert exit_codes(first) == [STOPPED]
    b.shell("touch preparing"), c.shell("touch loading")
    agents = [fleet.join(b)]
    fleet.wait_until(lambda: "b" in notes("starts"))
    agents.append(fleet.join(c))
    fleet.wait_until(lambda: "c" in notes("starts"))
    b.shell("rm preparing")
    fleet.wait_for_training(b)
    c.shell("rm loading")
    fleet.wait_for_training(c)
    fleet.finish(*agents)
    assert has_lost_no_epoch(a, b) and notes("starts") == ["a", "b", "c"]


@pytest.mark.parametrize("signal_number", [0, 9])
def test_a_resumed_job_begins_elsewhere_if_its_first_machine_fails_after_join(network, fleet,
                                                                            signal_number):
    a, b, c = map(network.public, "abc")
    fleet.listen()
    (first := fleet.add(a)).terminate()
    assert exit_codes(first) == [STOPPED]
    b.shell(f"touch preparing; echo {signal_number} > fails_to_load"), c.shell("touch loading")
    broken = fleet.join(b)
    fleet.wait_until(lambda: "b" in notes("starts"))
    healthy = fleet.join(c)
    fleet.wait_until(lambda: "c" in notes("starts"))
    b.shell("rm preparing")
    fleet.wait_until(lambda: notes("starts").count("c") == 2)
    c.shell("rm loading")
    fleet.wait_for_training(c)
    broken.kill()
    fleet.finish(healthy)
    assert has_lost_no_epoch(a, c)


def test_a_script_resumes_from_a_folder_that_only_its_first_machine_has(network, fleet):
    a, b = map(network.public, "ab")
    fleet.listen("checkpoint.every=2 epochs")
    fleet.finish(fleet.add(a))
    shutil.move(fleet.run, a.disk / "start")
    shutil.rmtree("solo")
    Path("finish").rename("has_start")
    a.shell("rm -r runs; touch preparing"), b.shell("touch preparing")
    fleet.listen()
    agents = [fleet.join(a)]
    fleet.wait_until(lambda: notes("starts").count("a") == 2)
    agents.append(fleet.join(b))
    fleet.wait_until(lambda: "node 1 has connected" in log_of(fleet.home))
    a.shell("rm preparing"), b.shell("rm preparing")
    fleet.wait_for_training(b)
    fleet.finish(*agents)
    assert int(notes("epochs-b")[0]) > 1 and notes("starts").count("b") == 1


def test_a_program_that_has_never_worked_fails_the_job(network, fleet):
    (a := network.public("a")).shell("touch broken")
    fleet.listen()
    assert exit_codes(fleet.join(a), fleet.launcher) == [1, 1]


def test_a_job_whose_disks_are_all_full_waits_for_space(network, fleet):
    a, b = map(network.public, "ab")
    for machine in a, b:
        machine.shell("mkdir runs; mount -t tmpfs -o size=32k x runs")  # too small to reserve space
    fleet.listen()
    agents = [fleet.add(a), fleet.add(b)]
    for machine in a, b:
        machine.shell("cat /dev/zero > runs/filler || true")
    Path("finish").touch()
    fleet.wait_until(lambda: "for disk space" in log_of(a) or "was deleted" in log_of(a))
    a.shell("mount -o remount,size=10m runs")
    fleet.finish(*agents)
    assert "was deleted" not in log_of(a)


@pytest.mark.parametrize("end", ["stop", "finish"])
def test_a_leader_whose_disk_hangs_keeps_neither_checkpoints_nor_results_from_arriving(network,
                                                                                       fleet, end):
    a, b = map(network.public, "ab")
    shutil.copy(Path(__file__).with_name("hung_disk.py"), a.disk / "local.py")
    fleet.listen("checkpoint.every=1s", IMPATIENT)
    agents = [fleet.add(a), fleet.add(b)]
    (a.disk / "hang").touch()
    fleet.wait_until(lambda: "the disk of node 0 on a " in log_of(a))
    epoch = int(notes("epochs-b")[-1])
    fleet.wait_until(lambda: saved_epoch(fleet) > epoch)
    if end == "finish":
        fleet.finish(*agents)
        return
    fleet.launcher.terminate()
    assert exit_codes(fleet.launcher) == [STOPPED]
    assert saved_epoch(fleet) >= int(notes("epochs-b")[-1]) - 1


def begin_upload_of_last_checkpoint(network, fleet):
    """The leader cannot write it, and its summary arrives first. Returns the agents and their
    machines."""
    Path("large_state").touch()
    fleet.listen(IMPATIENT)
    agents = [fleet.add(a := network.public("a")), fleet.add(b := network.public("b"))]
    a.shell("cd runs/.joined/*/; mkdir -p checkpoints; mount -t tmpfs -o ro x checkpoints")
    fleet.home.limit(megabits=3)
    Path("finish").touch()
    fleet.wait_until(lambda: (fleet.run / "summary.json").exists()
                     and list(fleet.run.glob("checkpoints/.*/*")))
    return agents, (a, b)


def test_the_last_checkpoint_may_arrive_after_the_summary(network, fleet):
    agents, _ = begin_upload_of_last_checkpoint(network, fleet)
    fleet.home.limit(megabits=1000)
    fleet.finish(*agents)
    assert list(fleet.run.glob("checkpoints/*/manifest.json"))


def test_the_end_is_repeated_if_the_last_checkpoint_is_lost_with_its_collector(network, fleet):
    agents, (leader, collector) = begin_upload_of_last_checkpoint(network, fleet)
    leader.shell("umount runs/.joined/*/checkpoints")
    # The news that its process has ended is queued behind a part of the upload.
    wait_until(lambda: not collector.processes("python"))

    def received():
        return sum(path.stat().st_size for path in fleet.run.glob("checkpoints/.*/*"))

    goal = received() + 1_500_000
    fleet.wait_until(lambda: received() > goal)
    collector.vanish()
    fleet.finish(agents[0])
    assert list(fleet.run.glob("checkpoints/*/manifest.json"))


def test_nodes_are_added_and_removed_at_the_launcher(network, fleet):
    fleet.listen()
    agents = [fleet.add(a := network.public("a")), fleet.add(network.public("b"))]
    for words, totals in [(["join"], {"nodes": 3}),
                          (["leave", "--node=1"], {"nodes": 2, "nodes_left": 1})]:
        assert exit_codes(fleet.start(fleet.home, *words, "fleet_program", "--out=run")) == [0]
        fleet.wait_until(lambda totals=totals: fleet.events("nodes_changed", **totals))
    fleet.wait_for_training(a)
    assert fleet.finish(*agents)["nodes_lost"] == 0 and len(notes("starts")) == 3


# ---- ssh

SSH_CONFIG = """Host alias
    HostName {alias}
Host *
    IdentityFile {folder}/key
    UserKnownHostsFile {folder}/known_hosts
    StrictHostKeyChecking accept-new
    BatchMode yes
    ConnectTimeout 10
"""


def start_sshd(machine):
    key = Path("key").absolute()
    machine.shell(f"ip link set own up; mkdir -p /run/sshd; {shutil.which('sshd')} -f /dev/null "
                  f"-h {key} -o AuthorizedKeysFile={key}.pub -o StrictModes=no -o UsePAM=yes "
                  "-o SetEnv=TMPDIR=/run")
    wait_until(lambda: machine.shell("ss -Htln sport 22"))


def test_hosts_outlast_their_connections_a_reboot_and_the_launcher(network):
    needs("ssh", "sshd", "ssh-keygen")
    fleet = Fleet(network.behind_nat("launcher"))
    hosts = a, b, c = [network.public(name) for name in "abc"]
    subprocess.run(["ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-f", "key"], check=True)
    config = Path("ssh_config").absolute()
    config.write_text(SSH_CONFIG.format(alias=b.address, folder=config.parent))
    for host in hosts:
        start_sshd(host)
    options = [f"--hosts=root@{a.address},alias,{c.address}", f"--ssh=ssh -F {config}"]
    fleet.launch(*options)
    fleet.wait_for_news(*hosts)
    assert b.peers_of_nodes() == {a.address, c.address}
    assert not any(fleet.token in Path(f"/proc/{pid}/cmdline").read_text()
                   for machine in network.machines for pid in machine.processes())
    assert fleet.home.kill("ssh")
    fleet.wait_for_news(*hosts)

    a.vanish()
    fleet.wait_for_training(b, c)
    start_sshd(a)
    fleet.wait_for_news(*hosts)

    fleet.kill_launcher()
    fleet.wait_for_training(*hosts)
    fleet.launch("--resume", *options)
    fleet.wait_for_news(*hosts)
    assert fleet.finish()["nodes_lost"] == 1
    assert sorted(notes("starts")) == ["a", "a", "b", "c"]
    wait_until(lambda: not any(host.processes("hemiola") for host in hosts))


def test_a_machine_that_computes_wrongly_is_named_and_stays_out(network, fleet):
    good, bad, twin = network.public("good"), network.public("bad"), network.public("twin")
    twin.shell("hostname bad")
    fleet.listen()
    of_bad, of_good = fleet.add(bad), fleet.add(good)  # so the faulty machine leads
    (bad.disk / "fault").write_text("nan")
    assert exit_codes(of_bad) == [1]

    (bad.disk / "fault").unlink()
    starts = notes("starts")
    fleet.kill_launcher()
    fleet.listen("--resume")
    assert exit_codes(fleet.join(bad)) == [1] and notes("starts") == starts
    of_twin = fleet.join(twin)
    fleet.wait_for_training(bad)  # the twin's notes have that name
    [names] = fleet.run.glob("*/faulty")
    names.unlink()
    again = fleet.join(bad)
    fleet.wait_until(lambda: fleet.events("nodes_changed", nodes=3))
    fleet.finish(of_good, of_twin, again)
    [verdict] = json.loads((fleet.run / "summary.json").read_text())["faulty"]
    assert verdict["machine"] == "bad"


def test_a_checkpoint_from_before_a_fault_outlasts_the_later_ones(network, fleet):
    fleet.listen("checkpoint.every=2 epochs")
    good, bad = network.public("good"), network.public("bad")
    of_good, of_bad = fleet.add(good), fleet.add(bad)
    fleet.wait_until(lambda: list(fleet.run.glob("checkpoints/*/manifest.json")))
    (bad.disk / "fault").write_text("nan")
    assert exit_codes(of_bad) == [1]
    [kept] = (fleet.run / "checkpoints/before-fault").iterdir()
    fleet.wait_until(lambda: not (fleet.run / "checkpoints" / kept.name).exists())
    fleet.finish(of_good)
    Path("finish").unlink()
    Path("epochs-good").unlink()
    shutil.rmtree("solo")
    shutil.move(fleet.run, fleet.home.disk / "spoilt")
    fleet.listen("--resume=spoilt/checkpoints/before-fault")
    fleet.finish(fleet.add(good))
    assert int(notes("epochs-good")[0]) > 1


def test_both_sides_of_a_dispute_reach_the_launcher_and_displace_no_checkpoint(network, fleet):
    fleet.listen("checkpoint.every=2 epochs", "checkpoint.keep=1")
    good, bad = network.public("good"), network.public("bad")
    agents = [fleet.add(good), fleet.add(bad)]
    fleet.wait_until(lambda: list(fleet.run.glob("checkpoints/*/manifest.json")))
    (bad.disk / "fault").write_text("1.5")
    assert exit_codes(fleet.launcher, *agents) == [1, 1, 1]
    folders = [path.parent.parent.name for path in fleet.run.glob("checkpoints/**/manifest.json")]
    assert sorted(folders) == ["checkpoints", "doubtful-node-0", "doubtful-node-1"]
    assert not list(bad.disk.rglob("doubtful-*"))  # or a later agent would send it again

    shutil.move(fleet.run, fleet.home.disk / "disputed")
    last_epoch = int(notes("epochs-good")[-1])
    Path("epochs-good").unlink()
    fleet.listen("--resume=disputed/checkpoints/doubtful-node-0")
    agent = fleet.add(good)
    Path("finish").touch()
    assert exit_codes(fleet.launcher, agent) == [0, 0] and int(notes("epochs-good")[0]) > last_epoch


def test_a_newcomer_that_disagrees_with_the_only_member_is_refused_until_it_agrees(network, fleet):
    first, second = network.public("first"), network.public("second")
    fleet.listen()
    agent = fleet.add(first)
    (second.disk / "fault").write_text("1.5")
    assert exit_codes(fleet.join(second)) == [1]
    (second.disk / "fault").unlink()
    fleet.finish(agent, fleet.add(second))


def test_a_script_resumes_without_a_silent_host_long_before_the_join_timeout():
    Path("ssh").write_text('[ $1 = "$SILENT" ] && exec sleep 3600; shift; exec sh -c "$*"')
    command = [*COMMAND, "run", "--hosts=127.0.0.2,localhost", "--ssh=sh ssh", "--out=run",
               "--resume=auto", "cluster.join_timeout_s=3600", sys.executable,
               fleet_program.__file__, "exact_steps", os.getcwd()]
    for silent in "", "127.0.0.2":
        known = len(notes("processes"))
        launcher = subprocess.Popen(command, env=ENVIRONMENT | {"SILENT": silent})
        try:
            wait_until(lambda known=known: notes("processes")[known:], TIMEOUT_S)
        finally:
            launcher.terminate()
        assert exit_codes(launcher) == [STOPPED]
