"""Fuzzes the decoders of state: whatever the input, they return plain data or raise Error.

Each seed changes a few places in the JSON of a valid state, and sometimes a byte of the result.
"""

import copy
import json
import os
import random
from collections import Counter, defaultdict, namedtuple

import numpy as np
import pytest
import torch

from hemiola import Error
from hemiola._frameworks.packing import pack, unpack
from hemiola._runtime import encoding, state

FIRST_SEED = int(os.environ.get("HEMIOLA_FIRST_SEED", "1"))
SEED_COUNT = 100_000 if os.environ.get("HEMIOLA_ALL_SEEDS") else 5_000

VALUES = [(1, None, "a"), {2.5}, frozenset({b"\xff"}), Counter("ab"), defaultdict(list, a=[True]),
          np.float32(1), np.arange(2), np.array(["ab"]), {"step": torch.ones(2)}, torch.empty(0, 2),
          torch.eye(2).to_sparse(), torch.half, torch.device("cuda:1"),
          namedtuple("Pair", "a b")(1, 2)]
TREES = [encoding.encode(value, "value") for value in VALUES]
TREES += [{"on_device": ["cpu", encoding.encode(torch.ones(1), "value")]}]
FILES = [pack(value) for value in VALUES]
KINDS = [*encoding._DECODERS, "stored", "unknown"]
NAMES = [dir(torch), [name for name, value in vars(torch).items() if type(value) is torch.dtype],
         ["O", "|V8", "<M8[s]", "i4,i4", "(2,)f4", "(,", "T", "<U0", ">f8", "BF16", "BOOL", "I8"],
         ["", "eval", "open", "dict", "__class__", "meta", "cuda", "distributed", "value", "AA=="]]
CONSTANTS = [None, True, 0, 1, 2, -1, 2 ** 31, 2 ** 62, 10 ** 30, 0.5, float("nan"), [], {}]


def is_plain(value):
    kind = type(value)
    if kind in (list, tuple, set, frozenset) or kind.__bases__ == (tuple,):
        return all(map(is_plain, value))
    if kind in (dict, Counter, defaultdict):
        factories = (bool, int, float, str, bytes, list, tuple, set, dict)
        return (getattr(value, "default_factory", dict) in factories
                and all(map(is_plain, value.items())))
    if kind is np.ndarray or isinstance(value, np.generic):
        return value.dtype.kind in "biufcSU"
    return kind in (type(None), bool, int, float, str, bytes, torch.Tensor, torch.dtype,
                    torch.device)


def places(tree):
    if isinstance(tree, list | dict):
        for key in tree if isinstance(tree, dict) else range(len(tree)):
            yield tree, key
            yield from places(tree[key])


def mutated(tree, rng):
    root = [copy.deepcopy(tree)]
    for _ in range(rng.choice([1, 1, 2, 4])):
        parent, key = rng.choice(list(places(root)))
        old = parent[key]
        choices = [rng.choice(CONSTANTS), rng.choice(TREES), {rng.choice(KINDS): old}, [old, old]]
        if isinstance(old, str):
            choices += map(rng.choice, NAMES)
        elif isinstance(old, dict):
            choices.append({rng.choice(KINDS): content for content in old.values()})
        elif isinstance(old, list):
            choices += [old[1:], old[::-1]]
        parent[key] = copy.deepcopy(rng.choice(choices))
    return root[0]


def forged_text(rng):
    return json.dumps(mutated(rng.choice(TREES), rng)).encode()


def forged_file(rng):
    file = rng.choice(FILES)
    end = 8 + int.from_bytes(file[:8], "little")
    header = json.loads(file[8:end])
    if rng.random() < 0.5:
        header = mutated(header, rng)
    else:
        metadata = header["__metadata__"]
        metadata["structure"] = json.dumps(mutated(json.loads(metadata["structure"]), rng))
    text = json.dumps(header).encode()
    return len(text).to_bytes(8, "little") + text + file[end:]


def fuzz(forge, decode):
    """Returns how many inputs were accepted."""
    accepted = 0
    for seed in range(FIRST_SEED, FIRST_SEED + SEED_COUNT):
        rng = random.Random(seed)
        data = forge(rng)
        if rng.random() < 0.1:
            at = rng.randrange(len(data))
            data = data[:at] + rng.choice([b"", rng.randbytes(1) + data[at + 1:]])
        try:
            assert is_plain(decode(data)), "the result is not plain data"
            accepted += 1
        except Error:
            pass
        except Exception as error:
            error.add_note(f"input {data!r}; replay: HEMIOLA_FIRST_SEED={seed} pytest {__file__}")
            raise
    return accepted


each_decoder = pytest.mark.parametrize("forge, decode", [(forged_text, state.decode),
                                                         (forged_file, unpack)])


@each_decoder
def test_a_forged_state_is_refused_or_holds_only_plain_data(forge, decode):
    assert 0.05 < fuzz(forge, decode) / SEED_COUNT < 0.95


@each_decoder
def test_a_decoder_that_returns_any_attribute_of_torch_is_caught(monkeypatch, forge, decode):
    monkeypatch.setitem(encoding._DECODERS, "dtype", lambda name: getattr(torch, name))
    with pytest.raises(AssertionError, match="not plain data"):
        fuzz(forge, decode)
