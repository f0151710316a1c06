"""Builds and runs the examples, the tutorial and two models against the installed package alone."""

import json
import os
import pathlib
import random
import re
import shlex
import shutil
import signal
import subprocess

import pytest
from conftest import (EVENTS, ROOT, Hemiola, children, free_port, kill_and_wait, local_agent_of,
                      task_environment, wait_until)

EXAMPLES = ROOT / "examples/library"
PAGE = (ROOT / "docs/guides/own-programs.md").read_text()
PROJECT = re.search(r"(?s)```cmake\n(.*?)```", PAGE)[1]


def without_indentation(text):
    return re.sub(r"(?m)^ +", "", text)


# The page's code is either quoted from an example, or becomes a part of TUTORIAL.
EXAMPLE_TEXT = without_indentation("".join(path.read_text() for path in EXAMPLES.glob("*.cc")))
SNIPPETS = [snippet for snippet in re.findall(r"(?s)```cpp\n(.*?)```", PAGE)
            if without_indentation(snippet) not in EXAMPLE_TEXT]

TUTORIAL = """#include <hemiola/hemiola.h>
const size_t n_users = 101, n_items = 97;
std::vector<int> user, item;
std::vector<float> stars;
{0}
const std::vector<uint64_t> ids(3000, uint64_t{{1}} << 60);
float last_value = 0;
std::vector<float> gradients_of(const hemiola::Pulled& rows, hemiola::Examples block) {{
  last_value = rows[0][0];
  return std::vector<float>(64 * block.size(), -1);
}}
void train_sparse(hemiola::Run& run) {{ {2} }}
int main(int argc, char** argv) {{
  for (int n = 0; n < 20000; ++n) {{
    user.push_back(n % n_users), item.push_back(n % n_items);
    stars.push_back(user[n] % 2 == item[n] % 2 ? 4.5 : 2.5);
  }}
  {1} {3} {4}
  hemiola::run({{.workers = 1, .writes_files = false, .output = {{.quiet = true}}}}, train_sparse);
  return losses.size() != 10 || result.nodes_lost != 1 || last_value < 0.05;
}}"""

# probe WHAT NODE [SETTING...] counts to 1000 in an exactly-once table. In the middle of its second
# block, the first process of NODE does WHAT. The other nodes pause after about 200 pushes until
# then, so that they cannot finish the job first. If NODE is -1, no node pauses.
PROBE = """#include <hemiola/hemiola.h>
#include <unistd.h>
#include <csignal>
#include <fstream>
int main(int argc, char** argv) try {
  const std::string what = argv[1];
  const int node = atoi(argv[2]);
  const auto work = [&](hemiola::Run& run) {
    auto table = run.table("table", {.rows = 20, .exactly_once = true});
    int pushes = 0;
    for (auto block : run.blocks(1000, 10)) {
      for (size_t n : block) {
        table.push({n % 20}, {1}), run.step();
        if (++pushes != 15 || run.id() != node || access("done", F_OK) == 0) continue;
        std::ofstream("done");
        if (what == "kill_with_launcher") {
          int launcher = 0;
          while (!(std::ifstream("launcher") >> launcher)) usleep(1000);
          kill(launcher, SIGKILL);
        }
        if (what.starts_with("kill")) raise(SIGKILL);
        if (what == "exit") _exit(7);
        if (what == "error") throw hemiola::Error("mine", hemiola::ErrorCode::diverged);
        if (what.ends_with("exception")) throw std::runtime_error("mine");
      }
      while (node >= 0 && pushes > 200 && access("done", F_OK) != 0) usleep(1000);
    }
    run.once([&] { puts(table.values() == std::vector<float>(20, 50) ? "right" : "wrong"); });
  };
  const hemiola::Config config{.settings = {argv + 3, argv + argc}, .output = {.quiet = true}};
  if (!what.starts_with("join")) return hemiola::run(config, work), what == "fail_later" ? 9 : 0;
  hemiola::Run run = hemiola::join(config);
  work(run);
  if (what != "join_without_finish") run.finish();
  if (what == "join_twice") hemiola::join(config).finish();
} catch (const std::exception& error) {
  puts(std::string(to_string(hemiola::code_of(error))).c_str());
  return hemiola::exit_code(hemiola::code_of(error));
}"""

# Replaces the command line for the built-in models: its arguments are the settings of a job.
TRAINER = """#include "job/job_text.h"
#include "trainer/trainer.h"
int main(int argc, char** argv) {
  const std::vector<std::string> settings(argv + 1, argv + argc);
  const hemiola::Job job = hemiola::make_job(hemiola::JobText(settings));
  hemiola::run(hemiola::config_for(job), hemiola::training_program(job));
}"""

# Parsing the API is most of the time that a small program takes to compile.
SHARED_HEADER = """
target_precompile_headers(count PRIVATE <hemiola/hemiola.h>)
foreach(name ratings stream two_towers dense mine probe)
  target_precompile_headers(${name} REUSE_FROM count)
endforeach()
"""

SSH = """#!/bin/sh
while [ "${1#-}" != "$1" ]; do shift; done
echo "$1" >> hosts
shift
exec sh -c "$*"
"""


def call(*args, **more):
    done = subprocess.run(list(map(str, args)), text=True, capture_output=True, timeout=1200,
                          **more)
    assert done.returncode == 0, done.stdout + done.stderr
    return done.stdout


@pytest.fixture(scope="module")
def prefix(request, tmp_path_factory):
    """The installed package, after it was moved to another place."""
    folder = tmp_path_factory.mktemp("package")
    build = pathlib.Path(request.config.getoption("--program")).parent
    call("cmake", "--install", build, "--component", "library", "--prefix", folder / "first")
    return (folder / "first").rename(folder / "moved")


def build_project(source, prefix, optimisation):
    call("cmake", "-GNinja", "-B", "build", f"-DCMAKE_PREFIX_PATH={prefix}",
         "-DCMAKE_BUILD_TYPE=Release", f"-DCMAKE_CXX_FLAGS_RELEASE={optimisation}", cwd=source)
    call("cmake", "--build", "build", "-j1", cwd=source)
    return source / "build"


@pytest.fixture(scope="module")
def built(prefix, tmp_path_factory):
    """A folder with the examples, the tutorial's code, the probe, and data for them."""
    source = shutil.copytree(EXAMPLES, tmp_path_factory.mktemp("examples") / "source")
    assert len(SNIPPETS) == 5
    with open(source / "CMakeLists.txt", "a") as project:
        for name, text in {"mine": TUTORIAL.format(*SNIPPETS), "probe": PROBE}.items():
            (source / f"{name}.cc").write_text(text)
            project.write(PROJECT.replace("mine", name))
        project.write(SHARED_HEADER)
    folder = build_project(source, prefix, "-O1 -ftree-vectorize")
    # Users like the items of their own genre, and mostly rate those.
    rng = random.Random(1)
    with open(folder / "ratings.tsv", "w") as ratings:
        for user in range(1000):
            for _ in range(100):
                item = rng.randrange(100) * 4 + (user + (rng.random() < 0.3)) % 4
                print(user, item, 5 if item % 4 == user % 4 else 2, sep="\t", file=ratings)
    (folder / "movies").write_text("".join(f"{i}::Film::g{i % 4}|all\n" for i in range(400)))
    return folder


@pytest.fixture
def here(prefix, built, tmp_path):
    """The installed `hemiola`, in a folder with links to the programs and their data."""
    for name in "count ratings stream two_towers dense mine probe ratings.tsv movies".split():
        (tmp_path / name).symlink_to(built / name)
    return Hemiola(str(prefix / "bin/hemiola"), tmp_path)


@pytest.fixture
def start(here):
    """Starts `hemiola run` in the background, with events and the run folder `out`."""
    started = []

    def start_job(*args):
        started.append(here.start("run", EVENTS, "--out=out", *args, stdout=subprocess.DEVNULL))
        wait_until(lambda: here.events("epoch_finished"), while_running=started[-1:])
        return started[-1]

    yield start_job
    for process in started:
        kill_and_wait(process)


def run(here, command):
    """Runs a command line that must succeed, and returns its output."""
    path = f"{pathlib.Path(here.program).parent}:{os.environ['PATH']}"
    return call(*shlex.split(command), cwd=here.folder, env=here.environment({"PATH": path}))


def process_of(job, rank):
    variable = f"HEMIOLA_NODE={rank}".encode()
    return next(pid for pid in children(local_agent_of(job.pid)) if variable in
                pathlib.Path(f"/proc/{pid}/environ").read_bytes().split(b"\0"))


def interrupt(job):
    job.send_signal(signal.SIGINT)
    errors = job.communicate(timeout=120)[1]
    assert job.returncode == 130, errors


def check_epochs(summary, count, samples):
    assert [(e["epoch"], e["samples"]) for e in summary["epochs"]] == [
        (epoch + 1, samples) for epoch in range(count)]


# ---- The package

def test_the_package_has_the_program_the_public_headers_and_the_engine(prefix):
    def headers(folder):
        return {path.relative_to(folder) for path in folder.rglob("*") if path.is_file()}

    assert headers(prefix / "include") == headers(ROOT / "include")
    assert {path.stem.removeprefix("libhemiola_") for path in prefix.rglob("*.a")} == {
        path.parent.name for path in ROOT.glob("hemiola/*/folder.cmake")}
    assert "0.6." in call(prefix / "bin/hemiola", "--version")


def test_the_installed_headers_are_self_contained(prefix):
    include = prefix / "include"
    unit = "".join(f"#include <{path.relative_to(include)}>\n"
                   for path in sorted(include.rglob("*.h")))
    call("c++", "-std=c++23", "-fsyntax-only", "-DHEMIOLA_SIMD=baseline", f"-I{include}", "-xc++",
         "-", input=unit)


def test_mf_and_kge_build_against_the_package_alone(prefix, tmp_path):
    apps = shutil.copytree(ROOT / "apps", tmp_path / "apps")
    models = apps / "models/list.h"
    models.write_text(re.sub(r"(?m)(#define HEMIOLA_MODELS\(model\))(.*\\\n)*.*",
                             r"\1 model(mf) model(kge)", models.read_text()))

    def unit(name, *patterns):
        (tmp_path / name).write_text("".join(
            f'#include "{path}"\n' for pattern in patterns for path in sorted(apps.glob(pattern))
            if not path.name.endswith(("_test.cc", "simd.cc"))))

    unit("data.cc", "data/*.cc", *(f"data/{folder}/*.cc" for folder in (
        "cache", "files", "generated", "graphs", "ratings")), "data/detection/column*.cc")
    unit("models.cc", "models/*.cc", "models/mf/*.cc", "models/ranking/plain.cc")
    unit("trainer.cc", "models/kge/*.cc", "job/job*.cc", "job/catalogue.cc", "trainer/*.cc")
    with open(tmp_path / "trainer.cc", "a") as trainer:
        trainer.write(TRAINER)
    (tmp_path / "CMakeLists.txt").write_text(PROJECT.replace(
        "mine.cc", "data.cc models.cc trainer.cc") + """
        include_directories(apps)
        target_link_libraries(mine PRIVATE z bz2 zstd -Wl,--gc-sections)
        set(sets baseline)
        if(CMAKE_SYSTEM_PROCESSOR MATCHES "x86_64")
          set(sets baseline avx2 avx512)
          set(avx2 -mavx2 -mfma)
          set(avx512 -mavx512f -mavx512vl ${avx2})
        endif()
        foreach(set ${sets})
          add_library(${set} OBJECT apps/models/mf/simd.cc apps/models/kge/simd.cc
                      apps/models/ranking/simd.cc)
          target_compile_options(${set} PRIVATE -DHEMIOLA_SIMD=${set} ${${set}})
          target_link_libraries(${set} PRIVATE hemiola::hemiola)
          target_link_libraries(mine PRIVATE ${set})
        endforeach()
        """)
    program = build_project(tmp_path, prefix, "-O0 -ffunction-sections") / "mine"
    (tmp_path / "triples.tsv").write_text("".join(
        f"e{n}\tplus{step}\te{(n + step) % 200}\n" for n in range(200) for step in range(1, 9)))
    for model, *data in (("mf", "data.kind=synthetic", "data.examples=20000"),
                         ("kge", "data.kind=triples", "data.train=triples.tsv")):
        call(program, f"job.name={model}", f"model.kind={model}", "model.dim=8", "train.epochs=3",
             *data, cwd=tmp_path)
        epochs = json.loads((tmp_path / f"runs/{model}/1/summary.json").read_text())["epochs"]
        assert len(epochs) == 3 and epochs[2]["loss"] < epochs[0]["loss"]


@pytest.mark.parametrize("way", [
    f"add_subdirectory({ROOT} hemiola)",
    f"include(FetchContent)\nFetchContent_Declare(hemiola SOURCE_DIR {ROOT})\n"
    "FetchContent_MakeAvailable(hemiola)"], ids=["subdirectory", "fetched"])
def test_hemiola_can_be_built_as_part_of_another_cmake_project(tmp_path, way):
    """Compiles only the program and one of Hemiola's targets; a full build would take minutes."""
    shutil.copy(EXAMPLES / "count.cc", tmp_path / "mine.cc")
    (tmp_path / "CMakeLists.txt").write_text(re.sub(r"find_package.*", way, PROJECT))
    call("cmake", "-GNinja", "-B", "build", cwd=tmp_path)
    call("ninja", "CMakeFiles/mine.dir/mine.cc.o", "hemiola_kernels_baseline",
         cwd=tmp_path / "build")
    commands = call("ninja", "-t", "commands", cwd=tmp_path / "build")
    assert re.search(r"-o mine .*libhemiola_runtime", commands) and "_test" not in commands
    assert re.search(r"-O2 .*hemiola_table", commands)


def test_the_libraries_of_a_conda_environment_without_the_compiler_are_ignored(tmp_path,
                                                                               monkeypatch):
    package = tmp_path / "conda/lib/cmake/fmt"
    package.mkdir(parents=True)
    (package / "fmt-config-version.cmake").write_text('message(FATAL_ERROR "this is conda\'s fmt")')
    (package / "fmt-config.cmake").touch()
    monkeypatch.setenv("CONDA_PREFIX", str(tmp_path / "conda"))
    monkeypatch.setenv("PATH", str(tmp_path / "conda/bin"), prepend=os.pathsep)
    call("cmake", "-GNinja", "-DHEMIOLA_TESTS=OFF", ROOT, cwd=tmp_path)


# ---- The tutorial and the examples

def test_the_commands_of_the_tutorial_run_as_written(here):
    commands = "".join(re.findall(r"(?s)```sh\n(.*?)```", PAGE)).splitlines()
    printed = [run(here, command) for command in commands]
    assert printed[:2] == ["20000 squares end in 6\n"] * 2
    assert "curl" not in call("ldd", here.folder / "count")
    resumed = here.summary("runs/ratings")
    check_epochs(resumed, 6, 90_000)
    assert (resumed["nodes"], resumed["resumed"]["epoch"]) == (2, 3)
    assert here.summary("runs/dense")["workers"] == 4
    kinds = [event["event"] for event in here.events()]
    assert [kinds.count(kind) for kind in ("run_started", "epoch_finished", "run_finished")] == [
        1, 100, 1]
    assert here.summary("runs/stream")["final"]["loss"] < 0.3


def test_the_code_of_the_tutorial_learns(here):
    run(here, "./mine")
    for folder in "1", "sim/1", "2":
        summary = here.summary(f"runs/mine/{folder}")
        check_epochs(summary, 10, 20_000)
        assert summary["final"]["loss"] < 0.1


@pytest.mark.parametrize("program, metric, bound, examples", [
    ("./two_towers ratings.tsv movies", "auc", 0.75, 90_000), ("./dense", "accuracy", 0.9, 64_000)],
    ids=["towers", "net"])
@pytest.mark.parametrize("scheme", ["shared", "ssp(3)", "gossip"])
def test_an_example_learns_also_when_a_node_fails_half_way(here, program, metric, bound, examples,
                                                           scheme):
    def learn(launcher, settings):
        run(here, f"{launcher} {program} sync.scheme={scheme} {settings}")
        summary = here.summary("runs/" + program.split()[0] + "/sim" * ("sim" in settings))
        assert summary["final"]["metrics"][metric] > bound
        check_epochs(summary, 8, examples)
        return summary

    if scheme == "shared":
        learn("", "cluster.workers=2")
        return
    learn("hemiola run -n 3", "")
    seconds = learn("", "sim cluster.nodes=8")["seconds"]
    assert learn("", f"sim cluster.nodes=8 kill={seconds / 2}")["survived"]["nodes_lost"] == 1


def test_the_matrix_factorisation_is_short_and_self_contained():
    text = (EXAMPLES / "ratings.cc").read_text()
    assert len(text.splitlines()) <= 100 and '#include "' not in text


@pytest.mark.parametrize("launcher", ["", "hemiola run -n 4",
                                      "hemiola run -n 2 sync.scheme=ssp(3)"],
                         ids=["alone", "rotate", "ssp"])
def test_the_matrix_factorisation_learns(here, launcher):
    run(here, f"{launcher} ./ratings ratings.tsv")
    summary = here.summary("runs/ratings")
    check_epochs(summary, 20, 90_000)
    assert summary["final"]["metrics"]["rmse"] < 0.4


def test_the_matrix_factorisation_learns_real_ratings(here):
    compressed = ROOT.parent / "shared/data/ml-1m/ratings.tsv.zst"
    if not compressed.exists():
        pytest.skip("../shared/data/ml-1m is not here")
    call("zstd", "-qd", compressed, "-o", here.folder / "ml.tsv")
    for launcher in "", "hemiola run -n 4":
        run(here, f"{launcher} ./ratings ml.tsv")
        summary = here.summary("runs/ratings")
        check_epochs(summary, 20, 900_183)
        assert summary["final"]["metrics"]["rmse"] < 0.875


# ---- Failures, stopping and resizing. These jobs run until they are interrupted.

@pytest.mark.parametrize("rank", [0, 2], ids=["leader", "follower"])
def test_the_matrix_factorisation_survives_a_kill_and_resumes_after_ctrl_c(here, start, rank):
    job = start("-n", "4", "./ratings", "ratings.tsv", "1000000")
    os.kill(process_of(job, rank), signal.SIGKILL)
    here.wait_for_nodes(job, nodes=4, nodes_lost=1)
    interrupt(job)
    [stopped] = here.events("run_finished")
    assert stopped["ended_early"] and stopped["nodes_lost"] == 1
    epochs = stopped["epochs"] + 20
    run(here, f"hemiola run -n 3 --out=out --resume ./ratings ratings.tsv {epochs}")
    summary = here.summary("out")
    assert summary["resumed"]["epoch"] == stopped["epochs"]
    assert summary["final"]["metrics"]["rmse"] < 0.4
    check_epochs(summary, epochs, 90_000)


@pytest.mark.parametrize("rank", [0, 2], ids=["leader", "follower"])
def test_a_loop_with_its_own_clock_survives_a_kill_and_resumes_after_ctrl_c(here, start, rank):
    job = start("-n", "3", "./stream", "1000000")
    os.kill(process_of(job, rank), signal.SIGKILL)
    here.wait_for_nodes(job, nodes=3, nodes_lost=1)
    interrupt(job)
    rounds = here.events("run_finished")[0]["epochs"] + 5
    run(here, f"hemiola run -n 2 --out=out --resume ./stream {rounds}")
    summary = here.summary("out")
    assert summary["resumed"]
    assert [e["metrics"]["rounds"] for e in summary["epochs"]] == list(range(1, rounds + 1))


def test_ctrl_c_stops_a_program_that_has_no_launcher(here):
    job = subprocess.Popen(["./ratings", "ratings.tsv", "1000000"], cwd=here.folder,
                           env=here.environment(), stdout=subprocess.DEVNULL)
    try:
        wait_until(lambda: here.epochs_done("runs/ratings") > 0, while_running=[job])
        interrupt(job)
    finally:
        kill_and_wait(job)
    epochs = len(here.summary("runs/ratings")["epochs"])
    run(here, f"hemiola run -n 1 --resume ./ratings ratings.tsv {epochs + 1}")
    assert here.summary("runs/ratings")["resumed"]["epoch"] == epochs


@pytest.mark.parametrize("program", [["./ratings", "ratings.tsv"], ["./stream"]],
                         ids=["blocks", "stream"])
def test_nodes_join_and_leave_on_request(here, start, program):
    job = start("-n", "2", "--max-nodes", "8", *program, "1000000")
    run(here, "hemiola join --out out")
    here.wait_for_nodes(job, nodes=3, nodes_joined=1)
    run(here, "hemiola leave --out out")
    here.wait_for_nodes(job, nodes=2, nodes_left=1, nodes_lost=0)
    interrupt(job)


@pytest.mark.parametrize("what", ["kill", "exit", "exception", "join_exception"])
@pytest.mark.parametrize("node", [0, 2])
def test_a_count_is_exact_when_a_node_fails_in_a_block(here, what, node):
    printed = run(here, f"hemiola run -n 4 {EVENTS} ./probe {what} {node}").split()
    assert printed.count("right") == 1 and "wrong" not in printed
    assert [event["nodes_lost"] for event in here.events("run_finished")] == [1]


def start_tasks(here, count, *args):
    port = free_port()
    return [here.start("run", "cluster.admit=all", *args, env=task_environment(rank, count, port))
            for rank in range(count)]


def test_a_count_is_exact_after_a_node_has_failed_together_with_the_launcher(here):
    """An emergency checkpoint, which is written after 3 seconds, would have half-done blocks."""
    tasks = start_tasks(here, 3, "--out=out", "cluster.patience_s=5", "./probe",
                        "kill_with_launcher", "0")
    here.write("launcher", str(tasks[0].pid))
    outputs = [task.communicate(timeout=120) for task in tasks]
    assert [task.returncode for task in tasks] == [-signal.SIGKILL, 75, 75], outputs
    printed = run(here, "hemiola run -n 2 --out=out --resume=auto ./probe nothing -1").split()
    assert printed.count("right") == 1 and "wrong" not in printed


@pytest.mark.parametrize("what, node, status, code", [
    ("error", 1, 1, "diverged"), ("join_without_finish", -1, 1, "invalid_input"),
    ("fail_later", -1, 9, "job_failed")])
def test_a_failure_of_the_user_program_ends_the_job(here, what, node, status, code):
    done = here.run("run", "-n", "3", EVENTS, "./probe", what, str(node))
    assert (done.returncode, here.failure_codes()) == (status, {code}), done.stderr


def test_a_launched_process_takes_part_in_only_one_job(here):
    done = here.run("run", "-n", "2", "./probe", "join_twice", "-1")
    assert done.returncode == 1 and set(done.stdout.split()) == {"right", "invalid_input"}


def test_missing_data_fail_the_job(here):
    for launcher in [], [here.program, "run", "-n", "3"]:
        done = subprocess.run([*launcher, "./ratings", "absent.tsv"], cwd=here.folder, text=True,
                              env=here.environment(), capture_output=True, timeout=120)
        assert done.returncode == 1 and "absent.tsv" in done.stderr, done.stderr


# ---- Launchers

def test_hosts_are_reached_over_ssh_and_a_killed_node_is_replaced(here):
    pathlib.Path(here.write("ssh", SSH)).chmod(0o755)
    assert run(here, "hemiola run --hosts localhost,127.0.0.1 -n 3 --ssh ./ssh cluster.admit=all "
               "./probe kill 1").endswith("] right\n")
    hosts = sorted((here.folder / "hosts").read_text().split())
    assert hosts == ["127.0.0.1", "localhost"]


def test_the_tasks_of_a_scheduler_run_a_program_together(here):
    tasks = start_tasks(here, 3, "./probe", "join", "-1")
    assert [task.communicate(timeout=120)[0] for task in tasks] == ["right\n", "", ""]
    assert [task.returncode for task in tasks] == [0, 0, 0]
    assert here.summary("runs/probe")["nodes"] == 3


@pytest.mark.parametrize("env", [
    task_environment(1, 3, 29500), {"OMPI_COMM_WORLD_RANK": "1", "OMPI_COMM_WORLD_SIZE": "3"},
    {"SLURM_PROCID": "1", "SLURM_NTASKS": "3", "SLURM_JOB_ID": "7", "SLURM_JOB_NODELIST": "a"}],
    ids=["torchrun", "mpirun", "srun"])
def test_a_program_that_a_scheduler_starts_without_an_agent_names_the_command(here, env):
    done = subprocess.run(["./ratings", "ratings.tsv"], cwd=here.folder, env=env, text=True,
                          capture_output=True, timeout=120)
    assert done.returncode == 1 and "hemiola run" in done.stderr, done.stderr
    assert not (here.folder / "runs").exists()


def test_hemiola_run_starts_any_command_line(hemiola):
    done = hemiola.run("run", "-n", "2", "sh", "-c", "echo $HEMIOLA_NODE/$HEMIOLA_NODES $0 $1",
                       "-n", "train")
    assert sorted(done.stdout.splitlines()) == ["0/2 -n train", "1/2 -n train"]
    done = hemiola.run("run", "-n", "3", "sh", "-c", "[ $HEMIOLA_NODE = 1 ] && exit 7; sleep 1000")
    assert done.returncode == 7 and "node 1" in done.stderr
    done = hemiola.run("run", "-n", "2", "./none")
    assert done.returncode != 0 and "./none" in done.stderr
    assert "hemiola train" in hemiola.refused("run", hemiola.job, "--hosts=a", status=2)
    done = hemiola.run("run", "-n", "2", EVENTS, hemiola.program, "train", hemiola.job)
    assert done.returncode == 0 and [e["nodes"] for e in hemiola.events("run_started")] == [2]
    waiting = hemiola.start("run", "-n", "2", "sh", "-c", "echo; sleep 1000")
    waiting.stdout.readline()
    os.kill(waiting.pid, signal.SIGTERM)
    waiting.communicate(timeout=30)
    assert waiting.returncode == 143
