// Compares the gradients of every scorer and loss with finite differences of the plain formulas in
// double.
#include <gtest/gtest.h>

#include <cmath>
#include <complex>
#include <functional>
#include <map>
#include <numeric>

#include "hemiola/core/random.h"
#include "hemiola/kernels/simd_for_test.h"
#include "hemiola/unstable/core/local_parameters.h"
#include "models/kge/own_negatives.h"
#include "models/kge/shared.h"

namespace hemiola {
namespace {

constexpr uint32_t kEntities = 9, kRelations = 2;
using Row = std::vector<double>;
using Number = std::complex<double>;

Number at(const Row& row, size_t i) { return {row[i], row[row.size() / 2 + i]}; }

double score_of(const KgeOptions& o, const Row& h, const Row& r, const Row& t) {
  double sum = 0;
  for (size_t i = 0; i < o.dim; ++i) {
    const auto distance_term = [&](double x) { return o.norm == 1 ? std::abs(x) : x * x; };
    if (o.scorer == KgeScorer::complex) sum += (at(h, i) * at(r, i) * std::conj(at(t, i))).real();
    if (o.scorer == KgeScorer::distmult) sum += h[i] * r[i] * t[i];
    if (o.scorer == KgeScorer::transe) sum -= distance_term(h[i] + r[i] - t[i]);
    if (o.scorer == KgeScorer::rotate) {
      sum -= distance_term(std::abs(at(h, i) * std::polar(1.0, r[i]) - at(t, i)));
    }
    for (size_t j = 0; o.scorer == KgeScorer::rescal && j < o.dim; ++j) {
      sum += h[i] * r[i * o.dim + j] * t[j];
    }
  }
  const bool distance = o.scorer == KgeScorer::transe || o.scorer == KgeScorer::rotate;
  return distance && o.norm == 2 ? -std::sqrt(-sum) : sum;
}

// With reciprocal relations, a question about the head is one about the tail, from the other end.
double score_of(const KgeOptions& o, KgeSide side, const Row& h, const Row& r, const Row& t) {
  return o.reciprocal && side == KgeSide::head ? score_of(o, t, r, h) : score_of(o, h, r, t);
}

double softplus(double x) { return std::log1p(std::exp(x)); }

// `weights` are the weights of the negatives in the loss self_adversarial. They are computed if the
// vector is empty and reused afterwards, so that finite differences treat them as constants.
double loss_of(const KgeOptions& o, double positive, const Row& negatives, size_t n, Row& weights) {
  double sum = 0;
  if (o.loss == KgeLoss::softmax) {
    for (const double s : negatives) sum += std::exp(s - positive);
    return std::log1p(sum);
  }
  if (o.loss == KgeLoss::logistic) {
    for (const double s : negatives) sum += softplus(s) / static_cast<double>(n);
    return sum + softplus(-positive);
  }
  if (weights.empty()) {
    for (const double s : negatives) weights.push_back(std::exp(o.temperature * s));
    const double all = std::accumulate(weights.begin(), weights.end(), 0.0);
    for (double& w : weights) w /= all;
  }
  for (size_t j = 0; j < negatives.size(); ++j) {
    sum += weights[j] * softplus(o.margin + negatives[j]);
  }
  return sum + softplus(-(o.margin + positive));
}

struct GradientCase {
  KgeOptions options;
  std::vector<KgeTriple> triples;
  std::vector<Key> negatives;
  KgeShape shape;
  std::vector<Row> rows[2];  // by table
  std::map<size_t, Row> weights;

  GradientCase(const KgeOptions& o, std::vector<KgeTriple> t, std::vector<Key> n)
      : options(o),
        triples(std::move(t)),
        negatives(std::move(n)),
        shape(o, kEntities, kRelations) {
    Random random(o.dim);
    const auto fill = [&](std::vector<Row>& rows_of, size_t count, size_t length) {
      rows_of.assign(count, Row(length));
      for (Row& row : rows_of) {
        for (double& x : row) x = static_cast<float>(random.uniform(-1, 1));
      }
    };
    fill(rows[0], kEntities, shape.values);
    fill(rows[1], shape.relation_rows(), shape.relation_values);
  }

  double penalty(const Row& row, bool complex) const {
    double sum = 0;
    for (const double x : row) sum += options.l2 * x * x;
    for (size_t i = 0; complex && i < row.size() / 2; ++i) {
      sum += options.n3 * std::pow(std::abs(at(row, i)), 3);
    }
    for (size_t i = 0; !complex && i < row.size(); ++i) {
      sum += options.n3 * std::pow(std::abs(row[i]), 3);
    }
    return sum;
  }

  // The loss for the current rows. `penalties` adds the regularisation terms, which are not part of
  // the loss that train() returns.
  double objective(bool penalties) {
    double sum = 0;
    for (size_t i = 0; i < triples.size(); ++i) {
      const auto [h, r, t] = triples[i];
      for (const KgeSide side : kKgeSides) {
        const size_t s = side == KgeSide::tail ? 0 : 1;
        const uint32_t answer = side == KgeSide::tail ? t : h;
        std::span<const Key> candidates = negatives;
        if (options.sharing == KgeSharing::own) {
          candidates = candidates.subspan((2 * i + s) * options.negatives, options.negatives);
        }
        const Row& relation = rows[1][shape.relation_row(side, r)];
        const auto score_with = [&](uint32_t e) {
          return side == KgeSide::tail ? score_of(options, side, rows[0][h], relation, rows[0][e])
                                       : score_of(options, side, rows[0][e], relation, rows[0][t]);
        };
        Row scores;
        const uint32_t from = side == KgeSide::tail ? h : t;
        bool counted = from == answer;
        for (const Key key : candidates) {
          if (key.value != answer) scores.push_back(score_with(key.value));
          counted = counted || key.value == from;
        }
        if (!counted) scores.push_back(score_with(from));
        sum +=
            loss_of(options, score_with(answer), scores, candidates.size() + 1, weights[2 * i + s]);
        if (penalties && options.scorer != KgeScorer::rotate && (s == 0 || options.reciprocal)) {
          sum += penalty(relation, shape.complex);
        }
      }
      if (penalties) sum += penalty(rows[0][h], shape.complex) + penalty(rows[0][t], shape.complex);
    }
    return sum;
  }
};

// Takes one SGD step with learning rate 1, so that each row changes by minus its gradient.
void expect_gradients(GradientCase& c, const KgeKernels& kernels) {
  c.options.optimizer = Optimizer::sgd;
  const uint32_t counts[] = {kEntities, c.shape.relation_rows()};
  const size_t lengths[] = {c.shape.values, c.shape.relation_values};
  std::vector<TableSpec> specs;
  for (size_t t : {0, 1}) {
    specs.push_back({"t", counts[t], static_cast<uint32_t>(lengths[t]), 0, {}});
  }
  LocalTables tables(specs, false);
  const auto row = [&](size_t t, uint32_t k) {
    return tables.row(TableId{static_cast<uint32_t>(t)}, Key{k});
  };
  for (size_t t : {0, 1}) {
    for (uint32_t k = 0; k < counts[t]; ++k) {
      for (size_t i = 0; i < lengths[t]; ++i) row(t, k)[i] = static_cast<float>(c.rows[t][k][i]);
    }
  }
  LocalParameters params(tables);
  KgeOwnTrainer own(c.shape, c.options, kernels);
  KgeSharedTrainer shared(c.shape, c.options, kernels);
  KgeTrainer& trainer =
      c.options.sharing == KgeSharing::own ? static_cast<KgeTrainer&>(own) : shared;
  const double loss = trainer.train({c.triples, c.negatives, 1.0f, 5}, params);
  EXPECT_NEAR(loss, c.objective(false), 1e-4 * loss);
  for (size_t t : {0, 1}) {
    for (uint32_t k = 0; k < counts[t]; ++k) {
      for (size_t i = 0; i < lengths[t]; ++i) {
        double& x = c.rows[t][k][i];
        const double before = x, h = 1e-5;
        x = before + h;
        const double up = c.objective(true);
        x = before - h;
        const double want = (up - c.objective(true)) / (2 * h);
        x = before;
        // Some kernels compute square roots with only 11 bits of precision.
        ASSERT_NEAR(before - row(t, k)[i], want, 2e-3 * (1 + std::abs(want)))
            << "table " << t << " row " << k << " value " << i;
      }
    }
  }
}

struct Scoring {
  KgeScorer scorer;
  uint32_t norm = 1;
};
constexpr Scoring kKinds[] = {
    {KgeScorer::complex},   {KgeScorer::distmult},  {KgeScorer::rescal},   {KgeScorer::transe, 1},
    {KgeScorer::transe, 2}, {KgeScorer::rotate, 1}, {KgeScorer::rotate, 2}};
constexpr KgeLoss kLosses[] = {KgeLoss::softmax, KgeLoss::logistic, KgeLoss::self_adversarial};

void for_all_kinds(const std::function<void(KgeOptions)>& use) {
  for (const Scoring& kind : kKinds) {
    for (const KgeLoss loss : kLosses) {
      for (const bool reciprocal : {false, true}) {
        SCOPED_TRACE(testing::Message()
                     << "scorer " << static_cast<int>(kind.scorer) << " norm " << kind.norm
                     << " loss " << static_cast<int>(loss) << " reciprocal " << reciprocal);
        KgeOptions o;
        o.scorer = kind.scorer, o.norm = kind.norm, o.loss = loss, o.reciprocal = reciprocal;
        o.dim = 5;
        o.margin = 1.5f, o.temperature = 0.5f;
        use(o);
      }
    }
  }
}

TEST(KgeGradient, Gradients_with_shared_negatives_match_finite_differences) {
  for (const KgeKernels* kernels : test::all_kernels<KgeKernels>()) {
    for_all_kinds([&](KgeOptions o) {
      o.negatives = 4;
      // Entities in several roles, a triple twice, and negatives that are also answers.
      GradientCase c(o, {{0, 0, 1}, {1, 1, 2}, {0, 0, 1}, {3, 0, 3}},
                     {Key{5}, Key{2}, Key{7}, Key{0}});
      expect_gradients(c, *kernels);
    });
  }
}

TEST(KgeGradient, Gradients_with_negatives_for_each_triple_match_finite_differences) {
  for (const KgeKernels* kernels : test::all_kernels<KgeKernels>()) {
    for_all_kinds([&](KgeOptions o) {
      o.negatives = 3;
      o.sharing = KgeSharing::own;
      GradientCase c(o, {{0, 1, 1}}, {Key{5}, Key{2}, Key{7}, Key{6}, Key{0}, Key{8}});
      expect_gradients(c, *kernels);
    });
  }
}

TEST(KgeGradient, A_row_is_penalised_once_for_each_triple_in_which_it_occurs) {
  for (const KgeSharing sharing : {KgeSharing::shared, KgeSharing::own}) {
    for_all_kinds([&](KgeOptions o) {
      o.negatives = 2;
      o.sharing = sharing;
      o.l2 = 0.3f, o.n3 = 0.2f;
      std::vector<KgeTriple> triples = {{0, 0, 1}};
      if (sharing == KgeSharing::shared) triples.push_back({0, 1, 2});
      GradientCase c(o, triples, {Key{5}, Key{6}, Key{7}, Key{8}});
      expect_gradients(c, KgeKernels::baseline);
    });
  }
}

TEST(KgeGradient, Gradients_of_a_batch_longer_than_a_chunk_match_finite_differences) {
  std::vector<KgeTriple> triples;
  Random random(3);
  for (int i = 0; i < 130; ++i) {
    triples.push_back({static_cast<uint32_t>(random.below(kEntities)),
                       static_cast<uint32_t>(random.below(kRelations)),
                       static_cast<uint32_t>(random.below(kEntities))});
  }
  for (const Scoring& kind : kKinds) {
    KgeOptions o;
    o.scorer = kind.scorer, o.norm = kind.norm;
    o.dim = 3;
    std::vector<Key> all;
    for (uint32_t e = 0; e < kEntities; ++e) all.push_back(Key{e});
    GradientCase c(o, triples, all);
    expect_gradients(c, *test::all_kernels<KgeKernels>().back());
  }
}

}  // namespace
}  // namespace hemiola
