#include "hemiola/kernels/optimizer.h"

#include <gtest/gtest.h>

#include <cmath>
#include <vector>

#include "hemiola/core/random.h"
#include "hemiola/kernels/optimizer_kernels.h"
#include "hemiola/unstable/kernels/vec.h"

namespace hemiola {
namespace {

std::vector<float> random_floats(Random& random, size_t count) {
  std::vector<float> floats(count);
  for (float& x : floats) x = static_cast<float>(random.below(2001)) / 1000 - 1;
  return floats;
}

// The formulas of PyTorch's SGD, Adagrad and SparseAdam (with the weight decay of AdamW), and of
// FBGEMM's row-wise Adagrad.
struct ReferenceRow {
  void step(const RowOptimizer& o, double rate, int number, const std::vector<float>& gradient) {
    const size_t dim = values.size();
    first.resize(dim), second.resize(dim);
    std::vector<double> decayed(dim);
    for (size_t i = 0; i < dim; ++i) {
      decayed[i] = gradient[i] + o.weight_decay * values[i];
      row_sum += decayed[i] * decayed[i] / static_cast<double>(dim);
    }
    for (size_t i = 0; i < dim; ++i) {
      if (o.kind == RowOptimizer::Kind::sgd) {
        values[i] -= rate * decayed[i];
      } else if (o.kind == RowOptimizer::Kind::adagrad) {
        second[i] += decayed[i] * decayed[i];
        values[i] -= rate * decayed[i] / (std::sqrt(second[i]) + o.epsilon);
      } else if (o.kind == RowOptimizer::Kind::rowwise_adagrad) {
        values[i] -= rate * decayed[i] / (std::sqrt(row_sum) + o.epsilon);
      } else {
        const double beta1 = o.beta1, beta2 = o.beta2, g = gradient[i];
        first[i] = beta1 * first[i] + (1 - beta1) * g;
        second[i] = beta2 * second[i] + (1 - beta2) * g * g;
        const double size =
            rate * std::sqrt(1 - std::pow(beta2, number)) / (1 - std::pow(beta1, number));
        values[i] *= 1 - rate * o.weight_decay;
        values[i] -= size * first[i] / (std::sqrt(second[i]) + o.epsilon);
      }
    }
  }

  std::vector<double> values, first = {}, second = {};
  double row_sum = 0;
};

void expect_reference_steps(const RowOptimizer& optimizer, size_t dim) {
  constexpr float kGuard = 77;
  Random random(dim);
  std::vector<float> row = random_floats(random, dim);
  ReferenceRow reference{{row.begin(), row.end()}};
  row.resize(dim + optimizer.state_length(dim));
  row.push_back(kGuard);
  for (int number = 1; number <= 30; ++number) {
    const float rate = optimizer.learning_rate * (number > 10 ? 0.5F : 1);
    const std::vector<float> gradient = random_floats(random, dim);
    apply_gradient(optimizer, optimizer_step(optimizer, rate, number), row.data(), gradient.data(),
                   dim);
    reference.step(optimizer, rate, number, gradient);
  }
  for (size_t i = 0; i < dim; ++i) EXPECT_NEAR(row[i], reference.values[i], 1e-5) << i;
  EXPECT_EQ(row.back(), kGuard);
}

TEST(RowOptimizers, Updates_follow_the_formulas_of_PyTorch_and_FBGEMM) {
  for (const auto make : {sgd, adagrad, rowwise_adagrad, adam}) {
    for (const float weight_decay : {0.0F, 0.1F}) {
      for (const size_t dim : {1, 3, 16, 31, 100}) {
        const RowOptimizer optimizer = make(0.1F, weight_decay);
        SCOPED_TRACE(testing::Message() << "kind " << static_cast<int>(optimizer.kind) << ", decay "
                                        << weight_decay << ", dim " << dim);
        expect_reference_steps(optimizer, dim);
      }
    }
  }
}

TEST(RowOptimizers, A_gradient_of_zeros_leaves_a_new_row_as_it_is) {
  for (const auto make : {sgd, adagrad, rowwise_adagrad, adam}) {
    const RowOptimizer optimizer = make(0.1F, 0);
    std::vector<float> row(5, 2), zeros(5);
    row.resize(5 + optimizer.state_length(5));
    const std::vector<float> before = row;
    apply_gradient(optimizer, optimizer_step(optimizer, 0.1F, 1), row.data(), zeros.data(), 5);
    EXPECT_EQ(row, before);
  }
}

TEST(RowOptimizers, All_instruction_sets_give_the_same_bits) {
  using K = OptimizerKernels;
  const auto train = [](K::Kernel kernel, size_t dim) {
    Random random(dim);
    std::vector<float> row = random_floats(random, dim);
    row.resize(3 * dim);
    for (int step = 0; step < 10; ++step) {
      const std::vector<float> gradient = random_floats(random, dim);
      const RowPair pair{row.data(), gradient.data()};
      kernel({0.1F, 0.03F, 0.01F, 1e-8F, 0.9F, 0.999F}, &pair, 1, dim);
    }
    return row;
  };
  for (const Simd simd : {Simd::avx2, Simd::avx512}) {
    if (simd > simd_here()) continue;
    for (const auto kernel : {&K::sgd, &K::adagrad, &K::rowwise_adagrad, &K::adam}) {
      for (size_t dim = 1; dim <= 70; ++dim) {
        EXPECT_EQ(train(kernels_for<K>(simd).*kernel, dim), train(K::baseline.*kernel, dim));
      }
    }
  }
}

}  // namespace
}  // namespace hemiola
