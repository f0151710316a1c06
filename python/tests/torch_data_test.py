"""Samplers, steps= and streams in Run.loader()."""

import copy
import dataclasses
import json
import math
import random
import warnings
from pathlib import Path

import hemiola.torch
import numpy as np
import pytest
import torch
import torch_data_program as program
from framework_faults import notes
from hemiola.torch._data import stream
from hemiola.torch._data.fingerprint import RunningFingerprint, fingerprints_match
from jobs import Job, write_script
from torch.utils.data import BatchSampler, DistributedSampler, RandomSampler, WeightedRandomSampler
from torch_data_program import EXAMPLES, Resumable, Shuffled

NUMBERS = range(EXAMPLES)


class Crash(Exception):
    pass


def join(model=None, **options):
    model = model or torch.nn.Linear(1, 1)
    return hemiola.torch.join(model, torch.optim.SGD(model.parameters()), quiet=True, **options)


def examples_of(step):
    return [example for batch in step for example in batch]


def train(arguments, folder, crash_after=None, epochs=3):
    """Resumes or begins a run. Returns the examples and a random number of each of its steps."""
    seen = []
    try:
        with join(folder=folder, resume="auto") as run:
            loader = run.loader(**{"batch_size": 4, "micro_batch_size": 3, "collate_fn": list}
                                | arguments)
            for _ in run.epochs(epochs) if epochs else [0]:
                for step in loader:
                    if step.number - 1 == crash_after:
                        raise Crash
                    seen.append((random.random(), step.index, examples_of(step)))
                    if step.number == crash_after:
                        run.checkpoint()
    except Crash:
        pass
    return seen


def from_hugging_face(change=lambda data: data):
    import datasets

    Path("data.jsonl").write_text("".join(json.dumps({"x": x}) + "\n" for x in NUMBERS))
    data = change(datasets.load_dataset("json", data_files="data.jsonl", split="train",
                                        streaming=True, cache_dir="cache"))
    next(iter(data))  # as scripts do to see the columns
    return {"dataset": data, "collate_fn": lambda rows: [row.pop("x") for row in rows]}


class Primed(Resumable):
    """As in torchdata, a state_dict() before the first pass fixes where that pass begins."""

    is_open, start = False, None

    def state_dict(self):
        self.start = None if self.is_open else self.state
        return self.state

    def __iter__(self):
        self.state, self.start, self.is_open = self.start or self.state, None, True
        return super().__iter__()


DATA = {
    "indices": lambda: {"dataset": NUMBERS},
    "sampler": lambda: {"dataset": NUMBERS,
                        "sampler": RandomSampler(NUMBERS, generator=torch.Generator())},
    "batch_sampler": lambda: {"dataset": NUMBERS, "batch_size": None, "batch_sampler":
                              BatchSampler(DistributedSampler(NUMBERS, 1, 0), 4, False)},
    "stateless": lambda: {"dataset": Shuffled()},
    "stateful": lambda: {"dataset": Resumable()},
    "primed": lambda: {"dataset": Primed()},
    "hugging_face": lambda: from_hugging_face(
        lambda data: data.map(lambda rows: rows, batched=True, batch_size=10)),
    "shuffle_buffer": lambda: from_hugging_face(lambda data: data.shuffle(1, buffer_size=20))}


def train_with_crashes(kind, steps=None, epochs=3):
    # The ends of a window, of a pass and of a loop, and the steps after them.
    crashes = [0, 31, 32, 50, 51, 67, 90, None]
    return [step for crash in crashes
            for step in train(DATA[kind]() | {"steps": steps}, "crashing", crash, epochs)]


@pytest.mark.parametrize("steps, epochs", [(None, 2), (34, 3), (102, 0)])
@pytest.mark.parametrize("kind", DATA)
def test_each_pass_has_every_example_once_wherever_the_run_is_resumed(kind, steps, epochs):
    expected = train(DATA[kind]() | {"steps": steps}, "whole", epochs=epochs)
    first, second = np.split(np.concatenate([examples for *_, examples in expected]), 2)
    assert sorted(first) == sorted(second) == list(NUMBERS)
    assert (first != second).any() or kind == "hugging_face"
    with warnings.catch_warnings(record=True) as caught:
        warnings.simplefilter("always")
        assert train_with_crashes(kind, steps, epochs) == expected
    has_read_again = any("of the pass again" in str(warning.message) for warning in caught)
    assert has_read_again == (kind in ("stateless", "shuffle_buffer"))


def test_a_shuffle_buffer_would_lose_examples_if_its_state_were_trusted(monkeypatch):
    monkeypatch.setattr(stream._Reader, "has_reached", lambda *_: True)
    steps = [step for crash in (35, None)
             for step in train(DATA["shuffle_buffer"](), "run", crash, epochs=1)]
    assert len({example for *_, examples in steps for example in examples}) < EXAMPLES


class Indexed:
    def __init__(self, count):
        self.count, self.reads = count, 0

    def __len__(self):
        return self.count

    def __getitem__(self, index):
        self.reads += 1
        return index


@pytest.mark.parametrize("kind, reads", [(Indexed, 4 + 2 * 64), (Resumable, 44)])  # with the sample
@pytest.mark.parametrize("finished", [41, 1001])
def test_what_a_new_process_reads_does_not_grow_with_the_finished_steps(kind, reads, finished):
    for steps in (finished, finished + 1):
        data = kind(10_000)
        train({"dataset": data, "steps": steps}, "run", epochs=0)
    assert data.reads == reads


def test_resuming_with_another_stream_is_refused():
    train({"dataset": iter(NUMBERS)}, "run", crash_after=5)
    with pytest.raises(RuntimeError, match="other examples"):
        train({"dataset": reversed(NUMBERS)}, "run")


def test_a_finished_pass_over_a_stream_is_not_repeated():
    lengths = [len(train({"dataset": Shuffled(), "drop_last": True}, "run", epochs=0))
               for _ in range(2)]
    assert lengths == [EXAMPLES // 4, 0]


@pytest.mark.parametrize("has_embedding", [False, True])
def test_a_sampler_decides_the_examples_and_the_length_of_a_pass(has_embedding):
    model = torch.nn.Linear(1, 1)
    if has_embedding:
        model.rows = hemiola.torch.Embedding("rows", 1)
    with join(model) as run:
        loader = run.loader("abc", 4, 2, sampler=WeightedRandomSampler([0, 1, 0], 10))
        assert sorted("".join(examples_of(step)) for step in loader) == ["bb", "bbbb", "bbbb"]


def test_a_batch_sampler_makes_steps_of_any_size_and_a_break_skips_none():
    with join() as run:
        loader = run.loader("abcd", micro_batch_size=2, batch_sampler=[[3], [0, 2, 1]], steps=3,
                            collate_fn="".join, num_workers=1)
        for _ in loader:
            break
        assert [[*step] for step in loader] == [["d"], ["ac", "b"], ["d"]]


def test_data_that_would_go_wrong_silently_is_refused():
    class OwnRandomState(list):
        generator = random.Random(0)

        def __iter__(self):
            return iter(self.generator.sample(NUMBERS, len(self)))

    class WrongLength(list):
        def __len__(self):
            return 4

    for number, (cause, arguments) in enumerate({
            "random state of its own": {"sampler": OwnRandomState(NUMBERS)},
            "one rank's part": {"sampler": DistributedSampler(NUMBERS, 2, 0)},
            "no __len__": {"sampler": iter(NUMBERS)},
            "promised 1": {"sampler": WrongLength(NUMBERS)},
            "leave out batch_size": {"batch_sampler": [[0]]},
            "leave out shuffle": {"dataset": Shuffled(), "shuffle": True},
            "only once": {"dataset": (x for x in range(4))},
            "too few examples": {"dataset": iter(range(4))}}.items()):
        with pytest.raises(hemiola.Error, match=cause):
            train({"dataset": NUMBERS} | arguments, f"run{number}")
    with pytest.raises(hemiola.Error, match="make it once"), join() as run:
        for _ in run.epochs(1):
            run.loader(NUMBERS, 4, 2, steps=1)


def test_a_fingerprint_depends_on_values_and_their_order_but_not_on_rounding():
    def match(*sequences):
        fingerprints = RunningFingerprint(), RunningFingerprint()
        for fingerprint, examples in zip(fingerprints, sequences):
            fingerprint.add(examples)
        return fingerprints_match(*(fingerprint.numbers() for fingerprint in fingerprints))

    for make in (int, float, str, bytes, np.float32, torch.tensor, lambda x: {"tokens": [x, 2**70]},
                 lambda x: torch.tensor([x, torch.nan, torch.inf], dtype=torch.bfloat16),
                 dataclasses.make_dataclass("Example", ["x"])):
        a, b = make(1), make(2)
        assert match([a, b], copy.deepcopy([a, b]))
        assert not match([a, b], [b, a]) and not match([a, b], [a, a]), a
    x = torch.randn(1000, 8)
    assert match(list(x), list(x.nextafter(torch.randn_like(x))))


def test_a_list_has_the_fingerprint_of_its_items_which_checkpoints_have_stored():
    floats = [*torch.randn(5000).tolist(), math.nan, math.inf]
    for items in (floats, [floats, [], floats], [[1, 2], [], (3,)] * 5, [[2**70], [1]],
                  [0.5, 1, True, "é", None] * 3, [[0.5, 1], [2, 3]] * 5, list(np.arange(9))):
        at_once, each = RunningFingerprint(), RunningFingerprint()
        at_once.add(items)
        for item in items:
            each.add(item)
        assert fingerprints_match(at_once.numbers(), each.numbers())


def test_each_example_counts_once_through_two_kills_two_joins_a_stop_and_a_resume():
    alone = program.train()
    assert alone[0] == [3 + 2 + 1]  # the passes of the three loaders
    job = Job(program.__file__, "faults", nodes=2, options=["--verbose"])
    assert job.wait() == 130
    last = job.events("nodes_changed")[-1]
    assert (last["nodes_lost"], last["nodes_joined"]) == (2, 2)
    assert Job(program.__file__, nodes=1, options=["--resume"]).wait() == 0
    assert notes("results") == [alone]


@pytest.mark.parametrize("scheme", ["exact", "gossip"])
def test_equal_streams_give_one_model_and_a_single_other_example_ends_the_job(scheme):
    job = Job(write_script("""
        import torch, hemiola.torch
        model = torch.nn.Linear(1, 1)
        optimizer = torch.optim.SGD(model.parameters())
        run = hemiola.torch.join(model, optimizer)
        same, other = torch.rand(100, 1), torch.rand(100, 1)
        other[70] += run.id
        for loader in [run.loader(iter(same), 2, 1), run.loader(iter(other), 2, 2)]:
            for step in loader:
                for x in step:
                    model(x).mean().backward()
                optimizer.step()
            with open("weights", "a") as file:
                print(model.weight.item(), file=file)"""),
        nodes=2, options=[f"sync.scheme={scheme}"])
    assert job.wait() == 1 and "in the examples of the stream" in job.output
    first, second = notes("weights")
    assert first == second
    assert "lower micro_batch_size to 1" in job.output


def test_a_new_process_with_another_stream_fails_alone_and_local_steps_repeat_no_example():
    job = Job(write_script("""
        import os, torch, hemiola.torch
        from framework_faults import kill_first_at, note
        from jobs import wait_for_join_requests

        is_wrong = os.path.islink("kill") and not os.path.exists("wrong")
        if is_wrong:
            note("wrong", True)
        model = torch.nn.Linear(1, 1)
        optimizer = torch.optim.SGD(model.parameters())
        run = hemiola.torch.join(model, optimizer, scheme="gossip")
        for step in run.loader(iter(range(is_wrong, 200)), 2):
            if step.number == 5:
                kill_first_at("kill")
            if step.number in (20, 40):
                wait_for_join_requests(step.number // 20)
            for x in step:
                model(x.float()).backward()
                note("trained", x.item())
            optimizer.step()
        note("weights", model.weight.item())"""),
        nodes=2, options=["--verbose"], env={"PYTHONPATH": str(Path(__file__).parent)})
    assert job.wait() == 0 and "other examples" in job.output
    first, second = notes("weights")
    trained = notes("trained")
    assert first == second and len(trained) == len(set(trained))
    assert set(trained) >= set(range(80, 200))
