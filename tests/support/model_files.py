"""Helpers that read a saved model's files directly, or query it with the hemiola program."""

import json
import pathlib
import struct
import subprocess
import zlib

import pytest

from conftest import ROOT, Hemiola

DATA = ROOT / ".." / "shared" / "data"
USERS, ITEMS, COLUMNS = 400, 300, 5  # of conftest.SMALL_JOB: 4 factors and a bias


def read_safetensors(path):
    """Returns a dict from name to (dtype, shape, values)."""
    blob = pathlib.Path(path).read_bytes()
    (length,) = struct.unpack_from("<Q", blob)
    header = json.loads(blob[8:8 + length])
    data = blob[8 + length:]
    tensors, end = {}, 0
    for name, t in header.items():
        if name == "__metadata__":
            continue
        begin, stop = t["data_offsets"]
        assert begin == end
        end = stop
        code = {"F32": "f", "U32": "I"}[t["dtype"]]
        tensors[name] = (t["dtype"], t["shape"],
                         struct.unpack(f"<{(stop - begin) // 4}{code}", data[begin:stop]))
    assert end == len(data)
    return tensors


def rows_of(values, columns):
    return [list(values[i:i + columns]) for i in range(0, len(values), columns)]


def model_rows(folder, table="factors"):
    """Returns the rows of a table, which it assembles from the shards without the program."""
    manifest = json.loads((folder / "manifest.json").read_text())
    (entry,) = [t for t in manifest["tables"] if t["name"] == table]
    rows = {}
    for shard in entry["shards"]:
        blob = (folder / shard["file"]).read_bytes()
        assert (len(blob), zlib.crc32(blob)) == (shard["bytes"], shard["crc32"])
        tensors = read_safetensors(folder / shard["file"])
        _, (count,), keys = tensors["keys"]
        _, shape, values = tensors["values"]
        assert shape == [count, entry["columns"]] and count == shard["rows"]
        assert ("state" in tensors) == (entry["state_columns"] > 0)
        rows.update(zip(keys, rows_of(values, entry["columns"])))
    assert sorted(rows) == list(range(entry["rows"]))
    return [rows[k] for k in range(entry["rows"])]


def largest_shard(folder):
    """A shard that is sure to hold rows. Others may be empty, because rows move between nodes."""
    manifest = json.loads((folder / "manifest.json").read_text())
    shards = [shard for table in manifest["tables"] for shard in table["shards"]]
    return folder / max(shards, key=lambda shard: shard["rows"])["file"]


def flip_bit(path, at):
    blob = bytearray(path.read_bytes())
    blob[at] ^= 1
    path.write_bytes(blob)


def damage_values(shard):
    """Flips a bit behind the header, where only the checksum can reveal it."""
    assert read_safetensors(shard)["values"][2], f"{shard} has no rows"
    flip_bit(shard, -1)


def rewrite_manifest(folder, change):
    """Lets `change` edit the manifest, and then corrects all checksums, as a forger would."""
    manifest = json.loads((folder / "manifest.json").read_text())
    del manifest["checksum"]
    change(manifest)
    if "known" in manifest:
        blob = (folder / manifest["known"]["file"]).read_bytes()
        manifest["known"].update(bytes=len(blob), crc32=zlib.crc32(blob))
    text = json.dumps(manifest, indent=2).removesuffix("\n}")
    (folder / "manifest.json").write_text(
        f'{text},\n  "checksum": {zlib.crc32(text.encode())}\n}}\n')


def runner_in_folder(request, folder):
    """Returns a Hemiola runner that works in a folder which several tests share."""
    program = pathlib.Path(request.config.getoption("--program")).resolve()
    if not program.exists():
        pytest.fail(f"{program} is not built; run scripts/build.sh hemiola")
    return Hemiola(str(program), folder)


def train_small(request, folder):
    hemiola = runner_in_folder(request, folder)
    hemiola.train("--nodes", "3", "--workers", "2", "sync.scheme=bsp", "--quiet")
    return hemiola


def export(hemiola, *words, run="runs/job"):
    done = hemiola.run("export", run, *words)
    assert done.returncode == 0 and done.stderr == "", done.stderr
    return done.stdout.splitlines()


def run_predict(hemiola, *words, run="runs/job", lines=None):
    return subprocess.run([hemiola.program, "predict", run, *words], cwd=hemiola.folder, text=True,
                          input=lines, capture_output=True, timeout=60, check=False,
                          env=hemiola.environment())


def model_of(hemiola, out):
    folder = hemiola.run_folder(out) / "model"
    return {p.name: p.read_bytes() for p in folder.glob("*.safetensors")}
