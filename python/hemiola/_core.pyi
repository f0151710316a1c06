from collections.abc import Callable, Mapping, Sequence
from typing import Any

import numpy as np

version: str
no_membership: bytes
left_status: int  # of a node that has left its job gracefully

class Error(ValueError):
    """Data, a setting or a question is wrong, or training has failed."""
    code: str  # the cause, such as "diverged"; docs/reference/events.md lists them

class ArrowRows:
    def __init__(self, capsule: object, /) -> None: ...
    def names(self) -> list[str]: ...
    def next(self, columns: Sequence[int], most: int, /) -> list[list]:
        """The next rows, a list for each column; at the end no list."""

def records(columns: Sequence[Any], spell: list[Callable[[Any], bytes] | None], before: int,
            /) -> bytes:
    """Lines with tabs. A column that nothing spells holds ratings."""

def sentence(words: list, spell: Callable[[Any], bytes], /) -> bytes: ...

class Memory:
    """Data to train on once."""
    def copy(self) -> Memory: ...
    def add_events(self, columns: Sequence[Any], spell: list, /) -> None: ...
    def add_sentence(self, line: bytes, /) -> None: ...
    def borrow_examples(self, arrays: dict[str, np.ndarray], /) -> None:
        """Those of apps/data/tabular/example_arrays.h."""

class Training:
    """A run in this process. One thread calls run(), and any other may call end()."""
    def run(self, data: Memory, settings: Sequence[str], out: str, events_file: str, start: str,
            /) -> int:
        """Returns the exit status that the program would have. `start` is as for --resume."""
    def end(self) -> bool:
        """Asks the run to stop gracefully. Returns False if training has not begun yet."""

class Predictor:
    def answer(self, names: Sequence[bytes], top: int, /) -> list[tuple[str, float]]: ...
    def recommend(self, users: Sequence[bytes], top: int, candidates: Sequence[bytes] | None,
                  excluded: Sequence[bytes], /) -> list[list[tuple[str, float]]]: ...

class Model:
    def __init__(self, folder: str, /) -> None: ...
    def folder(self) -> str: ...
    def known(self) -> str: ...
    def values(self, table: str, /) -> np.ndarray: ...
    def exported(self, table: str, /) -> np.ndarray: ...
    def labels(self, table: str, /) -> list[str]: ...
    def predictor(self, given: str, only_new: bool, /) -> Predictor:
        """`given`: user, head, tail or near, as in `hemiola predict`."""
    def score(self, path: str, threads: int,
              known_facts: Sequence[str] = ...) -> tuple[str, dict[str, float], str]:
        """The lines of `hemiola predict --input`, the quality, and what is wrong with that."""
    def fold_in(self, path: str, folder: str, columns: dict[str, str], /) -> None: ...

def scores_of_pairs(users: Predictor, columns: Sequence[Any], spell: list, before: int,
                    /) -> list[float]: ...
def places_by_name(names: Sequence[str], triples: bool, /) -> list[int | None]:
    """Of user, item and rating, or of head, relation and tail."""

def names_no_ratings(name: str, /) -> bool: ...
def events_in_file(path: str, /) -> tuple[str, str]:
    """What `hemiola train` takes it for: "ratings", "clicks" or "" for anything else; and the name
    of a column of numbers that it does not accept as ratings."""

def events_in_text(text: str, /) -> tuple[str, str]: ...
def current_key(key: str, /) -> str: ...
def current_settings(stored: Mapping[str, str], /) -> dict[str, str]: ...
def is_learning_setting(key: str, /) -> bool: ...
def runs_in(folder: str, /) -> list[str]: ...
def resolve_run(said: str, /) -> str: ...

class Order:
    node: int
    later: bool
    attempt: str  # the same for all nodes until the whole job is restarted
    store_socket: str
    out: str
    resume: str
    def setting(self, key: str, /) -> str: ...
    def names(self, key: str, /) -> bool: ...
    def files(self) -> dict[str, list[str]]: ...
    def moved(self, place: dict[str, str], settings: dict[str, str], /) -> bytes: ...

def read_order(text: bytes, /) -> Order: ...
def reported_status(sent: bytes, otherwise: int, /) -> int:
    """The status that a node has reported on its control connection, or else `otherwise`."""
def failure_report(reason: str, /) -> bytes:
    """The message with which a node reports a failure."""
