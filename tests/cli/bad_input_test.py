"""Each kind of bad input produces one clear sentence and the right exit code."""

import gzip
import os
import resource
import socket

import pytest

from conftest import ROOT, free_port, kill_and_wait, task_environment, wait_until


def ratings_job(hemiola, name, text, more=""):
    hemiola.write(name, text)
    return hemiola.write("data.toml", f'[data]\nkind = "ratings"\ntrain = "{name}"\n{more}')


def test_an_unknown_key_is_reported_with_the_nearest_name(hemiola):
    job = hemiola.write("a.toml", '[sync]\nschem = "bsp"\n')
    assert hemiola.refused("train", job) == (
        f"unknown key `sync.schem` in {job}:2: did you mean `sync.scheme`?")
    assert hemiola.refused("train", hemiola.job, "train.epoch=3") == (
        "unknown key `train.epoch` in the command line: did you mean `train.epochs`?")


def test_unknown_section(hemiola):
    job = hemiola.write("a.toml", "[models]\n")
    assert hemiola.refused("train", job) == (
        f"unknown section [models] in {job}:1: did you mean [model]?")


def test_wrong_type_and_wrong_range(hemiola):
    job = hemiola.write("a.toml", '[train]\nepochs = "many"\n')
    assert hemiola.refused("train", job) == (
        f'`train.epochs` in {job}:2 is the string "many", but must be a whole number from 0 '
        'to 1e+06')
    assert "must be a whole number from 1 to 4096" in hemiola.refused(
        "train", hemiola.job, "--nodes", "5000")
    assert "train.learning_rate" in hemiola.refused("train", hemiola.job, "train.learning_rate=-1")


TEXT = ["model.kind=word2vec", "data.kind=text", "data.train=words.txt"]
SPARSE = ["model.kind=linear", "data.kind=synthetic", "data.generator=sparse"]


@pytest.mark.parametrize("data, setting, valid", [
    (TEXT, "model.dim=4097", "from 1 to 4096"),
    (TEXT, "model.negatives=0", "from 1 to 63"),
    (TEXT, "model.negatives=64", "from 1 to 63"),
    (TEXT, "model.window=256", "from 1 to 255"),
    (SPARSE, "data.noise=0.6", "from 0 to 0.5")])
def test_a_setting_is_refused_with_the_range_that_training_accepts(hemiola, data, setting, valid):
    hemiola.write("words.txt", "a b c\n" * 10)
    message = hemiola.refused("train", hemiola.write("a.toml", ""), *data, setting, "--quiet")
    assert f"`{setting.partition('=')[0]}`" in message and message.endswith(valid)


def test_broken_toml(hemiola):
    job = hemiola.write("a.toml", "[train]\nepochs =\n")
    assert hemiola.refused("train", job).startswith(f"{job}:2 is not TOML: ")


def test_an_unknown_scheme_is_rejected_with_the_valid_choices(hemiola):
    message = hemiola.refused("train", hemiola.job, "sync.scheme=allredoce")
    assert "allredoce" in message and "essp(N)" in message and "async" in message \
        and "gossip" in message


def test_invalid_settings_of_an_averaging_scheme_are_explained(hemiola):
    message = hemiola.refused("train", hemiola.job, "sync.scheme=groups(4, 5)")
    assert message.endswith("write groups(M) or groups(M, S) with 1 < S <= M, or groups")
    message = hemiola.refused("train", hemiola.job, "sync.scheme=gossip", "sync.placement=intent")
    assert message == ('`sync.placement` in the command line applies only to sync.scheme = '
                       '"shared", "bsp", "ssp", "essp" or "async", not "gossip"; remove it')
    message = hemiola.refused("train", hemiola.job, "sync.scheme=gossip",
                              "sync.topology=file(edges)", "--nodes", "2")
    assert "cannot read edges, the file named in sync.topology" in message


def test_an_unsuitable_codec_is_rejected_with_the_reason_or_the_valid_choices(hemiola):
    message = hemiola.refused("train", hemiola.job, "sync.compress=bf16")
    assert 'sync.scheme = "shared" has only one node' in message
    message = hemiola.refused("train", hemiola.job, "sync.compress=topk(0.1)", "--nodes", "2")
    assert ('"topk(0.1)" needs an averaging scheme; exact steps and tables take quantise(8) or '
            "quantise(4), and tables also bf16 or quantise(2)") in message


def test_an_unknown_placement_or_sampling_is_rejected_with_the_valid_choices(hemiola):
    message = hemiola.refused("train", hemiola.job, "sync.placement=moving")
    assert "`moving`" in message and "relocate" in message and "intent" in message
    message = hemiola.refused("train", hemiola.job, "sync.sampling=random")
    assert "`random`" in message and "independent" in message and "pool(U, G)" in message


def test_strict_bsp_requires_static_placement(hemiola):
    message = hemiola.refused("train", hemiola.job, "sync.scheme=bsp strict",
                              "sync.placement=intent")
    assert message.startswith('`bsp strict` needs placement "static", but it is "intent"')


def graph_job(hemiola, train, more=""):
    hemiola.write("train.tsv", train)
    return hemiola.write("graph.toml", '[data]\nkind = "triples"\ntrain = "train.tsv"\n' + more +
                         '\n[model]\nkind = "kge"\ndim = 4\n')


@pytest.mark.parametrize("nodes", ["1", "3"])
@pytest.mark.parametrize("line", ["a\tr", "a", "a\tr\tb\tc", "\tr\tb", "a\t\tb", "a\tr\t"])
def test_a_malformed_triple_is_reported_with_its_file_and_line(hemiola, line, nodes):
    message = hemiola.refused("train", graph_job(hemiola, f"a\tr\tb\n{line}\n"), "--nodes", nodes,
                              "--quiet")
    assert "train.tsv:2: expected `head TAB relation TAB tail`, found `" in message


def test_a_malformed_triple_in_the_test_set_is_reported(hemiola):
    hemiola.write("test.tsv", "a\tr\tb\n\nb\tr\n")
    message = hemiola.refused("train", graph_job(hemiola, "a\tr\tb\n", 'test = "test.tsv"'),
                              "--quiet")
    assert "test.tsv:3: expected" in message


@pytest.mark.parametrize("text", ["", "\n\n"])
def test_graph_without_triples(hemiola, text):
    assert "train.tsv" in hemiola.refused("train", graph_job(hemiola, text), "--quiet")


def test_a_missing_validation_or_test_set_of_a_graph_is_reported(hemiola):
    job = graph_job(hemiola, "a\tr\tb\n", 'valid = "none.tsv"')
    message = hemiola.refused("train", job, "--quiet")
    assert "none.tsv" in message and "No such file" in message
    message = hemiola.refused("train", graph_job(hemiola, "a\tr\tb\n"), "train.evaluate_on=test",
                              "data.hold_out=0")
    assert message == 'train.evaluate_on = "test" needs `data.test`, which is missing'


def test_invalid_knowledge_graph_settings_are_rejected(hemiola):
    job = graph_job(hemiola, "a\tr\tb\n")
    assert '"complex", "distmult", "transe", "rotate" or "rescal"' in hemiola.refused(
        "train", job, "model.scorer=conve")
    assert "`model.dim`" in hemiola.refused("train", job, "model.dim=0")
    assert "`model.norm`" in hemiola.refused("train", job, "model.norm=3")
    assert "`model.dropout`" in hemiola.refused("train", job, "model.dropout=1")
    assert 'must be "softmax", "logistic" or "self_adversarial"' in hemiola.refused(
        "train", job, "model.loss=squared")
    assert 'must be "shared" or "own"' in hemiola.refused("train", job, "model.sharing=window")
    assert hemiola.refused("train", job, "sync.placements.relation=nups", "--quiet") == (
        "`sync.placements` names `relation`, but the tables of model kge are: `entities`, "
        "`relations`")


def text_job(hemiola, text, more=""):
    hemiola.write("text.txt", text)
    return hemiola.write("text.toml", '[data]\nkind = "text"\ntrain = "text.txt"\n' + more +
                         '\n[model]\nkind = "word2vec"\ndim = 4\n')


def test_text_without_a_word_that_is_common_enough(hemiola):
    assert "text.txt" in hemiola.refused("train", text_job(hemiola, "a b c\n"), "--quiet")


def test_malformed_or_missing_analogy_and_similarity_files_are_reported(hemiola):
    words = "a b c d " * 20
    hemiola.write("q.txt", ": section\na b c d\na b c\n")
    message = hemiola.refused("train", text_job(hemiola, words, 'analogies = "q.txt"'), "--quiet")
    assert "q.txt:3: " in message
    hemiola.write("s.txt", "a b 7\na b x\n")
    message = hemiola.refused("train", text_job(hemiola, words, 'similarity = "s.txt"'), "--quiet")
    assert "s.txt:2: " in message
    message = hemiola.refused("train", text_job(hemiola, words, 'similarity = "n*.txt"'), "--quiet")
    assert "n*.txt" in message


def test_an_unknown_data_set_or_an_unwritable_destination_is_reported(hemiola):
    assert hemiola.refused("data", "wordnt") == (
        "unknown data set `wordnt`: did you mean `wordnet`?")
    hemiola.write("file", "")
    message = hemiola.refused("data", "wordnet", "--out", "file/x")
    assert "file/x" in message or "apt-get install wordnet-base" in message


def test_missing_job_file(hemiola):
    assert hemiola.refused("train", "none.toml") == (
        "the job file none.toml cannot be read: No such file or directory")


@pytest.mark.parametrize("nodes", ["1", "4"])
def test_missing_data_file_is_reported_once(hemiola, nodes):
    job = hemiola.write("a.toml", '[data]\nkind = "ratings"\ntrain = "none.tsv"\n')
    message = hemiola.refused("train", job, "--nodes", nodes, "--quiet")
    assert "none.tsv" in message and "No such file" in message


@pytest.mark.parametrize("nodes", ["1", "4"])
def test_a_malformed_rating_is_reported_with_its_file_and_line(hemiola, nodes):
    job = ratings_job(hemiola, "r.tsv", "1\t1\t5\n1\t2\t4\n2\t3\tx\n")
    message = hemiola.refused("train", job, "--nodes", nodes, "--quiet")
    assert f"{hemiola.folder}/r.tsv:3: " in message


def test_broken_libsvm_line(hemiola):
    hemiola.write("a.svm", "1 1:1\n0 2:1 2:x\n")
    job = hemiola.write("a.toml", '[data]\nkind = "libsvm"\ntrain = "a.svm"\n'
                                  '[model]\nkind = "linear"\n')
    assert "a.svm:2: " in hemiola.refused("train", job, "--quiet")


def test_truncated_gz(hemiola):
    whole = gzip.compress(b"".join(b"%d\t%d\t3\n" % (i % 97, i % 89) for i in range(50_000)))
    job = ratings_job(hemiola, "r.tsv.gz", whole[: len(whole) // 2])
    message = hemiola.refused("train", job, "--quiet")
    assert "r.tsv.gz" in message


def test_empty_file(hemiola):
    job = ratings_job(hemiola, "r.tsv", "")
    assert "r.tsv" in hemiola.refused("train", job, "--quiet")


def test_a_test_fold_that_does_not_occur_in_the_data_is_rejected(hemiola):
    job = ratings_job(hemiola, "r.tsv", "1\t1\t5\t1\n1\t2\t4\t2\n",
                      "fold_column = 4\ntest_fold = 7\n")
    assert "r.tsv" in hemiola.refused("train", job, "--quiet")


def test_fold_0_can_be_the_test_fold(hemiola):
    lines = "".join(f"{i % 5}\t{i % 7}\t{1 + i % 4}\t{i % 3}\n" for i in range(30))
    job = ratings_job(hemiola, "r.tsv", lines, "fold_column = 4\ntest_fold = 0\n")
    done = hemiola.run("train", job, "train.epochs=1")
    assert done.returncode == 0, done.stderr
    assert hemiola.summary("runs/data")["samples"] == 20


def test_a_model_that_does_not_match_the_kind_of_data_is_rejected(hemiola):
    message = hemiola.refused("train", hemiola.job, "model.kind=linear")
    assert message == ('model.kind = "linear" learns from sparse examples, but data.generator is '
                    '"ratings"')


def test_an_unknown_table_is_rejected_with_the_valid_choices(hemiola):
    message = hemiola.refused("train", hemiola.job, "sync.tables.itmes=ssp(1)", "--quiet")
    assert "`itmes`" in message and "`factors`" in message


@pytest.mark.parametrize("nodes", ["1", "4"])
def test_divergence_is_reported_with_the_remedy(hemiola, nodes):
    message = hemiola.refused("train", hemiola.job, "train.optimizer=sgd",
                              "train.learning_rate=1e6", "--nodes", nodes, "--quiet")
    assert "rate" in message


def test_folder_that_cannot_be_written(hemiola):
    hemiola.write("file", "")
    message = hemiola.refused("train", hemiola.job, "--out", "file/run", "--quiet")
    assert "file/run" in message


@pytest.mark.parametrize("words", [[], ["trian"], ["train"], ["train", "a", "--nodes", "x"],
                                   ["train", "a", "--bad"], ["sim", "a", "--stall-chance", "7"]])
def test_usage_errors_have_status_2(hemiola, words):
    done = hemiola.run(*words)
    assert done.returncode == 2 and done.stderr and not done.stdout


@pytest.mark.parametrize("command", ["train", "run"])
@pytest.mark.parametrize("word", [
    "--rendezvous=tcp:127.0.0.1:1", "cluster.rendezvous=tcp:127.0.0.1:1",
    "cluster.membership_dir=members", "cluster.etcd=http://127.0.0.1:1", "cluster.etcd_ca=ca.pem",
    "cluster.etcd_cert=cert.pem", "cluster.etcd_key=key.pem"])
def test_a_removed_option_or_setting_gets_advice(hemiola, command, word):
    words = [hemiola.job, word] if command == "train" else [word, "true"]
    done = hemiola.run(command, "--nodes=2", *words)
    assert done.returncode in (1, 2) and done.stderr.count("\n") == 1, done.stderr
    assert word.partition("=")[0] in done.stderr and "no longer exists; " in done.stderr
    assert not (hemiola.folder / "runs").exists()


def test_a_removed_setting_in_a_job_file_gets_advice(hemiola):
    job = hemiola.write("old.toml", '[cluster]\nmembership_dir = "members"\n')
    message = hemiola.refused("train", job)
    assert "old.toml" in message and "no longer exists; " in message


def test_joining_as_a_numbered_node_gets_advice(hemiola):
    done = hemiola.run("join", hemiola.job, "--node", "2")
    assert done.returncode in (1, 2) and "no longer exists; " in done.stderr, done.stderr


def launcher_port(port):
    """The launcher listens at the port after MASTER_PORT, which torchrun uses itself."""
    return port + 1


def test_port_in_use(hemiola):
    port = free_port()
    with socket.socket() as other:
        other.bind(("127.0.0.1", launcher_port(port)))
        other.listen()
        message = hemiola.refused("train", hemiola.job, "--quiet", env=task_environment(0, 2, port))
    assert str(launcher_port(port)) in message and "in use" in message


def test_a_job_begins_without_a_task_that_never_arrives(hemiola):
    hemiola.train("cluster.join_timeout_s=1", env=task_environment(0, 2, free_port()))
    assert hemiola.summary()["nodes"] == 1


def test_a_task_that_finds_no_launcher_exits_with_the_retry_code(hemiola):
    port = free_port()
    message = hemiola.refused("train", hemiola.job, "cluster.join_timeout_s=1",
                              env=task_environment(1, 2, port), status=75)
    assert str(launcher_port(port)) in message


def test_a_missing_variable_of_the_scheduler_is_named(hemiola):
    env = task_environment(0, 2, free_port())
    del env["MASTER_ADDR"]
    assert "MASTER_ADDR" in hemiola.refused("train", hemiola.job, env=env)


def test_a_secret_file_that_other_users_can_read_is_rejected(hemiola):
    os.chmod(hemiola.write("secret", "0123456789abcdef0123456789abcdef\n"), 0o644)
    env = task_environment(0, 2, free_port())
    del env["HEMIOLA_TOKEN"]
    message = hemiola.refused("train", hemiola.job, "cluster.secret_file=secret", env=env)
    assert "chmod 600" in message


class WaitingJob:
    """The first of two tasks."""

    def __init__(self, hemiola):
        self.hemiola, self.port = hemiola, free_port()
        self.first = hemiola.start("train", hemiola.job, "--quiet",
                                   env=task_environment(0, 2, self.port))

    def finish(self, *args):
        """Starts the second task with these arguments, and returns the run's summary."""
        self.hemiola.train("--quiet", *args, env=task_environment(1, 2, self.port))
        assert self.first.wait(timeout=60) == 0, self.first.stderr.read()
        assert self.hemiola.summary()["nodes"] == 2
        return self.hemiola.summary()


@pytest.fixture(name="waiting")
def waiting_job(hemiola):
    job = WaitingJob(hemiola)
    yield job
    kill_and_wait(job.first)


def test_the_settings_of_the_first_task_apply_to_all(waiting):
    assert len(waiting.finish("train.epochs=9")["epochs"]) == 4


def test_a_task_with_another_token_is_refused_and_does_no_harm(hemiola, waiting):
    env = {**task_environment(1, 2, waiting.port), "HEMIOLA_TOKEN": "0123456789abcdef" * 2}
    assert "token" in hemiola.refused("train", hemiola.job, "--quiet", env=env)
    waiting.finish()


def test_garbage_sent_to_the_port_of_the_launcher_does_not_disturb_a_job(waiting):
    def connected():
        try:
            return socket.create_connection(("127.0.0.1", launcher_port(waiting.port)))
        except OSError:
            return None

    wait_until(connected, while_running=[waiting.first])
    garbage = [os.urandom(4096), b"GET / HTTP/1.1\r\n\r\n", b"\xff" * 100_000, b""]
    strangers = [connected() for _ in garbage]
    for stranger, bytes_ in zip(strangers, garbage):
        try:
            stranger.sendall(bytes_)
        except OSError:
            pass  # the launcher has already closed the connection
    waiting.finish()
    for stranger in strangers:
        stranger.close()


def test_real_data_reach_their_known_quality(hemiola):
    data = ROOT.parent / "shared" / "data"
    if not (data / "ml-1m").exists():
        pytest.skip(f"{data}/ml-1m is not here")
    done = hemiola.run("train", str(ROOT / "examples" / "movielens.toml"), "--quiet",
                       f"data.train={data}/ml-1m/ratings.tsv.zst", "data.test=",
                       "data.fold_column=4", "data.test_fold=5", "train.epochs=20")
    assert done.returncode == 0, done.stderr
    assert hemiola.summary("runs/movielens")["final"]["metrics"]["rmse"] <= 0.855
    done = hemiola.run("train", str(ROOT / "examples" / "a9a.toml"), "--quiet",
                       f"data.train={data}/a9a/a9a.zst", f"data.test={data}/a9a/a9a.t.zst")
    assert done.returncode == 0, done.stderr
    assert hemiola.summary("runs/a9a")["final"]["metrics"]["accuracy"] >= 0.848


def train_with_limit(hemiola, kind, limit, nodes):
    """The exit code and the error output of a short run."""
    run = hemiola.start("train", hemiola.job, "data.examples=2000", "train.epochs=1", "--quiet",
                        f"--nodes={nodes}", "--workers=1",
                        preexec_fn=lambda: resource.setrlimit(kind, (limit, limit)))
    try:
        stderr = run.communicate(timeout=50)[1]
        return run.returncode, stderr
    finally:
        kill_and_wait(run)


@pytest.mark.parametrize("nodes", [1, 3])
def test_with_too_few_file_descriptors_a_run_names_the_limit(hemiola, nodes):
    results = [train_with_limit(hemiola, resource.RLIMIT_NOFILE, limit, nodes)
            for limit in range(8, 34, 2)]
    assert (results[0][0], results[-1][0]) == (1, 0), results
    for status, stderr in results:
        assert status == 0 or (status == 1 and "ulimit -n" in stderr.splitlines()[-1]), stderr


@pytest.mark.parametrize("nodes", [1, 2])
def test_with_too_little_address_space_a_run_names_the_limit(hemiola, nodes):
    if train_with_limit(hemiola, resource.RLIMIT_AS, 4 << 30, nodes)[0] != 0:
        pytest.skip("this build, for example with a sanitizer, cannot run under `ulimit -v`")
    for megabytes in range(30, 80, 5):
        status, stderr = train_with_limit(hemiola, resource.RLIMIT_AS, megabytes << 20, nodes)
        assert status == 0 or (status in (1, 75) and "ulimit -v" in stderr), (megabytes, stderr)


def test_a_topology_file_that_is_a_pipe_is_refused_instead_of_waited_for(hemiola):
    os.mkfifo(hemiola.folder / "edges")
    done = hemiola.run("sim", hemiola.job, "--nodes=2", "sync.scheme=gossip",
                       "sync.topology=file(edges)", timeout=20)
    assert done.returncode == 1 and "edges" in done.stderr, done.stderr
