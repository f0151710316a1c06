"""The installed library: the examples and the tutorial are built against it, and run."""

import os
import pathlib
import random
import re
import shutil
import signal
import subprocess
import time

import pytest
from conftest import ROOT, Hemiola, free_port

PAGE = (ROOT / "docs/guides/own-programs.md").read_text()
SNIPPETS = re.findall(r"(?s)```cpp\n(.*?)```", PAGE)
PROJECT = re.search(r"(?s)```cmake\n(.*?)```", PAGE)[1]

TUTORIAL = """#include <hemiola/hemiola.h>
int main(int argc, char** argv) {{
  const size_t n_users = 101, n_items = 97;
  std::vector<int> user, item;
  std::vector<float> stars, learnt;
  for (int n = 0; n < 20000; ++n) {{
    user.push_back(n % n_users), item.push_back(n % n_items);
    stars.push_back(user[n] % 2 == item[n] % 2 ? 4.5 : 2.5);
  }}
  const auto work = [&](hemiola::Worker& w) {{ {4} {1} {2} }};
  {3} {5}
  return learnt.size() != n_items * 16 || result.nodes_lost != 1;
}}"""

# Two jobs that count. The first process of node argv[1] kills itself in job argv[2].
TWO_JOBS = """#include <hemiola/hemiola.h>
#include <csignal>
int main(int, char** argv) {
  const char* restarts = getenv("HEMIOLA_RESTARTS");
  for (int job : {0, 1}) {
    hemiola::run({.settings = {argv + 3, argv + 5}}, [&](hemiola::Worker& w) {
      auto t = w.table("t", {.rows = 20, .exact = true});
      int pushes = 0;
      for (auto block : w.blocks(1000, 10)) {
        for (size_t n : block) {
          t.push({n % 20}, {1}), w.tick(), usleep(1000);
          if (++pushes == 105 && w.id() == atoi(argv[1]) && job == atoi(argv[2]))
            if (*restarts == '0') raise(SIGKILL);
        }
      }
      w.once([&] { puts(t.values() == std::vector<float>(20, 50) ? "right" : "wrong"); });
    });
  }
}"""
PLAIN = ["job.seed=1", "job.seed=1"]


def call(*words, **more):
    done = subprocess.run(list(map(str, words)), text=True, capture_output=True, timeout=600,
                          **more)
    assert done.returncode == 0, done.stdout + done.stderr
    return done.stdout + done.stderr


@pytest.fixture(scope="module")
def built(request, tmp_path_factory):
    folder = tmp_path_factory.mktemp("library")
    build = pathlib.Path(request.config.getoption("--program")).parent
    call("cmake", "--install", build, "--component", "library", "--prefix", folder / "first")
    (folder / "first").rename(folder / "moved")
    source = shutil.copytree(ROOT / "examples/library", folder / "source")
    for name, text in {"mine": TUTORIAL.format(*SNIPPETS), "two_jobs": TWO_JOBS}.items():
        (source / f"{name}.cc").write_text(text)
        with open(source / "CMakeLists.txt", "a") as project:
            project.write(PROJECT.replace("mine", name))
    call("cmake", "-GNinja", "-S", source, "-B", folder, f"-DCMAKE_PREFIX_PATH={folder}/moved")
    call("cmake", "--build", folder, "-j1")
    # Users like the items of their own genre, and mostly rate those.
    draw = random.Random(1)
    with open(folder / "r.tsv", "w") as ratings:
        for user in range(1000):
            for _ in range(100):
                item = draw.randrange(100) * 4 + (user + (draw.random() < 0.3)) % 4
                print(user, item, 5 if item % 4 == user % 4 else 2, sep="\t", file=ratings)
    (folder / "movies").write_text("".join(f"{i}::Film::g{i % 4}|all\n" for i in range(400)))
    return folder


def test_the_tutorial_runs_as_written(built):
    assert SNIPPETS[0] == (ROOT / "examples/library/count.cc").read_text()
    assert call(built / "count") == "20000 squares end in 6\n"
    assert "curl" not in call("ldd", built / "count")
    losses = re.findall(r"epoch 9: loss (\S+)", call(built / "mine"))
    assert len(losses) == 2 and all(float(loss) < 0.1 for loss in losses)


@pytest.mark.parametrize("words, good, examples", [
    (["./ratings", "r.tsv"], lambda rmse: rmse < 0.4, 20 * 90_000),
    (["./two_towers", "r.tsv", "movies"], lambda auc: auc > 0.75, 8 * 90_000),
    (["./dense"], lambda accuracy: accuracy > 0.9, 8 * 64_000)], ids=["mf", "towers", "net"])
@pytest.mark.parametrize("scheme", ["shared", "ssp(3)", "gossip"])
def test_an_example_learns_also_when_a_node_dies_half_way(built, words, good, examples, scheme):
    def learn(*settings):
        said = call(*words, f"sync.scheme={scheme}", *settings, cwd=built)
        quality, seen = re.search(r"(\S+) after (\d+) examples", said).groups()
        assert good(float(quality)) and int(seen) == examples, said
        return map(float, re.search(r"(\S+) s, (\d+) nodes lost", said).groups())

    learn("cluster.workers=2" if scheme == "shared" else "cluster.nodes=3")
    if scheme != "shared":
        seconds, _ = learn("sim", "cluster.nodes=8")
        _, lost = learn("sim", "cluster.nodes=8", f"kill={seconds / 2}")
        assert lost == 1


def test_the_loop_learns_real_ratings(built):
    packed = ROOT.parent / "shared/data/ml-1m/ratings.tsv.zst"
    if not packed.exists():
        pytest.skip("../shared/data/ml-1m is not here")
    call("zstd", "-qd", packed, "-o", built / "ml.tsv")
    for settings in [], ["sim", "cluster.nodes=8", "kill=0.25"]:
        said = call("./ratings", "ml.tsv", *settings, cwd=built)
        assert float(re.search(r"rmse (\S+) after 18003660 ", said)[1]) < 0.875


@pytest.mark.parametrize("node, job", [(0, 0), (2, 0), (0, 1), (1, 1)])
def test_our_launcher_replaces_any_node(built, node, job):
    said = call(built / "moved/bin/hemiola", "run", "-n", 4, built / "two_jobs", node, job, *PLAIN)
    assert said == ("right\nright\n"
                    f"hemiola: node {node} ended with signal 9 (Killed); started again\n")


@pytest.mark.parametrize("rank, size", [
    ("RANK", "WORLD_SIZE"), ("SLURM_PROCID", "SLURM_NTASKS"), ("JOB_COMPLETION_INDEX", "UNUSED"),
    ("OMPI_COMM_WORLD_RANK", "OMPI_COMM_WORLD_SIZE")])
def test_it_takes_its_place_under_other_launchers(built, rank, size):
    at = f"cluster.rendezvous=tcp:127.0.0.1:{free_port()}"
    nodes = [subprocess.Popen([built / "two_jobs", "9", "9", at, "cluster.nodes=3"], text=True,
                              env={rank: str(n), size: "3"}, stdout=subprocess.PIPE)
             for n in range(3)]
    assert [node.communicate(timeout=120)[0] for node in nodes] == ["right\nright\n", "", ""]
    assert [node.returncode for node in nodes] == [0, 0, 0]


def test_a_node_waits_while_another_job_has_the_address(built):
    at = f"cluster.rendezvous=tcp:127.0.0.1:{free_port()}"

    def start(rank, name):
        return subprocess.Popen([built / "two_jobs", "9", "9", at, f"job.name={name}"],
                                env={"RANK": str(rank), "WORLD_SIZE": "2"})

    last, early = start(0, "last"), start(1, "next")
    time.sleep(1)
    last.kill(), last.wait()
    assert [start(0, "next").wait(120), early.wait(120)] == [0, 0]


def test_our_launcher_starts_any_command_line(hemiola):
    done = hemiola.run("run", "-n", "2", "sh", "-c", "echo $RANK/$WORLD_SIZE $0 $1", "-n", "train")
    assert sorted(done.stdout.splitlines()) == ["0/2 -n train", "1/2 -n train"]
    done = hemiola.run("run", "-n", "3", "sh", "-c", "[ $RANK = 1 ] && exit 7; sleep 1000")
    assert (done.returncode, done.stderr) == (7, "hemiola: node 1 ended with exit code 7\n")
    assert "cannot start ./none" in hemiola.run("run", "-n", "2", "./none").stderr
    assert "hemiola train" in hemiola.refused("run", hemiola.job, "--hosts=a", status=2)
    assert "2 nodes" in hemiola.run("run", "-n", "2", hemiola.program, "train", hemiola.job).stdout
    waiting = hemiola.start("run", "-n", "2", "sh", "-c", "echo; sleep 1000")
    waiting.stdout.readline()
    os.kill(waiting.pid, signal.SIGTERM)
    waiting.communicate(timeout=30)
    assert waiting.returncode == 143


@pytest.mark.parametrize("how", ["sync.scheme=bsp", "sync.placement=intent", "sync.scheme=gossip",
                                 "sync.scheme=merge", "sync.placement=relocate"])
def test_a_model_of_ones_own_has_the_command_line(built, tmp_path, how):
    mine = Hemiola(built / "own_model", tmp_path)
    draw = random.Random(1)
    pairs = [(draw.randrange(200), draw.randrange(200)) for _ in range(20000)]
    mine.job = mine.write("job.csv", "user,item,rating\n" + "".join(
        f"u{u},i{i},{1 + u % 3 + i % 3}\n" for u, i in pairs))
    words = ["model.kind=biases", how, "--nodes=2"]
    mine.train(*words, "train.epochs=2")
    assert "epoch 3/12" in mine.train(*words, "train.epochs=12", "--resume").stdout
    said = call(mine.program, "predict", "job", "--user=u2", "--item=i2", cwd=tmp_path)
    assert float(said.split()[-2]) == pytest.approx(5, abs=0.1)
    call(mine.program, "export", "job", "--to=npy", cwd=tmp_path)
    assert "result:  biases" in call(mine.program, "sim", mine.job, *words, "train.epochs=2",
                                     cwd=tmp_path)


@pytest.mark.parametrize("way", [
    f"add_subdirectory({ROOT} hemiola)",
    f"include(FetchContent)\nFetchContent_Declare(hemiola SOURCE_DIR {ROOT})\n"
    "FetchContent_MakeAvailable(hemiola)"], ids=["subdirectory", "fetched"])
def test_it_is_part_of_another_project(tmp_path, way):
    """Compiles the program and one folder of ours; all of them would take minutes."""
    (tmp_path / "mine.cc").write_text(SNIPPETS[0])
    (tmp_path / "CMakeLists.txt").write_text(re.sub(r"find_package.*", way, PROJECT))
    call("cmake", "-GNinja", "-B", "build", cwd=tmp_path)
    call("ninja", "CMakeFiles/mine.dir/mine.cc.o", "hemiola_kernels_baseline",
         cwd=tmp_path / "build")
    commands = call("ninja", "-t", "commands", cwd=tmp_path / "build")
    assert re.search(r"-o mine .*libhemiola_guest", commands) and "_test" not in commands
    assert re.search(r"-O2 .*hemiola_table", commands)
