"""Checks that each rule of tidy.py reports a bad snippet, and that no rule reports good files."""

import sys
from pathlib import Path

import pytest

sys.path.insert(0, str(Path(__file__).resolve().parent))
import tidy  # noqa: E402

GUARD = "#pragma once\n"
LONG_BODY = "  work();\n" * 70


def complaints(root, files):
    for path, text in files.items():
        (root / path).parent.mkdir(parents=True, exist_ok=True)
        (root / path).write_text(text)
    return [f"{path}:{line}: {text}" for path, line, text in tidy.complaints(root)[1]]


BAD = {
    "a long line": ("bench/a.cc", "int x;\n// " + "x" * 100 + "\n", "bench/a.cc:2: 103 columns"),
    "a long function": (
        "bench/a.cc", "namespace n {\n\nvoid f(int x) {\n" + LONG_BODY + "}\n}\n",
        "bench/a.cc:3: a function of 72 lines"),
    "a long method": (
        "bench/a.cc", "class A {\n public:\n  void f() const {\n" + LONG_BODY + "  }\n};\n",
        "bench/a.cc:3: a function of 72 lines"),
    "a long Python function": (
        "bench/a.py", "def f():\n" + "    x = 1\n" * 70, "bench/a.py:1: a function of 71 lines"),
    "a folder without a place": ("hemiola/utils/a.h", GUARD, "utils is not in any layer"),
    "a relative include": (
        "hemiola/core/a.h", GUARD + '#include "types.h"\n', '"types.h" is not a project file'),
    "no include guard": ("hemiola/core/a.h", "struct A;\n", "no include guard"),
    "a thread in a pure folder": (
        "hemiola/table/a.h", GUARD + "#include <thread>\n", "table includes <thread>; pure code"),
    "a socket in a pure folder": (
        "hemiola/cluster/a.h", GUARD + "#include <sys/socket.h>\n", "pure code must take"),
    "a catch block in a machine": (
        "hemiola/cluster/a.h", GUARD + "void f() {\n  try {\n  } catch (int) {\n  }\n}\n",
        "hemiola/cluster/a.h:4: a catch block"),
    "a clock": (
        "hemiola/sim/a.h", GUARD + "auto t = std::chrono::steady_clock::now();\n", "a clock call"),
    "a random device": (
        "apps/data/a.h", GUARD + "void f() { std::random_device d; }\n", "a random device"),
    "a thread outside net": (
        "apps/data/a.h", GUARD + "void f() { std::thread t; }\n", "a thread"),
    "a socket outside net": (
        "hemiola/sim/a.h", GUARD + "int f() { return ::socket(1, 2, 3); }\n", "a socket"),
    "the environment as configuration": (
        "apps/job/a.h", GUARD + 'auto f() { return std::getenv("X"); }\n', "an environment"),
    "new": ("bench/a.cc", "int* f() { return new int; }\n", "bench/a.cc:1: new or delete"),
    "delete": ("bench/a.cc", "void f(int* x) { delete x; }\n", "bench/a.cc:1: new or delete"),
    "a static variable": (
        "hemiola/net/a.h", GUARD + "int f() {\n  static int calls = 0;\n  return ++calls;\n}\n",
        "hemiola/net/a.h:3: a mutable static or global variable"),
    "a thread_local variable": (
        "hemiola/net/a.h", GUARD + "thread_local int calls;\n", "a mutable static or global"),
    "a global variable": (
        "hemiola/net/a.h", GUARD + "std::vector<int> all;\n", "a mutable static or global"),
    "a source without header": ("apps/data/a.cc", "", "apps/data/a.h and"),
    "a source without test": ("apps/data/a.cc", "", "apps/data/a_test.cc missing"),
    "an unused header": ("apps/data/a.h", GUARD, "this header is not included anywhere"),
    "a costly header in a header": (
        "apps/job/a.h", GUARD + "#include <toml++/toml.h>\n", "toml++/ is slow to compile"),
    "a leftover marker": ("bench/a.cc", "// TO" "DO: more\n", "bench/a.cc:1: a leftover marker"),
    "a machine-specific path": (
        "docs/a.md", "See /ho" "me/me/x.\n", "docs/a.md:1: a machine-specific path"),
    "a remark to a reviewer": (
        "docs/a.md", "Done as req" "uested.\n", "docs/a.md:1: a remark to a reviewer"),
    "a dead link": ("docs/a.md", "\n[x](b.md)\n", "docs/a.md:2: a dead link to b.md"),
    "a dead anchor": ("docs/a.md", "# One\n[x](#two)\n", "docs/a.md:2: a dead link to #two"),
    "a test name that says nothing": ("tests/a_test.cc", "TEST(A, Works) {}\n", "write a sentence"),
}


@pytest.mark.parametrize("what", BAD)
def test_a_bad_snippet_is_reported(what, tmp_path):
    path, text, expected = BAD[what]
    found = complaints(tmp_path, {path: text})
    assert any(expected in line for line in found), found


# A file, the path of what it includes, and the complaint.
FORBIDDEN_INCLUDES = [
    ("hemiola/net/a.h", "hemiola/table/client.h", "net includes table"),
    ("hemiola/core/a.h", "hemiola/net/node.h", "core includes net; it may only include kernels"),
    ("hemiola/runtime/worker.h", "hemiola/net/node.h", "only a driver may include net"),
    ("hemiola/runtime/a_test.cc", "apps/job/job.h", "the engine includes apps/job/job.h"),
    ("include/hemiola/run.h", "hemiola/runtime/worker.h", "which is not installed"),
    ("apps/models/mf/mf.cc", "hemiola/table/client.h", "use the public headers"),
    ("apps/data/a.h", "apps/models/task.h", "data includes models"),
]


@pytest.mark.parametrize("path, target, expected", FORBIDDEN_INCLUDES)
def test_an_include_that_violates_the_layers_is_reported(path, target, expected, tmp_path):
    include = f'#include "{target.removeprefix("apps/")}"\n'
    found = complaints(tmp_path, {path: GUARD + include, target: GUARD})
    assert any(line.startswith(f"{path}:2: ") and expected in line for line in found), found


def test_the_second_source_with_a_costly_header_is_reported(tmp_path):
    found = complaints(tmp_path, {
        "apps/job/a.cc": "#include <toml++/toml.h>\n",
        "apps/job/b.cc": "#include <toml++/toml.h>\n",
    })
    assert [line for line in found if "toml++" in line] == [
        "apps/job/b.cc:1: toml++/ is slow to compile; include it in only one source file per "
        "folder, behind a simple interface"]


def test_an_exception_that_is_no_longer_needed_is_reported(tmp_path, monkeypatch):
    monkeypatch.setattr(tidy, "EXCEPTIONS", {"apps/data/gone.cc": "a reason"})
    found = complaints(tmp_path, {"tests/tidy.py": ""})
    assert any("apps/data/gone.cc no longer needs an exception" in line for line in found)


GOOD = {
    "hemiola/core/word.h": GUARD + """
// A word; "new" in a comment or in a text is no new.
namespace hemiola {
class Word {
 public:
  Word(const Word&) = delete;
  static int count(int letters);
  static constexpr int kLetters = 26;
};
inline constexpr const char* kText = "delete static int x; // new";
template <class T>
concept Small = sizeof(T) < 8;
using Letters = int;
}  // namespace hemiola
""",
    "hemiola/core/word.cc": '#include "hemiola/core/word.h"\n\n#include <new>\n',
    "hemiola/core/word_part.cc": '#include "hemiola/core/word.h"\n',
    "hemiola/core/word_test.cc": '#include "hemiola/core/word.h"\n\n#include <thread>\n'
                                 "TEST(Word, Counts_its_letters) { std::thread t; }\n",
    "apps/cli/main.cc": "int main() {}\n",
    "docs/a.md": "# The one page\n[self](#the-one-page) [up](../README.md) [net](https://x.org)\n",
    "README.md": "# Read\n",
}


def test_good_files_pass(tmp_path):
    assert complaints(tmp_path, GOOD) == []
