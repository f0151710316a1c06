"""The tasks that libraries.py compares: data, split, metric, and how each library is called."""

import collections
import io
import warnings

import hemiola as hm
import numpy as np
import pandas as pd
import pyarrow as pa
import scipy.sparse

# `programs` maps a library's name to the functions fit(effort) and quality(model). A higher quality
# is better.
Task = collections.namedtuple("Task", "measure effort tolerance programs")
SERIAL = {"workers": 1, "verbose": False}


def decompressed(path):
    return io.BytesIO(pa.input_stream(path).read())


def movielens(data):
    rows = pd.read_csv(decompressed(data / "ml-1m/ratings.tsv.zst"), sep="\t",
                       names=["user", "item", "rating", "fold"])
    train = rows[rows.fold < 5]
    return train.iloc[:, :3], rows[(rows.fold == 5) & rows.item.isin(train.item)].iloc[:, :3]


def generated_clicks(users, events):
    """Each user has two of 100 tastes, and each taste 1000 items, of which few are popular."""
    random = np.random.default_rng(1)
    user = random.integers(users, size=events, dtype=np.int32)
    taste = random.integers(100, size=(users, 2))[user, random.integers(2, size=events)]
    item = 1000 * taste + 1000 * random.random(events) ** 3
    return pd.DataFrame({"user": user, "item": item.astype(np.int32)})


def clicks(data):
    from implicit.cpu.als import AlternatingLeastSquares
    train, test = movielens(data)
    matrix = scipy.sparse.csr_matrix((np.ones(len(train), np.float32), (train.user, train.item)))
    wanted = test.groupby("user").item.agg(set)
    users = wanted.index.to_numpy()

    def recall(lists):
        return np.mean([len(own & set(best)) / len(own) for own, best in zip(wanted, lists)])

    def als(effort):
        model = AlternatingLeastSquares(32, regularization=100, alpha=10, iterations=effort,
                                        num_threads=1, random_state=1)
        model.fit(matrix, show_progress=False)
        return model
    return Task("recall@20", 15, 0.01, {
        "implicit": (als, lambda m: recall(m.recommend(users, matrix[users], 20)[0])),
        "hemiola": (lambda effort: hm.Recommender(epochs=effort, **SERIAL).fit(matrix),
                    lambda m: recall(map(dict, m.recommend(users, 20))))})


def ratings(data):
    from libmf import mf
    train, test = movielens(data)
    array = np.ascontiguousarray(train, np.float32)

    def libmf(effort):
        model = mf.MF(k=32, nr_threads=1, nr_iters=effort, lambda_p1=0, lambda_q1=0, lambda_p2=0.05,
                      lambda_q2=0.05, eta=0.05, quiet=True)
        model.fit(array)
        learnt = model.model
        users = np.ctypeslib.as_array(learnt.P, (learnt.m, 32))
        return users, np.ctypeslib.as_array(learnt.Q, (learnt.n, 32))

    def quality(predictions):
        return -np.sqrt(np.mean((predictions - test.rating.to_numpy()) ** 2))
    return Task("RMSE", 30, 0.01, {
        "LIBMF": (libmf, lambda m: quality((m[0][test.user] * m[1][test.item]).sum(1))),
        "hemiola": (lambda effort: hm.Recommender(epochs=effort, **SERIAL).fit(array),
                    lambda m: quality(m.predict(test)))})


def torch_distmult(train, entities, relations, epochs):
    """Trains like Hemiola: softmax over 1000 shared negatives per side, N3 and sparse AdaGrad."""
    import torch
    torch.manual_seed(1)
    entity, relation = (torch.nn.Embedding.from_pretrained(0.01 * torch.randn(rows, 64), False,
                                                           sparse=True)
                        for rows in (entities, relations))
    optimizer = torch.optim.Adagrad([entity.weight, relation.weight], lr=0.2)
    for _ in range(epochs):
        for batch in torch.tensor(train)[torch.randperm(len(train))].split(512):
            h, r, t = entity(batch[:, 0]), relation(batch[:, 1]), entity(batch[:, 2])
            positive = (h * r * t).sum(1).repeat(2)
            negative = torch.cat([h * r, t * r]) @ entity(torch.randint(entities, (1000,))).T
            loss = torch.nn.functional.softplus(negative.logsumexp(1) - positive).sum()
            optimizer.zero_grad()
            (loss + 0.1 * torch.cat([h, r, t]).abs().pow(3).sum()).backward()
            optimizer.step()
    return entity.weight.detach().numpy(), relation.weight.detach().numpy()


def graph(data):
    train, test = (np.loadtxt(decompressed(data / f"wn18rr/{name}.txt.zst"), str)
                   for name in ("train", "test"))
    names = [pd.Index(np.unique(train[:, columns])) for columns in ([0, 2], 1)]
    train, test = (np.column_stack([names[c % 2].get_indexer(rows[:, c]) for c in range(3)])
                   for rows in (train, test))
    test, tails = test[test.min(1) >= 0][:1000], collections.defaultdict(list)
    for h, r, t in np.vstack([train, test]):
        tails[h, r].append(t)
    torch_distmult(train[:1], *map(len, names), 1)  # warms up the lazy imports of torch

    def mrr(entity, relation):
        scores = (entity[test[:, 0]] * relation[test[:, 1]]) @ entity.T
        return np.mean([1 / (1 + (np.delete(row, tails[h, r]) >= row[t]).sum())
                        for row, (h, r, t) in zip(scores, test)])

    def in_order(labels, values):
        return values[np.argsort(np.array(labels, int))]
    return Task("MRR of tails", 8, 0.01, {
        "torch loop": (lambda n: torch_distmult(train, *map(len, names), n), lambda m: mrr(*m)),
        "hemiola": (
            lambda n: hm.KnowledgeGraph(model="distmult", dim=64, epochs=n, **SERIAL).fit(train),
            lambda m: mrr(*(in_order(*m.run_.vectors(table)) for table in m.run_.tables)))})


def classification_task(X, y, X_test, y_test):
    from liblinear import liblinearutil
    from sklearn.linear_model import LogisticRegression
    from sklearn.metrics import log_loss
    warnings.filterwarnings("ignore", "lbfgs failed")

    def quality(model):
        return -log_loss(y_test, model.predict_proba(X_test))

    def liblinear_quality(model):
        labels = model.get_labels()
        w, b = map(np.array, zip(*map(model.get_decfun, range(len(labels)))))
        probabilities = (1 / (1 + np.exp(-(X_test @ w.T + b))))[:, np.argsort(labels)]
        return -log_loss(y_test, probabilities / probabilities.sum(1, keepdims=True))
    programs = {
        "scikit-learn": (lambda n: LogisticRegression(max_iter=3 * n).fit(X, y), quality),
        "hemiola": (lambda n: hm.LogisticRegression(epochs=n, **SERIAL).fit(X, y), quality)}
    if len(set(y)) == 2:  # with more classes, LIBLINEAR minimises a different objective
        programs["LIBLINEAR"] = (lambda n: liblinearutil.train(y, X, f"-q -s 0 -B 1 -e {0.5**n}"),
                                 liblinear_quality)
    return Task("log loss", 30, 0.01, programs)


def two_classes(data):
    from sklearn.datasets import load_svmlight_files
    X, y, *test = load_svmlight_files([decompressed(data / f"a9a/{n}.zst")
                                       for n in ("a9a", "a9a.t")])
    return classification_task(scipy.sparse.csr_matrix(X), y, *test)


def many_classes(data):
    from sklearn.feature_extraction.text import TfidfTransformer
    text, word, count = pd.read_csv(data / "20news/docword.20news.txt.xz", sep=" ", skiprows=3,
                                    header=None).to_numpy().T
    X = TfidfTransformer().fit_transform(scipy.sparse.csr_matrix((count, (text - 1, word - 1))))
    y = np.loadtxt(decompressed(data / "20news/labels.20news.txt.zst"), str)
    is_test = np.arange(len(y)) % 5 == 0
    return classification_task(X[~is_test], y[~is_test], X[is_test], y[is_test])
