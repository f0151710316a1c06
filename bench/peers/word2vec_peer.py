#!/usr/bin/env python3
"""Trains gensim's word2vec with the settings of bench/models/word2vec_single_node.cc.

usage: bench/peers/word2vec_peer.py speed [BENCH]
       bench/peers/word2vec_peer.py train EPOCHS FILE [SEED]

`speed` trains on the first 15 MB with one thread; given the path of word2vec_single_node, it also
prints the ratio to Hemiola. `train` uses all of wiki100m and saves the vectors as text.

Needs Debian's python3-gensim.
"""

import bz2
import re
import subprocess
import sys
import time
from pathlib import Path

from gensim.models.word2vec import Word2Vec

sys.path.append(str(Path(__file__).resolve().parents[1]))
from compare import result  # noqa: E402

WIKI = Path("../shared/data/wiki100m/wiki100m.bz2")
SETTINGS = dict(vector_size=100, window=5, negative=5, sample=1e-4, min_count=5, sg=1, hs=0,
                alpha=0.025, min_alpha=0.025 * 1e-4)
SENTENCE_WORDS = 10_000  # gensim truncates longer sentences


def sentences(size=None):
    with bz2.open(WIKI, "rt") as file:
        words = file.read(size if size else -1).split()
    return [words[i:i + SENTENCE_WORDS] for i in range(0, len(words), SENTENCE_WORDS)]


def train(text, epochs, seed=1):
    """Returns the trained model, the CPU seconds of training, and the number of words."""
    model = Word2Vec(workers=1, epochs=epochs, seed=seed, **SETTINGS)
    model.build_vocab(text)
    start, wall = time.process_time(), time.time()
    model.train(text, total_examples=model.corpus_count, epochs=epochs)
    seconds = time.process_time() - start
    print(f"gensim: {seconds:.1f} CPU s, {time.time() - wall:.1f} s", flush=True)
    return model, seconds, sum(len(s) for s in text)


def speed(bench):
    """Returns whether the budgets are met."""
    text = sentences(15_000_000)
    seconds, words = min(train(text, 1)[1:] for _ in range(3))  # the best of three, as for Hemiola
    rate = words / seconds / 1000
    result("gensim_own", rate, "k_words/s/core")
    passed = True
    if bench:
        out = subprocess.run([bench], capture_output=True, text=True, check=True).stdout
        print(out, end="")
        for name, ours in re.findall(r"RESULT word2vec_(\w+) (\S+) k_words", out):
            passed &= result(f"word2vec_{name}_over_gensim", float(ours) / rate, "x", ">=1")
    return passed


def main(args):
    if args[:1] == ["speed"]:
        return 0 if speed(args[1] if len(args) > 1 else None) else 1
    if args[:1] == ["train"] and len(args) in (3, 4):
        model, _, _ = train(sentences(), int(args[1]), *map(int, args[3:]))
        model.wv.save_word2vec_format(args[2], binary=False)
        return 0
    sys.exit(__doc__)


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
