"""Reads saved models and runs, which may come from an untrusted source.

A folder must not make this process read a file outside it, wait on a pipe, or start a program.
"""

import contextlib
import dataclasses
import errno
import json
import os
import stat
import zlib
from pathlib import Path

from .._core import Error, is_learning_setting

MANIFEST = "manifest.json"
# These control where a fit runs and what it prints, so they are never taken from a saved model.
EXECUTION_PARAMETERS = ("nodes", "workers", "verbose")


def plain_name(name):
    """Returns the name of a file, and refuses one that is hidden or leads out of its folder."""
    if not isinstance(name, str) or name[:1] in ("", ".") or "/" in name or "\0" in name:
        raise Error(f"a saved model names the file {name!r}, but may name only files in its own "
                    "folder")
    return name


def open_inside(folder, name):
    """Opens the regular file `name`, such as "model/known.txt", for reading bytes."""
    rejection = Error(f"{Path(folder, name)} is not a regular file, or is reached through a "
                      "symbolic link; a saved model or run must contain its own files")
    with contextlib.ExitStack() as stack:
        descriptor = os.open(folder, os.O_PATH)
        for part in name.split("/"):
            stack.callback(os.close, descriptor)
            try:  # without O_NONBLOCK, opening a pipe would wait for a writer
                descriptor = os.open(plain_name(part), os.O_RDONLY | os.O_NOFOLLOW | os.O_NONBLOCK,
                                     dir_fd=descriptor)
            except OSError as error:
                if error.errno in (errno.ELOOP, errno.ENOTDIR, errno.ENXIO):
                    raise rejection from None
                raise
    if not stat.S_ISREG(os.fstat(descriptor).st_mode):
        os.close(descriptor)
        raise rejection
    return open(descriptor, "rb")


def read_inside(folder, name):
    with contextlib.suppress(FileNotFoundError), open_inside(folder, name) as file:
        return file.read()
    return b""


def json_object(text, what, object_hook=None):
    try:
        value = json.loads(text, object_hook=object_hook)
    except (json.JSONDecodeError, UnicodeDecodeError, RecursionError):
        value = None
    if not isinstance(value, dict):
        raise Error(f"{what} is damaged: it does not hold a JSON object")
    return value


def files_in(manifest, what=MANIFEST):
    """The entries of the files that the text of a manifest names, by name."""
    files = {}

    def collect(entry):
        if "crc32" in entry and entry.get("file"):
            files[plain_name(entry["file"])] = entry
        return entry
    json_object(manifest, what, collect)
    return files


def model_files(folder):
    """The manifest of a run, a model or a checkpoint and the files that it names.

    The names are relative to `folder`, and those that exist are checked to be regular files.
    """
    prefix = "model/" if os.path.lexists(Path(folder, "model", MANIFEST)) else ""
    if not os.path.lexists(Path(folder, prefix + MANIFEST)):
        return []
    named = files_in(read_inside(folder, prefix + MANIFEST), Path(folder, prefix + MANIFEST))
    names = [prefix + name for name in (MANIFEST, *named)]
    for name in names:
        with contextlib.suppress(FileNotFoundError):
            open_inside(folder, name).close()
    return names


def write_manifest(folder, manifest):
    """Writes a manifest with a new checksum, as hemiola/storage/manifest.cc requires it."""
    entries = {key: value for key, value in manifest.items() if key != "checksum"}
    text = json.dumps(entries, indent=2, ensure_ascii=False).removesuffix("\n}").encode()
    Path(folder, MANIFEST).write_bytes(b'%s,\n  "checksum": %d\n}\n' % (text, zlib.crc32(text)))


def is_scalar(value):
    return isinstance(value, (str, int, float))


def is_pairs(value):
    """Whether `value` is a stored dict. Dicts are stored as pairs, because keys may be numbers."""
    return isinstance(value, list) and all(
        isinstance(pair, list) and len(pair) == 2 and is_scalar(pair[0]) for pair in value)


def learning_parameters(cls, stored):
    """Splits stored parameters into those that `cls` may take and the names of the others."""
    types = {field.name: field.type for field in dataclasses.fields(cls)}
    accepted, ignored = {}, []
    for name, value in stored.items():
        if name in EXECUTION_PARAMETERS:
            continue
        if name == "settings" and is_pairs(value):
            kept = [[key, setting] for key, setting in value if is_scalar(setting)
                    and str(key).isascii() and is_learning_setting(str(key))]
            accepted[name] = kept
            ignored += [str(pair[0]) for pair in value if pair not in kept]
        elif name in types and has_type(value, type(None) if name == "settings" else types[name]):
            accepted[name] = value
        else:
            ignored.append(name)
    return accepted, ignored


def has_type(value, wanted):
    if is_pairs(value):
        return issubclass(dict, wanted) and all(is_scalar(pair[1]) for pair in value)
    if isinstance(value, int) and issubclass(float, wanted):
        return True
    return (value is None or is_scalar(value)) and isinstance(value, wanted)
