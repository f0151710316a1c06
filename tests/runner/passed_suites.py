"""Remembers which suites have passed, so that an interrupted run can continue with the others."""

import hashlib
import json
import os
import subprocess
import tempfile

# The prefixes of the environment variables that choose seeds, tests, settings or tools.
VARIABLES = ("HEMIOLA_", "GTEST_", "PYTEST_", "PYTHON", "TSAN_", "CXX", "LD_")


def hash_of_files(root, names):
    digest = hashlib.sha256()
    for name in sorted(names):
        path = root / name
        content = (os.fsencode(path.readlink()) if path.is_symlink() else
                   path.read_bytes() if path.is_file() else b"")
        digest.update(repr((name, os.access(path, os.X_OK), len(content))).encode() + content)
    return digest.hexdigest()


def hash_of_sources(root):
    """Covers all files that no .gitignore excludes. The tree need not be a repository."""
    with tempfile.TemporaryDirectory() as empty:
        git = ["git", f"--git-dir={empty}"]
        subprocess.check_call([*git, "init", "--quiet", "--bare"])
        listed = subprocess.check_output([*git, "--work-tree=.", "ls-files", "-z", "--others",
                                          "--exclude-per-directory=.gitignore"], cwd=root)
    return hash_of_files(root, os.fsdecode(listed).split("\0")[:-1])


class PassedSuites:
    """Make it after the build. `sources` is the hash of the sources from before the build.

    Attributes:
        results: The outcomes of the tests of each suite that has passed, by the suite's path.
    """

    def __init__(self, root, sources):
        self._root = root
        self._file = root / "build/passed_suites.json"  # other runs delete build/tests
        self._conditions = {
            "sources": sources,
            "programs": hash_of_files(root, ["build/hemiola", "build/env/all/pyvenv.cfg"]),
            "environment variables": {name: value for name, value in os.environ.items()
                                      if name.startswith(VARIABLES)},
            "privileges": os.geteuid()}
        self.results = {}
        try:
            earlier = json.loads(self._file.read_text())
        except (OSError, ValueError):
            return
        if changed := [name for name, value in self._conditions.items()
                       if earlier["conditions"].get(name) != value]:
            print(f"running all suites, because the {' and '.join(changed)} differ from those of "
                  "the interrupted run", flush=True)
            return
        self.results = {path: [*map(tuple, found)] for path, found in earlier["results"].items()}
        print(f"skipping {len(self.results)} suites that have passed on the same sources in an "
              f"interrupted run; to run them again, delete {self._file.relative_to(root)}",
              *(f"earlier  {path}" for path in self.results), sep="\n", flush=True)

    def add(self, path, results):
        # A suite reads its files as it runs, so after an edit it may have tested other sources.
        if "failed" in dict(results) or hash_of_sources(self._root) != self._conditions["sources"]:
            return
        self.results[path] = results
        draft = self._file.with_suffix(".part")
        draft.write_text(json.dumps({"conditions": self._conditions, "results": self.results}))
        draft.replace(self._file)

    def forget(self):
        self._file.unlink(missing_ok=True)
