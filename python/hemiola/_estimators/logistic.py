"""LogisticRegression: the model `linear` with the softmax loss."""

import dataclasses
import json
import warnings
from typing import Any, Self

import numpy as np

from .._base.events import EventCallback
from .._base.temp import temporary_path
from .._core import Error, Memory
from .estimator import Estimator
from .frames import is_text_file, open_table
from .ids import to_builtin, to_tagged, from_tagged

CHUNK_SIZE = 1 << 16  # how many values are converted at once


class NotNumericError(Error, TypeError):
    pass


def column_names(X):
    names = list(getattr(X, "column_names", getattr(X, "columns", [])))
    return names if all(isinstance(name, str) for name in names) else []


def as_matrix(X):
    """Validates X. The errors contain the phrases that scikit-learn's estimator checks expect."""
    if hasattr(X, "tocsr"):
        X = X.tocsr()
        if X.nnz and X.indices[:X.nnz].view(f"u{X.indices.itemsize}").max() >= X.shape[-1]:
            raise Error(f"X has {X.shape[-1]} columns, but contains column indices that are out of "
                        "range")
        if not X.has_canonical_format:
            (X := X.copy()).sum_duplicates()
        values = X.data
    else:
        if hasattr(X, "__arrow_c_stream__") and not hasattr(X, "__array__"):
            names, parts = open_table(X)
            X = np.hstack([np.array(part) for part in parts(list(range(len(names))))]).T
        try:
            X = np.asarray(X)
            values = X = X if X.dtype.kind in "biufc" else X.astype(float)
        except (TypeError, ValueError) as error:
            raise NotNumericError("X must contain only numbers, so encode its strings first: "
                                  f"{error}") from None
    if X.ndim != 2:
        raise Error(f"X has the shape {X.shape}. Reshape your data to a row for each example and a "
                    "column for each feature")
    if 0 in X.shape:
        raise Error(f"X has 0 {'feature' if X.shape[0] else 'example'}(s) (shape={X.shape}) while "
                    "a minimum of 1 is required.")
    if values.dtype.kind == "c":
        raise Error("Complex data not supported; use separate columns for the real and imaginary "
                    "parts")
    if not np.isfinite(values.sum(dtype=float)):
        raise Error("X holds NaN or infinite numbers; replace them first")
    return X


def one_per_example(values, name, rows):
    values = np.asarray(values)
    if values.shape not in ((rows,), (rows, 1)):
        raise Error(f"{name} has the shape {values.shape}, but needs a value for each of the "
                    f"{rows} rows of X")
    return values.ravel()


def chunks_of(array):
    return (array[at:at + CHUNK_SIZE] for at in range(0, len(array), CHUNK_SIZE))


def example_arrays(X):
    """The arrays of apps/data/tabular/example_arrays.h. They share memory with X if possible."""
    arrays = {}
    if hasattr(X, "indptr"):
        if X.shape[1] >= 2**31:
            raise Error(f"X has {X.shape[1]} features, but must have fewer than 2^31")
        index = np.require(X.indices[:X.nnz], None, ("C", "A", "E"))
        index = index.view(f"u{index.itemsize}")
        arrays = {"length": np.diff(X.indptr).astype(np.uint32),
                  "index" if index.itemsize == 4 else "wide_index": index}
        X = X.data[:X.nnz]
        if all((chunk == 1).all() for chunk in chunks_of(X)):
            return arrays
    if X.dtype == np.float64 and X.flags.c_contiguous and X.flags.aligned:
        return arrays | {"wide_value": X.ravel()}
    return arrays | {"value": np.require(X, np.float32, ("C", "A", "E")).ravel()}


def write_arrays(path, arrays):
    """Writes the result of example_arrays() as a safetensors file, with 32-bit values."""
    header_size, header, at = 1016, {}, 0
    with open(path, "wb") as file:
        file.seek(8 + header_size)
        for name, array in arrays.items():
            name = name.removeprefix("wide_")
            dtype, code = ("<u4", "U32") if name in ("length", "index") else ("<f4", "F32")
            size = sum(file.write(part.astype(dtype).data) for part in chunks_of(array))
            header[name] = {"dtype": code, "shape": [size // 4], "data_offsets": [at, at + size]}
            at += size
        file.seek(0)
        file.write(header_size.to_bytes(8, "little")
                   + json.dumps(header).ljust(header_size).encode())


def effective_share(weights):
    """Kish's effective sample size, as a share of the examples. It is 1 for equal weights."""
    if weights is None or weights.min() == weights.max():
        return 1.0
    return weights.mean(dtype=float) ** 2 / np.square(weights, dtype=float).mean()


def weighted_sample(rows, weights, size=4000):
    """Samples rows, with weights such that their weighted sums estimate those of all rows.

    Rows are drawn in proportion to their weights, because a uniform sample may miss the heavy ones.
    """
    random = np.random.default_rng(0)
    if weights is None:
        sample = random.choice(rows, min(rows, size), replace=False)
        return sample, np.full(len(sample), rows / len(sample))
    if rows <= size:
        sample = random.permutation(rows)
        return sample, weights[sample]
    bounds = weights.cumsum(dtype=float)
    return bounds.searchsorted(random.random(size) * bounds[-1]), np.full(size, bounds[-1] / size)


def classes_in(y):
    try:
        classes = np.unique(y)
        labels = classes.searchsorted(y)
    except TypeError:
        raise Error("y has missing labels, or labels of several types") from None
    if classes.dtype.kind == "f" and not all(label.is_integer() for label in classes):
        raise Error("y has NaN or continuous values, but must hold classes")
    if len(classes) < 2:
        raise Error("y has only one class, but needs two or more")
    return classes, labels


@dataclasses.dataclass(kw_only=True, eq=False, repr=False)
class LogisticRegression(Estimator):
    """Binary or multinomial logistic regression, with scikit-learn's objective for the same `C`."""

    C: float = 1.0
    class_weight: str | dict | None = None

    _KINDS = ("softmax",)
    _KEYS = Estimator._KEYS | {"C": "model.c"}

    def fit(self, X: Any, y: Any = None, sample_weight: Any = None, *,
            on_event: EventCallback | None = None) -> Self:
        """Learns from a dense or sparse matrix `X`, or from a LIBSVM file, which has the labels."""
        defaults: dict = {"data.kind": "libsvm", "model.kind": "linear", "model.loss": "softmax",
                          "train.epochs": 10}
        if (loss := (self.settings or {}).get("model.loss", "softmax")) != "softmax":
            raise Error(f"settings has model.loss={loss}, but LogisticRegression learns only with "
                        "softmax; leave it out")
        if self.C == np.inf:
            raise Error("C must be finite; 1e9 is as good as no penalty")
        if is_text_file(X):
            if y is not None or sample_weight is not None or self.class_weight:
                raise Error("a file has its own labels and takes no weights; read it into X and y")
            return self._train(X, defaults, {}, on_event)
        if y is None:
            raise Error("y should be a 1d array with the class of each row of X, but is missing")
        names, X = column_names(X), as_matrix(X)
        rows, features = X.shape
        classes, labels = classes_in(one_per_example(y, "y", rows))
        if self._starts_warm() and (features != self.n_features_in_
                                    or not np.array_equal(classes, self.classes_)):
            raise Error("warm_start needs the features and the classes of the earlier fit")
        if self._starts_warm():
            self._require_fitted_columns(names)
            names = names or self._metadata.get("columns", [])
        # The model holds its classes as floats, and `hemiola predict` prints these. Classes that
        # are not such numbers are replaced by their indices.
        keeps_classes = classes.dtype.kind in "iuf" and np.abs(classes.astype(float)).max() < 2**24
        saved_labels = classes[labels] if keeps_classes else labels
        arrays = example_arrays(X) | {"label": saved_labels.astype(np.float32)}
        if sample_weight is not None or self.class_weight:
            arrays["weight"] = self._weights(classes, labels, sample_weight).astype(np.float32)
        share = effective_share(arrays.get("weight"))
        # Few examples need more epochs, and so do many if a few of them have most of the weight.
        defaults["train.epochs"] = int(np.clip(300_000 // (share * rows), 10, 200))
        if share < 1:
            # Uneven weights divide the variance of a step by `share`. The first factor is the
            # program's own default, from apps/models/linear/softmax.cc.
            entries = X.nnz / rows if hasattr(X, "nnz") else features
            defaults["train.learning_rate"] = 5 / np.sqrt(1 + entries) * np.sqrt(share)
        if features < 1000 or rows < 10_000:  # threads would only contend for the same weights
            defaults["cluster.workers"] = 1
        metadata = {"classes": [[to_tagged(to_builtin(c)) for c in classes], classes.dtype.str],
                    "keeps_classes": bool(keeps_classes), "features": features, "columns": names}
        if self._needs_file():
            with temporary_path("examples.safetensors") as path:
                write_arrays(path, arrays)
                (job := path.with_name("job.toml")).touch()
                self._train(job, defaults | {"data.train": path}, metadata, on_event)
        else:
            (memory := Memory()).borrow_examples(arrays)
            self._train(memory, defaults, metadata, on_event)
        is_last_class = labels == classes.searchsorted(self.classes_[-1])
        if features <= 256 and self._newton_gain(X, is_last_class, arrays.get("weight")) > 0.05:
            warnings.warn("training has ended far from the minimum: use more epochs or a lower "
                          "learning_rate, clip outliers, centre the columns, or decorrelate them",
                          stacklevel=2)
        return self

    def _newton_gain(self, X, is_last_class, weights=None):
        """Estimates on a sample how much a Newton step for the last class would lower the loss."""
        sample, weights = weighted_sample(len(is_last_class), weights)
        penalty = 1 / float(self.run_.settings["model.c"])
        gradient, hessian = penalty * self.coef_[-1], (penalty + 1e-9) * np.eye(X.shape[1])
        for at in range(0, len(sample), 400):
            rows, weight = sample[at:at + 400], weights[at:at + 400]
            part = np.asarray(X[rows].toarray() if hasattr(X, "toarray") else X[rows], float)
            residual = self.predict_proba(part)[:, -1] - is_last_class[rows]
            if at == 0:  # outliers are clipped, because they would hide the gain of their column
                low, high = np.sort(part, 0)[[len(part) // 50, -1 - len(part) // 50]]
                margin = np.where(high > low, 10 * (high - low), np.inf)
                centre = part.clip(low - margin, high + margin).mean(0)
            part.clip(low - margin, high + margin, out=part)
            part -= centre
            gradient += part.T @ (weight * residual)
            part *= (np.sqrt(weight) * residual)[:, None]
            hessian += part.T @ part
        return gradient @ np.linalg.lstsq(hessian, gradient,
                                          rcond=None)[0] / 2 / max(weights.sum(), 1e-9)

    def _weights(self, classes, labels, given):
        weights = np.ones(len(labels))
        if given is not None:
            weights *= one_per_example(given, "sample_weight", len(labels))
        if not (np.isfinite(weights) & (weights >= 0)).all():
            raise Error("each sample_weight must be a number, 0 or more")
        if self.class_weight == "balanced":
            sums = np.bincount(labels, weights)
            return weights * sums.mean() / sums.clip(1e-300)[labels]
        by_class = self.class_weight or {}
        if not isinstance(by_class, dict) or by_class.keys() - set(classes.tolist()):
            raise Error(f'class_weight must be "balanced" or have keys of {classes.tolist()}')
        return weights * np.array([by_class.get(c, 1) for c in classes.tolist()])[labels]

    def _require_fitted_columns(self, names):
        fitted = self._metadata.get("columns")
        if names and fitted and names != fitted:
            raise Error(f"X has the columns {names}, but fit() had {fitted}")

    def decision_function(self, X: Any) -> np.ndarray:
        """A score for each class, or with two classes only the score of the second."""
        self._require_fitted_columns(column_names(X))
        X = as_matrix(X)
        if X.shape[1] != self.n_features_in_:
            raise Error(f"X has {X.shape[1]} features, but LogisticRegression is expecting "
                        f"{self.n_features_in_} features as input")
        scores = X @ self.coef_.T + self.intercept_
        return scores[:, 0] if scores.shape[1] == 1 else scores

    def predict_log_proba(self, X: Any) -> np.ndarray:
        scores = self.decision_function(X)
        if scores.ndim == 1:
            scores = np.column_stack([np.zeros_like(scores), scores])
        return scores - np.logaddexp.reduce(scores, axis=1, keepdims=True)

    def predict_proba(self, X: Any) -> np.ndarray:
        """The probabilities, with one column for each of classes_."""
        return np.exp(self.predict_log_proba(X))

    def predict(self, X: Any) -> np.ndarray:
        scores = self.decision_function(X)
        return self.classes_[scores.argmax(1) if scores.ndim == 2 else (scores > 0).astype(int)]

    def score(self, X: Any, y: Any, sample_weight: Any = None) -> float:
        """The accuracy."""
        predicted = self.predict(X)
        return float(np.average(predicted == one_per_example(y, "y", len(predicted)),
                                weights=sample_weight))

    def _set_run(self, run):
        super()._set_run(run)
        rows = run._reader.values("weights").astype(float)
        labels, *centres = run._reader.known().splitlines()
        for feature, centre in map(str.split, centres):
            rows[-1] -= np.float32(centre) * rows[int(feature)]
        self.classes_ = np.array(labels.split(), float)
        if "classes" in self._metadata:  # a rare class may occur only in the held-out data
            names, kind = self._metadata["classes"]
            if self._metadata.get("keeps_classes"):
                self.classes_ = self.classes_.astype(kind)
            else:
                self.classes_ = np.array([from_tagged(names[int(c)]) for c in self.classes_], kind)
        vars(self).pop("feature_names_in_", None)
        if self._metadata.get("columns"):
            self.feature_names_in_ = np.array(self._metadata["columns"], object)
        self.n_features_in_ = self._metadata.get("features", len(rows) - 1)
        unused = self.n_features_in_ + 1 - len(rows)
        self.coef_ = (np.pad(rows[:-1], ((0, unused), (0, 0))) if unused else rows[:-1]).T
        self.intercept_ = rows[-1]

    def __sklearn_tags__(self):
        from sklearn.utils import ClassifierTags
        tags = super().__sklearn_tags__()
        tags.estimator_type, tags.classifier_tags = "classifier", ClassifierTags()
        tags.target_tags.required = tags.input_tags.sparse = True
        return tags
