"""Converts between Python ids of any type and the names of a model's rows, which are text."""

import datetime
import decimal
import json
import re
import uuid

import numpy as np

from .._core import Error

ESCAPED_IN_COLUMN = re.compile(r'[\x00-\x1f\\]|^[ "#%]| \Z')
ESCAPED_IN_WORD = re.compile(r"[\x00-\x20\\]")

# An id that is neither text nor an integer gets the name `\KIND:TEXT`. For each kind, this has the
# type and the conversions to and from text.
KINDS: dict = {
    "str": (str, str, str),
    "int": (int, str, int),
    "float": (float, repr, float),
    "bytes": (bytes, bytes.hex, bytes.fromhex),
    "uuid": (uuid.UUID, str, uuid.UUID),
    "decimal": (decimal.Decimal, str, decimal.Decimal),
    "time": (datetime.datetime, str, datetime.datetime.fromisoformat),
    "date": (datetime.date, str, datetime.date.fromisoformat),
    "tuple": (tuple, lambda parts: json.dumps([to_tagged(to_builtin(part)) for part in parts]),
              lambda text: tuple(from_tagged(part) for part in json.loads(text))),
}


def to_builtin(value):
    """Converts to a built-in type. 7.0 becomes 7, because an array of ratings has float ids."""
    if isinstance(value, np.datetime64):
        if not np.isnat(value) and value != value.astype("datetime64[us]"):
            raise Error(f"the id {value} is finer than a microsecond; convert it to a number or a "
                        "string")
        value = value.astype("datetime64[us]")
    if isinstance(value, np.generic):
        value = value.item()
    if value is None or (value != value) is not False:
        raise Error("an id is missing; leave such rows out")
    is_integer = isinstance(value, int) or (isinstance(value, float) and value.is_integer())
    return int(value) if is_integer else value


def to_tagged(value):
    for kind, (cls, write, _) in KINDS.items():
        if isinstance(value, cls):
            return f"{kind}:{write(value)}"
    raise Error(f"a {type(value).__name__} cannot be an id; use a string, a number, a date, bytes, "
                "a UUID, or a tuple of them")


def from_tagged(text):
    kind, _, rest = text.partition(":")
    return KINDS[kind][2](rest)


def is_number(name):
    return re.fullmatch("0|-?[1-9][0-9]*", name) is not None


class Ids:
    """The ids of one kind, such as users or words.

    7 and "7" are the same id, and `numbers` says in which form it is returned. `of_file` means that
    the names were read from the user's file, so they are not escaped. `words` means that the ids
    are words of a text, in which spaces must be escaped too.
    """

    def __init__(self, numbers=None, of_file=False, words=False):
        self.numbers, self.of_file, self.words = numbers, of_file, words

    def infer_type(self, values):
        if self.numbers is None and len(values):
            self.numbers = not isinstance(values[0], str)

    def name(self, value):
        value = to_builtin(value)
        if isinstance(value, int):
            return str(value)
        if self.of_file:
            # The name must stay one word, or one cell of one line.
            return re.sub("[\t\r\n ]" if self.words else "[\t\r\n]", "\x1f", str(value))
        prefix, text = ("", value) if isinstance(value, str) and value else ("\\", to_tagged(value))
        to_escape = ESCAPED_IN_WORD if self.words else ESCAPED_IN_COLUMN
        return prefix + to_escape.sub(lambda found: f"\\x{ord(found[0]):02x}", text)

    def encode_name(self, value):
        return self.name(value).encode(errors="surrogateescape")

    def value(self, name):
        """The inverse of name()."""
        if self.of_file or "\\" not in name:
            return int(name) if self.numbers and is_number(name) else name
        text = re.sub(r"\\x(..)", lambda found: chr(int(found[1], 16)), name)
        return from_tagged(text[1:]) if name[0] == "\\" and name[1] != "x" else text
