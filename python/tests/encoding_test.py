"""The encoding of states, with tensors in the JSON and beside it."""

import collections
import json
import types

import numpy as np
import pytest
import torch

from hemiola import Error
from hemiola._runtime.encoding import decode, encode


@pytest.fixture(params=["inline", "stored"])
def round_trip(request):
    def restored(value):
        tensors = {} if request.param == "stored" else None
        text = json.dumps(encode(value, "state", tensors))
        return decode(json.loads(text), lambda name: tensors[name].cpu().clone())
    return restored


def test_a_state_keeps_its_types_and_values(round_trip):
    state = {
        "containers": [(1, None), {2}, frozenset({b"\xff"}), collections.Counter("aab"),
                       collections.defaultdict(list, {(1, 2): [3]})],
        "numpy": [np.float64(0.1), np.str_(""), np.eye(2, dtype=np.int16)[::-1], np.array(["a"]),
                  np.array(1j), np.zeros((0, 2))],
        "torch": [torch.tensor(3), torch.empty(0, 2), torch.eye(2)[:1, 0], torch.eye(2).to_sparse(),
                  torch.arange(6, dtype=torch.bfloat16).view(2, 3).T, torch.half,
                  torch.device("cuda:1")],
        "equal paths": {1: torch.ones(1), "1": torch.zeros(1)}}
    assert repr(round_trip(state)) == repr(state)


class ClaimsMetaDevice(torch.Tensor):
    """Has values, unlike a tensor that really is on that device."""
    is_cpu, device = False, torch.device("meta")


@pytest.mark.parametrize("backend, expected", [
    ({"is_available": lambda: True, "is_initialized": lambda: True}, "meta"),
    ({"is_available": lambda: True, "is_initialized": lambda: False}, "cpu"),
    ({"is_available": lambda: True}, "meta"),
    (None, "cpu")])
def test_a_tensor_returns_to_its_type_of_device_if_that_is_in_use(round_trip, monkeypatch, backend,
                                                                  expected):
    if backend:
        monkeypatch.setattr(torch, "meta", types.SimpleNamespace(**backend), raising=False)
    restored = round_trip([torch.ones(2).as_subclass(ClaimsMetaDevice), torch.ones(2)])
    devices = [tensor.as_subclass(torch.Tensor).device.type for tensor in restored]
    assert devices == [expected, "cpu"]


@pytest.mark.parametrize("name", ["save", "Tensor", "os", "pi", "missing", ["float32"]])
def test_a_dtype_cannot_name_another_attribute_of_torch(name):
    with pytest.raises(Error):
        decode({"dtype": name})


def test_a_device_cannot_name_another_attribute_of_torch(monkeypatch):
    monkeypatch.setattr(torch.distributed, "is_initialized", pytest.fail, raising=False)
    with pytest.raises(Error):
        decode({"on_device": ["distributed", encode(torch.ones(1), "state")]})


@pytest.mark.parametrize("forged", [
    {"array": ["|V1", [1], {"bytes": "AA=="}]},
    {"tensor": [{"dtype": "uint8"}, [1000], {"bytes": "AA=="}]},
    {"tensor": [{"dtype": "uint8"}, [2 ** 60], {"bytes": "AA=="}]},
    {"tensor": [{"dtype": "qint8"}, [1], {"bytes": "AA=="}]},
    {"tuple": {"tensor": [{"dtype": "uint8"}, [1000, 0], {"bytes": ""}]}},
    {"defaultdict": ["eval", []]}, {"pickle": ""}, {}])
def test_a_malformed_state_is_refused_in_one_line(forged):
    with pytest.raises(Error, match="^a state .* is damaged or forged: .*$"):
        decode(forged)
