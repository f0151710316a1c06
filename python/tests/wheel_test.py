"""The wheel and the source package that users install."""

import os
import platform
import subprocess
import sys
import tarfile
import zipfile
from pathlib import Path

import hemiola
from conftest import ROOT, command, ratings

DIST = ROOT / "build/dist"


def test_the_wheel_is_small_and_has_types():
    (wheel,) = DIST.glob("*.whl")
    if platform.libc_ver() == ("glibc", "2.36"):  # Debian 12; a newer one may need its own glibc
        assert "manylinux_2_34" in wheel.name
    names = zipfile.ZipFile(wheel).namelist()
    assert wheel.stat().st_size <= 10e6 and not [name for name in names if "curl" in name]
    assert {"hemiola/py.typed", "hemiola/_core.pyi",
            "hemiola/_runtime/table.py"} <= set(names)
    assert command("--version").split() == ["hemiola", hemiola.__version__]


def test_the_wheel_does_not_need_the_standard_library_of_our_compiler():
    wheel = zipfile.ZipFile(*DIST.glob("*.whl"))
    for name in ("hemiola/bin/hemiola", "hemiola/_core.abi3.so"):
        assert b"libstdc++.so" not in wheel.read(name), name


def test_the_source_package_has_sources_and_nothing_built():
    names = {name.partition("/")[2] for name in tarfile.open(*DIST.glob("*.tar.gz")).getnames()}
    assert {"CMakeLists.txt", "python/CMakeLists.txt", "apps/data/ratings/ratings.cc"} <= names
    assert not [name for name in names if name.startswith("build")]


def test_installing_and_training_in_a_clean_environment_needs_only_numpy_and_30_seconds():
    ratings().to_csv("mine.csv", index=False)
    subprocess.run([sys.executable, "-m", "venv", "--without-pip", "clean"], check=True)
    before = os.times()
    (wheel,) = DIST.glob("*.whl")
    for arguments in (
            [sys.executable, "-m", "pip", "--python", "clean", "install", wheel],
            ["clean/bin/hemiola", "train", "mine.csv", "--nodes", "2"],
            ["clean/bin/python", "-c",
             "import hemiola; assert hemiola.Recommender().fit('mine.csv').recommend('u1')"]):
        subprocess.run(arguments, check=True)
    # This is the CPU time of the child processes, because other tests run at the same time.
    seconds = sum(os.times()[2:4]) - sum(before[2:4])
    print(f"first result after {seconds:.1f} CPU s, {os.times().elapsed - before.elapsed:.1f} s")
    assert seconds <= 30
    installed = Path("clean/lib").glob("*/site-packages/*.dist-info")
    assert {path.name.partition("-")[0] for path in installed} == {"hemiola", "numpy"}
