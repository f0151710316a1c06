"""The data of the experiments. Each function returns the settings that name them."""

import functools
import gzip
import itertools
import random
import shutil
import struct
import subprocess
from concurrent.futures import ProcessPoolExecutor
from pathlib import Path

from .lab import Failed

FASHION = Path("/usr/share/datasets/fashion-mnist")
TRAIN, TEST = 10_000, 2_000  # images: a curve has a point for each epoch, so epochs are short


def found(folder, pattern):
    for path in sorted(folder.rglob(pattern)):
        return path
    raise Failed(f"{folder} has no {pattern}; "
                 "docs/reference/reproduction.md says which data are needed")


def blogs(lab):
    return [f"data.train={found(lab.data / 'kos', 'docword.kos.txt*')}"]


def graph(lab):
    """Each of 40 relations links two kinds of 200 entities, which are drawn by a power law."""
    chance = random.Random(1)
    law = list(itertools.accumulate(1 / rank for rank in range(1, 201)))
    pairs = {}
    while len(pairs) < 21_000:
        pairs[chance.randrange(40), *chance.choices(range(200), cum_weights=law, k=2)] = 1
    facts = [f"e{c}.{a}\tr{c}\te{(c + 1) % 40}.{b}\n".encode() for c, a, b in pairs]
    chance.shuffle(facts)
    return [f"data.train={lab.file('graph-train', lambda: b''.join(facts[1000:]))}",
            f"data.test={lab.file('graph-test', lambda: b''.join(facts[:1000]))}"]


def first_of_idx(folder, name, count):
    with gzip.open(found(folder, name + ".gz")) as file:
        rest = 8 + 28 * 28 * count if "images" in name else count
        return file.read(8)[:4] + struct.pack(">I", count) + file.read(rest)


def first_of_cifar(folder, name, count):
    """From a binary batch, or from a picture of its 100 x 100 images beside their labels."""
    picture = (folder / name).with_suffix(".webp")
    if not picture.exists():
        return found(folder, name).read_bytes()[:3073 * count]
    if not shutil.which("dwebp"):
        raise Failed(f"{picture} needs dwebp; install Debian's package webp")
    pixels = subprocess.check_output(["dwebp", "-quiet", "-ppm", picture, "-o", "-"])[-9600 * 3200:]
    batch = bytearray()
    for i, label in enumerate(picture.with_suffix(".labels").read_bytes()[:count]):
        corner = i // 100 * 32 * 9600 + i % 100 * 96
        tile = b"".join(pixels[at:at + 96] for at in range(corner, corner + 32 * 9600, 9600))
        batch += bytes([label]) + tile[0::3] + tile[1::3] + tile[2::3]
    return batch


def images(lab, kind):
    """The first ones of "fashion", "mnist" or "cifar10"."""
    folder = FASHION if kind == "fashion" else lab.data / kind

    def cut(first_of, name, count):
        return lab.file(f"{kind}-{name}", lambda: first_of(folder, name, count))

    if kind == "cifar10":
        return [f"data.train={cut(first_of_cifar, 'data_batch_1.bin', TRAIN)}",
                f"data.test={cut(first_of_cifar, 'test_batch.bin', TEST)}"]
    cut(first_of_idx, "train-labels-idx1-ubyte", TRAIN)
    cut(first_of_idx, "t10k-labels-idx1-ubyte", TEST)
    return [f"data.train={cut(first_of_idx, 'train-images-idx3-ubyte', TRAIN)}",
            f"data.test={cut(first_of_idx, 't10k-images-idx3-ubyte', TEST)}"]


def pooled_digits(lab, count):
    """The first MNIST images, reduced to the means of 7 x 7 squares of pixels and centred. Each is
    written as 49 floats and its label."""
    def make():
        pixels = first_of_idx(lab.data / "mnist", "train-images-idx3-ubyte", count)[16:]
        labels = first_of_idx(lab.data / "mnist", "train-labels-idx1-ubyte", count)[8:]
        view = memoryview(pixels)
        corners = [28 * y + x for y in range(0, 28, 4) for x in range(0, 28, 4)]
        pooled = [[sum(sum(view[start + corner + 28 * y:][:4]) for y in range(4)) / (16 * 255)
                   for corner in corners] for start in range(0, len(pixels), 28 * 28)]
        means = [sum(column) / count for column in zip(*pooled)]
        return b"".join(struct.pack("50f", *(x - mean for x, mean in zip(image, means)), label)
                        for image, label in zip(pooled, labels))

    return lab.file(f"pooled-digits-{count}", make)


def large_graph_facts(entities=2_000_000, facts=2_500_000, tests=512):
    """The training and test file of a graph in which most entities have one or two facts, and a few
    hubs are the tails of most facts.

    Each entity belongs to one of 200 kinds, whose sizes follow Zipf's law. Each kind has a hub for
    each of 4 relations. The tail of a fact is that hub with a probability of 0.8, and otherwise an
    entity of the same kind, so one fact about an entity predicts its others. Every entity is the
    head of one fact, and the other heads follow a power law with the exponent 0.5."""
    kinds, relations = 200, 4
    chance = random.Random(1)
    zipf = list(itertools.accumulate(1 / rank for rank in range(1, kinds + 1)))
    kind_of = chance.choices(range(kinds), cum_weights=zipf, k=entities)
    members = [[] for _ in range(kinds)]
    for entity, kind in enumerate(kind_of):
        members[kind].append(entity)

    def fact(head):
        own = members[kind_of[head]]
        relation = int(chance.random() * relations)
        tail = own[relation if chance.random() < 0.8 else int(chance.random() * len(own))]
        return f"{head}\tr{relation}\t{tail}\n"

    seen = dict.fromkeys(map(fact, range(entities)))
    while len(seen) < facts:
        seen[fact(int(entities * chance.random() ** 2))] = None
    train = list(seen)
    chance.shuffle(train)
    while len(seen) < facts + tests:
        seen[fact(chance.randrange(entities))] = None
    return "".join(train).encode(), "".join(list(seen)[facts:]).encode()


def large_graph(lab):
    @functools.cache
    def both():
        # In another process, because this one's peak memory would count as that of its children.
        with ProcessPoolExecutor(1) as pool:
            return pool.submit(large_graph_facts).result()

    return [f"data.train={lab.file('large-graph-train', lambda: both()[0])}",
            f"data.test={lab.file('large-graph-test', lambda: both()[1])}"]
