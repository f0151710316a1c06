"""LogisticRegression, with scikit-learn as its oracle."""

import datetime
import pickle

import duckdb
import hemiola as hm
import numpy as np
import polars as pl
import pytest
import scipy.sparse
from conftest import command
from sklearn import datasets, linear_model, model_selection, pipeline, preprocessing
from sklearn.utils.estimator_checks import check_estimator

IRIS = datasets.load_iris(as_frame=True)


def distance_from_exact_solution(X, y, weights=None, how=None, **params):
    """The mean total variation distance between our probabilities and those of an exact solver."""
    ours = hm.LogisticRegression(**params, **how or {}).fit(X, y, weights)
    exact = linear_model.LogisticRegression(solver="newton-cholesky", **params).fit(X, y, weights)
    return np.abs(ours.predict_proba(X) - exact.predict_proba(X)).sum(1).mean() / 2


@pytest.mark.parametrize("name", ["iris", "wine", "breast_cancer", "digits"])
def test_fit_finds_the_minimum_without_scaled_features(name):
    assert distance_from_exact_solution(*getattr(datasets, f"load_{name}")(return_X_y=True)) < 0.01


@pytest.mark.parametrize("classes", [2, 5])
@pytest.mark.parametrize("how", [{}, {"nodes": 4},
                                 {"nodes": 2, "settings": {"sync.scheme": "bsp"}}])
def test_weighted_sparse_examples_match_scikit_learn_on_any_number_of_nodes(classes, how):
    random = np.random.default_rng(0)
    X = scipy.sparse.random_array((30_000, 50), density=0.2, rng=random)
    y = (X @ random.normal(size=(50, classes)) + random.gumbel(size=(30_000, classes))).argmax(1)
    assert distance_from_exact_solution(X, y, 1 + 4.0 * (y == 0), how, C=0.01,
                                        class_weight={1: 2}) < 0.01


def test_the_estimator_works_in_a_pipeline_and_a_grid_search():
    steps = pipeline.make_pipeline(preprocessing.StandardScaler(), hm.LogisticRegression())
    search = model_selection.GridSearchCV(steps, {"logisticregression__C": np.array([1e-4, 10])},
                                          cv=2, scoring="neg_log_loss", error_score="raise")
    assert search.fit(IRIS.data, IRIS.target).best_params_ == {"logisticregression__C": 10}


def test_the_estimator_passes_the_checks_of_scikit_learn_except_the_listed_ones():
    stochastic = "stochastic steps end near the minimum, not within the 1e-7 that the check asks"
    expected_failures = {
        "check_sample_weight_equivalence_on_dense_data": stochastic,
        "check_sample_weight_equivalence_on_sparse_data": stochastic,
        "check_supervised_y_2d": "a y of one column is accepted without scikit-learn's warning"}
    results = check_estimator(hm.LogisticRegression(), expected_failed_checks=expected_failures)
    assert {r["check_name"] for r in results if r["status"] == "xfail"} == set(expected_failures)


def test_frames_and_named_classes_survive_saving():
    y = IRIS.target_names[IRIS.target]
    hm.LogisticRegression(class_weight="balanced").fit(pl.from_pandas(IRIS.data), y).save("m")
    model = hm.load("m").model
    assert model.score(duckdb.from_df(IRIS.data), y) > 0.95
    with pytest.raises(hm.Error, match="but fit"):
        model.predict(IRIS.data.iloc[:, ::-1])


def test_the_command_line_has_the_same_model():
    X = IRIS.data.to_numpy()
    datasets.dump_svmlight_file(X, 3 * IRIS.target, "iris.svm", zero_based=False)
    command("train", "iris.svm", "model.loss=softmax", "train.epochs=100")
    lines = np.loadtxt(command("predict", "iris", "--input", "iris.svm").splitlines())
    run = hm.load("iris")
    assert run.result["accuracy"] > 0.8 and (run.model.predict(X) == lines[:, 0]).all()
    assert run.model.predict_proba(X).max(1) == pytest.approx(lines[:, 1], abs=1e-4)
    assert hm.LogisticRegression().fit("iris.svm").score(X, 3 * IRIS.target) > 0.9


@pytest.mark.parametrize("loss", ["squared", "softmax"])
def test_the_table_of_a_run_predicts_as_its_model_does(loss):
    X, y = noisy_examples()
    X += 3
    labels = 100 + X[:, 0] if loss == "squared" else y
    datasets.dump_svmlight_file(X, labels, "x.svm", zero_based=False)
    command("train", "x.svm", f"model.loss={loss}", "train.epochs=20")
    output = np.loadtxt(command("predict", "x", "--input", "x.svm").splitlines(), ndmin=2)[:, -1]
    sums = np.c_[X, np.ones(len(X))] @ hm.load("x").vectors()[1][:, 0]
    expected = sums if loss == "squared" else 1 / (1 + np.exp(-abs(sums)))
    assert output == pytest.approx(expected, 1e-4)


@pytest.mark.parametrize("arguments, said", [
    (([[1], [np.nan]], [0, 1]), "NaN"), (([["a"], ["b"]], [0, 1]), "only numbers"),
    (([[1], [2]], [0]), "each of the 2 rows"), (([[1], [2]], [1, 1]), "one class"),
    (([[1], [2]], [0.5, 1]), "continuous"), (([[1], [2]], [0, 1], [1, -1]), "0 or more"),
    (([[1], [2]], [0, 1], [0, 0]), "weight zero")])
def test_invalid_data_raises_an_error_that_names_the_cause(arguments, said):
    with pytest.raises(hm.Error, match=said):
        hm.LogisticRegression().fit(*arguments)


def noisy_examples():
    random = np.random.default_rng(1)
    X = random.normal(size=(300, 3))
    return X, (X[:, 0] + 0.5 * random.normal(size=300) > 0) * 1


@pytest.mark.filterwarnings("error")
@pytest.mark.parametrize("names", [[b"a", b"c"], [False, True], ["x", "yy"],
                                   [datetime.date(2020, 1, 1), datetime.date(2021, 1, 1)]])
def test_labels_of_any_kind_come_back_from_a_pickle(names):
    X, y = noisy_examples()
    model = pickle.loads(pickle.dumps(hm.LogisticRegression().fit(X, np.array(names)[y])))
    assert model.classes_.tolist() == names and model.score(X, np.array(names)[y]) > 0.8


def test_fit_warns_when_it_ends_far_from_the_minimum():
    X, y = noisy_examples()
    outlier = X.copy()
    outlier[0, 0] = 99999 * (2 * y[0] - 1)
    for hard in X + 1.7e9, np.c_[X[:, 1] * 100, X[:, 1] * 100 + X[:, 0]], outlier:
        with pytest.warns(UserWarning, match="far from the minimum"):
            hm.LogisticRegression().fit(hard, y)


def test_classes_that_are_only_held_out_do_not_shift_the_labels():
    y = np.r_[np.arange(30), np.arange(3000) % 3 * 100 + 100]
    X = np.eye(4)[y // 100] * 5 + np.random.default_rng(0).normal(0, 0.1, (len(y), 4))
    model = hm.LogisticRegression(refit=False, settings={"data.hold_out": 0.3}).fit(X, y)
    assert len(model.classes_) == len(model.coef_) < 33 and model.score(X, y) > 0.98


@pytest.mark.parametrize("index", [3, -1, 2**32 + 1])
def test_indices_beyond_the_columns_are_refused(index):
    X, y = noisy_examples()
    X = scipy.sparse.csr_array(X)
    X.indices, X.indptr = X.indices.astype("i8"), X.indptr.astype("i8")
    X.indices[2] = index
    with pytest.raises(hm.Error, match="indices that are out of range"):
        hm.LogisticRegression().fit(X, y)


def test_a_warm_start_refuses_reordered_columns():
    model = hm.LogisticRegression(warm_start=True, epochs=1).fit(IRIS.data, IRIS.target)
    for same_order in IRIS.data, IRIS.data.to_numpy():
        model.fit(same_order, IRIS.target)
        with pytest.raises(hm.Error, match="has the columns"):
            model.fit(IRIS.data.iloc[:, ::-1], IRIS.target)


def rare_class():
    """Sparse binary features, and a class that has about 70 of the 20,000 examples."""
    random = np.random.default_rng(0)
    X = scipy.sparse.csr_array(1.0 * (random.random((20_000, 60)) < np.geomspace(0.01, 0.7, 60)))
    is_likely = X @ random.normal(size=60) + random.logistic(size=20_000)
    return X, (is_likely > np.quantile(is_likely, 0.7)) & (random.random(20_000) < 0.01)


@pytest.mark.filterwarnings("error")
def test_fit_ends_near_the_minimum_with_balanced_weights_for_a_rare_class():
    X, y = rare_class()

    def objective(model):
        probabilities = model.set_params(class_weight="balanced").fit(X, y).predict_proba(X)
        loss = -(np.log(probabilities[y, 1]).mean() + np.log(probabilities[~y, 0]).mean()) / 2
        return loss + (model.coef_ ** 2).sum() / 2 / len(y)
    minimum = objective(linear_model.LogisticRegression(solver="newton-cholesky"))
    # The margin is the distance from the minimum at which fit() starts to warn.
    assert objective(hm.LogisticRegression(random_state=1)) < minimum + 0.05


def test_the_values_of_examples_with_the_weight_zero_do_not_matter():
    X, y = datasets.load_wine(return_X_y=True)
    is_used = np.arange(len(y)) % 5 > 0
    masked = hm.LogisticRegression(random_state=1).fit(np.where(is_used[:, None], X, -999), y,
                                                       is_used * 1.0)
    exact = linear_model.LogisticRegression(solver="newton-cholesky").fit(X[is_used], y[is_used])
    assert np.abs(masked.predict_proba(X) - exact.predict_proba(X)).sum(1).mean() / 2 < 0.01


def test_fit_on_sparse_binary_features_warns_when_it_ends_far_from_the_minimum():
    model = hm.LogisticRegression(class_weight="balanced", epochs=10, learning_rate=2,
                                  random_state=1)
    with pytest.warns(UserWarning, match="far from the minimum"):
        model.fit(*rare_class())


def test_the_command_line_predicts_the_numeric_classes_of_a_model_from_python():
    X, y = IRIS.data.to_numpy(), 10 * IRIS.target.to_numpy() - 1
    model = hm.LogisticRegression().fit(X, y)
    model.save("saved")
    datasets.dump_svmlight_file(X, y, "iris.svm", zero_based=False)
    lines = np.loadtxt(command("predict", "saved", "--input", "iris.svm").splitlines())
    assert (model.predict(X) == lines[:, 0]).all() and model.classes_.dtype == y.dtype
