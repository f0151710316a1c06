#include "models/dense/net.h"

#include <algorithm>
#include <cmath>

#include "hemiola/core/random.h"
#include "hemiola/unstable/core/check.h"
#include "hemiola/unstable/kernels/fill.h"
#include "hemiola/unstable/kernels/vec.h"

namespace hemiola {
namespace {

// Returns the log of the sum of exp(score). Unless `softmax` is null, it receives the softmax.
double log_sum_exp(std::span<const float> scores, float* softmax) {
  const float max_score = *std::max_element(scores.begin(), scores.end());
  float sum = 0;
  for (size_t c = 0; c < scores.size(); ++c) {
    const float e = std::exp(scores[c] - max_score);
    sum += e;
    if (softmax) softmax[c] = e;
  }
  if (softmax) {
    for (size_t c = 0; c < scores.size(); ++c) softmax[c] /= sum;
  }
  return max_score + static_cast<double>(std::log(sum));
}

void add_to_outcome(std::span<const float> scores, uint8_t label, double log_sum,
                    DenseNet::Outcome& out) {
  HEMIOLA_CHECK(label < scores.size());
  out.loss += log_sum - static_cast<double>(scores[label]);
  const auto best = std::max_element(scores.begin(), scores.end()) - scores.begin();
  if (best == label) out.correct += 1;
}

}  // namespace

DenseNet::DenseNet(const std::vector<DenseLayer>& layers, const DenseKernels& kernels, size_t batch)
    : layers_(layers) {
  for (const DenseLayer& layer : layers) {
    ops_.push_back(make_dense_layer_op(layer, kernels, batch));
    planes_.emplace_back(layer.in, padding_of(layer), batch);
  }
  planes_.emplace_back(layers.back().out(), 0, batch);
}

void DenseNet::forward(std::span<const RowPlaces> weights, size_t n, const DenseDropout& dropout) {
  dropout_ = dropout;
  for (size_t l = 0; l < ops_.size(); ++l) {
    ops_[l]->forward(weights[l], planes_[l], planes_[l + 1], n);
    drop(l, planes_[l + 1].begin(0), n);
  }
}

void DenseNet::drop(size_t l, float* x, size_t n) const {
  const bool hidden = layers_[l].kind == DenseLayer::Kind::full && l + 1 < layers_.size();
  if (dropout_.share == 0 || !hidden) return;
  const size_t outputs = layers_[l].outputs;
  for (size_t i = 0; i < n; ++i, x += outputs) {
    fill().drop(x, outputs, mix(dropout_.seed, dropout_.first + i, l), dropout_.share);
  }
}

float DenseNet::gradient_norm() const {
  double squares = 0;
  for (size_t l = 0; l < ops_.size(); ++l) {
    const size_t n = size_t{layers_[l].rows()} * layers_[l].outputs;
    squares += static_cast<double>(vec().dot(gradient(l), gradient(l), n));
  }
  return static_cast<float>(std::sqrt(squares));
}

DenseNet::Outcome DenseNet::outcome(std::span<const uint8_t> labels) const {
  Outcome out;
  for (size_t i = 0; i < labels.size(); ++i) {
    add_to_outcome(scores(i), labels[i], log_sum_exp(scores(i), nullptr), out);
  }
  return out;
}

DenseNet::Outcome DenseNet::begin_backward(std::span<const uint8_t> labels) {
  if (d_.empty()) {
    const size_t batch = planes_.back().capacity();
    for (size_t l = 1; l < planes_.size(); ++l) {
      d_.emplace_back(batch * planes_[l].shape().values());
    }
  }
  Outcome out;
  for (size_t i = 0; i < labels.size(); ++i) {
    float* d = d_.back().data() + i * scores(i).size();
    add_to_outcome(scores(i), labels[i], log_sum_exp(scores(i), d), out);
    d[labels[i]] -= 1;
  }
  return out;
}

DenseNet::Outcome DenseNet::backward(std::span<const RowPlaces> weights,
                                     std::span<const uint8_t> labels) {
  const Outcome out = begin_backward(labels);
  const float scale = 1 / static_cast<float>(labels.size());
  for (size_t l = ops_.size(); l-- > 0;) {
    drop(l, d_[l].data(), labels.size());
    ops_[l]->backward(weights[l], planes_[l], planes_[l + 1], d_[l].data(),
                      l > 0 ? d_[l - 1].data() : nullptr, labels.size(), scale);
  }
  return out;
}

DenseNet::Outcome DenseNet::backward_in_place(std::span<const RowPlaces> weights,
                                              std::span<const uint8_t> labels, float rate,
                                              std::vector<bool>& updated) {
  const Outcome out = begin_backward(labels);
  const float scale = 1 / static_cast<float>(labels.size());
  updated.assign(ops_.size(), true);
  for (size_t l = ops_.size(); l-- > 0;) {
    float* d_in = l > 0 ? d_[l - 1].data() : nullptr;
    drop(l, d_[l].data(), labels.size());
    if (ops_[l]->backward_in_place(weights[l], planes_[l], planes_[l + 1], d_[l].data(), d_in,
                                   labels.size(), -rate * scale)) {
      continue;
    }
    updated[l] = false;
    ops_[l]->backward(weights[l], planes_[l], planes_[l + 1], d_[l].data(), d_in, labels.size(),
                      scale);
  }
  return out;
}

}  // namespace hemiola
