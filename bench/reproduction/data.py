"""Prepares the data sets of the experiments, and the job settings that name their files."""

import bz2
import collections
import functools
import gzip
import itertools
import operator
import random
import shutil
import struct
import subprocess
from concurrent.futures import ProcessPoolExecutor
from pathlib import Path

from .lab import ExperimentError

FASHION = Path("/usr/share/datasets/fashion-mnist")
# The numbers of images. They keep epochs short, because a curve has only one point per epoch.
TRAIN, TEST = 10_000, 2_000


def find_file(folder, pattern):
    for path in sorted(folder.rglob(pattern)):
        return path
    raise ExperimentError(f"{folder} has no {pattern}; "
                          "docs/reference/reproduction.md says which data are needed")


def unpacked(lab, folder, pattern):
    path = find_file(lab.data / folder, pattern)
    return lab.file(folder, lambda: subprocess.check_output(["zstd", "-dcf", path]))


def matrix(lab, users=10_000, items=1000, cells=1_000_000, rank=8, skew=1.1):
    """Returns the paths of training and test ratings, by the recipe of NuPS at a thousandth of its
    rows, columns and entries. A cell that is drawn again counts once, so no item has over 1 %."""
    @functools.cache
    def ratings():
        rng = random.Random(1)
        sides = [(rng.sample(range(count), count),
                  list(itertools.accumulate(place ** -skew for place in range(1, count + 1))))
                 for count in (users, items)]
        drawn = {}
        while len(drawn) < cells:
            drawn |= dict.fromkeys(zip(*(rng.choices(ids, cum_weights=weights, k=cells // 4)
                                         for ids, weights in sides)))
        left, right = ([[rng.gauss(0, rank ** -0.25) for _ in range(rank)] for _ in range(count)]
                       for count in (users, items))
        return [f"{u}\t{i}\t{sum(map(operator.mul, left[u], right[i])) + rng.gauss(0, 0.1):.4f}\n"
                for u, i in rng.sample(list(drawn)[:cells], cells)]

    return (lab.file(f"matrix-{cells}-train", lambda: "".join(ratings()[cells // 100:]).encode()),
            lab.file(f"matrix-{cells}-test", lambda: "".join(ratings()[:cells // 100]).encode()))


def generated_documents(lab, documents=400, length=100, words=2000, topics=16):
    """Returns the path of a corpus in UCI's format, with two topics in each document."""
    rng = random.Random(1)
    zipf = list(itertools.accumulate(1 / rank for rank in range(1, words + 1)))
    rankings = [rng.sample(range(1, words + 1), words) for _ in range(topics)]
    counts = collections.Counter(
        (document, word) for document in range(1, documents + 1)
        for ranking in rng.sample(rankings, 2)
        for word in rng.choices(ranking, cum_weights=zipf, k=length // 2))
    entries = "".join(f"{document} {word} {n}\n" for (document, word), n in counts.items())
    return lab.file("documents", f"{documents}\n{words}\n{len(counts)}\n{entries}".encode)


def sentences(lab, count, length=25):
    """Cuts the beginning of a text without line breaks into sentences of `length` words."""
    def make():
        with bz2.open(find_file(lab.data / "wiki100m", "*.bz2")) as file:
            words = file.read(10 * count * length).split()
        return b"".join(b" ".join(words[at:at + length]) + b"\n"
                        for at in range(0, count * length, length))

    return [f"data.train={lab.file(f'sentences-{count}', make)}"]


def graph(lab, entities):
    """Generates a graph with four facts per entity, in which a few entities are frequent tails.

    Each entity belongs to a community of 8, and each community to one of 20 kinds. Even relations
    are attributes, whose value depends on the head's kind, and odd ones link members of a
    community. Relations, kinds and members follow Zipf's law."""
    facts, tests, relations, kinds, members = 4 * entities, 1024, 40, 20, 8
    rng = random.Random(1)

    def zipf(count):
        return rng.choices(range(count), [1 / rank for rank in range(1, count + 1)])[0]

    kind_of = [zipf(kinds) for _ in range(entities // members)]

    def fact(head):
        relation, community = zipf(relations), head // members
        tail = (community * members + zipf(members) if relation % 2
                else f"value{relation}.{kind_of[community]}")
        return fact(head) if tail == head else f"{head}\tr{relation}\t{tail}\n".encode()

    seen = dict.fromkeys(map(fact, range(entities)))
    while len(seen) < facts + tests:
        seen[fact(rng.randrange(entities))] = None
    train, test = list(seen)[:facts], list(seen)[facts:]
    rng.shuffle(train)
    return [f"data.train={lab.file(f'graph-{entities}-train', lambda: b''.join(train))}",
            f"data.test={lab.file(f'graph-{entities}-test', lambda: b''.join(test))}"]


def first_of_idx(folder, name, count):
    """Returns the bytes of an IDX file that has only the first `count` images or labels."""
    with gzip.open(find_file(folder, name + ".gz")) as file:
        rest = 8 + 28 * 28 * count if "images" in name else count
        return file.read(8)[:4] + struct.pack(">I", count) + file.read(rest)


def first_of_cifar(folder, name, count):
    """Returns the first `count` records of a CIFAR-10 batch in its binary format. The source is the
    binary batch, or a WebP mosaic of its 100 x 100 images with a file of labels beside it."""
    picture = (folder / name).with_suffix(".webp")
    if not picture.exists():
        return find_file(folder, name).read_bytes()[:3073 * count]
    if not shutil.which("dwebp"):
        raise ExperimentError(f"{picture} needs dwebp; install Debian's package webp")
    pixels = subprocess.check_output(["dwebp", "-quiet", "-ppm", picture, "-o", "-"])[-9600 * 3200:]
    batch = bytearray()
    for i, label in enumerate(picture.with_suffix(".labels").read_bytes()[:count]):
        corner = i // 100 * 32 * 9600 + i % 100 * 96
        tile = b"".join(pixels[at:at + 96] for at in range(corner, corner + 32 * 9600, 9600))
        batch += bytes([label]) + tile[0::3] + tile[1::3] + tile[2::3]
    return batch


def images(lab, kind):
    """Prepares the first TRAIN and TEST images of "fashion", "mnist" or "cifar10"."""
    folder = FASHION if kind == "fashion" else lab.data / kind

    def truncated(first_of, name, count):
        return lab.file(f"{kind}-{name}", lambda: first_of(folder, name, count))

    if kind == "cifar10":
        return [f"data.train={truncated(first_of_cifar, 'data_batch_1.bin', TRAIN)}",
                f"data.test={truncated(first_of_cifar, 'test_batch.bin', TEST)}"]
    truncated(first_of_idx, "train-labels-idx1-ubyte", TRAIN)
    truncated(first_of_idx, "t10k-labels-idx1-ubyte", TEST)
    return [f"data.train={truncated(first_of_idx, 'train-images-idx3-ubyte', TRAIN)}",
            f"data.test={truncated(first_of_idx, 't10k-images-idx3-ubyte', TEST)}"]


def large_graph_facts(entities=2_000_000, facts=2_500_000, tests=512):
    """The training and test file of a graph in which most entities have one or two facts, and a few
    hubs are the tails of most facts.

    Each entity belongs to one of 200 kinds, whose sizes follow Zipf's law. Each kind has a hub for
    each of 4 relations. The tail of a fact is that hub with a probability of 0.8, and otherwise an
    entity of the same kind, so one fact about an entity predicts its others. Every entity is the
    head of one fact, and the other heads follow a power law with the exponent 0.5."""
    kinds, relations = 200, 4
    rng = random.Random(1)
    zipf = list(itertools.accumulate(1 / rank for rank in range(1, kinds + 1)))
    kind_of = rng.choices(range(kinds), cum_weights=zipf, k=entities)
    members = [[] for _ in range(kinds)]
    for entity, kind in enumerate(kind_of):
        members[kind].append(entity)

    def fact(head):
        same_kind = members[kind_of[head]]
        relation = int(rng.random() * relations)
        tail = same_kind[relation if rng.random() < 0.8 else int(rng.random() * len(same_kind))]
        return f"{head}\tr{relation}\t{tail}\n"

    seen = dict.fromkeys(map(fact, range(entities)))
    while len(seen) < facts:
        seen[fact(int(entities * rng.random() ** 2))] = None
    train = list(seen)
    rng.shuffle(train)
    while len(seen) < facts + tests:
        seen[fact(rng.randrange(entities))] = None
    return "".join(train).encode(), "".join(list(seen)[facts:]).encode()


def large_graph(lab):
    @functools.cache
    def train_and_test():
        # In another process, because this one's peak memory would count as that of its children.
        with ProcessPoolExecutor(1) as pool:
            return pool.submit(large_graph_facts).result()

    return [f"data.train={lab.file('large-graph-train', lambda: train_and_test()[0])}",
            f"data.test={lab.file('large-graph-test', lambda: train_and_test()[1])}"]
