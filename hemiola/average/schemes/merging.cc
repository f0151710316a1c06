#include "hemiola/average/schemes/merging.h"

#include <algorithm>
#include <cmath>
#include <functional>
#include <numeric>
#include <utility>

#include "hemiola/kernels/vec.h"

namespace hemiola {
namespace {

// Of a node that has done nothing: it still counts, so that the weights never add up to 0.
constexpr double kLeastWeight = 1e-6;

// Of the steps that would close the gap if examples wanted only this. Values between 0.03 and 0.3
// learn alike; with 1 rare rows learn less.
constexpr float kWanted = 0.2F;

// Busy rows have this share of all squared gradients.
constexpr double kBusy = 0.8;

constexpr size_t kLooked = 16;
constexpr float kTiny = 1e-30F;

// Most rows of a linear model have a single value, which is not worth a call.
void add(float* to, float times, const float* from, size_t n) {
  if (n > 8) return vec().axpy(to, times, from, n);
  for (size_t i = 0; i < n; ++i) to[i] += times * from[i];
}

}  // namespace

Merging::Merging(Crew& crew)
    : Strategy(crew),
      all_(crew.place(), kLane, crew.values()),
      changes_(crew.values()),
      model_(crew.values()) {
  crew.layout().for_each_run(
      rows(), [&](const float* row, size_t at, size_t n) { vec().copy(&model_[at], row, n); });
}

void Merging::stepped(WorkerId worker, Instant, Outbox& out) {
  done_ += crew_.examples(worker);
  if (done_ < crew_.options().merge_after && due_.empty() && !rounds().wanted()) {
    crew_.go_on_alone(worker, out);
    return;
  }
  due_.push_back(worker);
  try_round(out);
}

void Merging::rested(WorkerId, Instant, Outbox& out) { try_round(out); }

void Merging::on_message(const Envelope& message, Instant, Outbox& out) {
  const bool of_busy = Reader(message.body).get<PieceHead>().lane == kBusyLane;
  if (of_busy != busy_.has_value()) return;  // a repeat
  if (rounds().on_message(message, out)) end_round(out);
  try_round(out);
}

// Nobody may change the rows while they are merged.
void Merging::try_round(Outbox& out) {
  if (rounds().busy() || (due_.empty() && !rounds().wanted())) return;
  size_t resting = 0;
  for (const WorkerId w : crew_.local()) resting += crew_.rests(w);
  if (due_.size() + resting < crew_.local().size()) return;
  if (busy_) {
    float* change = changes_.data();
    each_busy_row([&](const float* row, const float* model, size_t n) {
      for (size_t i = 0; i < n; ++i) *change++ = row[i] - model[i];
    });
  } else {
    gather(changes_);
  }
  if (rounds().begin(changes_, take_weight(), out)) end_round(out);
}

void Merging::gather(std::span<float> changes) {
  crew_.layout().for_each_run(rows(), [&](const float* row, size_t at, size_t n) {
    for (size_t i = 0; i < n; ++i) changes[at + i] = row[i] - model_[at + i];
  });
}

// How much of its share this node has done since the last round.
double Merging::take_weight() {
  const auto share = static_cast<double>(std::exchange(done_, 0));
  return kLeastWeight + share / static_cast<double>(crew_.options().merge_after);
}

void Merging::end_round(Outbox& out) {
  if (busy_) {
    float* at = busy_model_.data();
    each_busy_row([&](float*, const float* model, size_t n) { at = std::copy_n(model, n, at); });
    merge(busy_model_, changes_, &busy_rows_, rounds().weight());
    at = busy_model_.data();
    each_busy_row([&](float* row, float* model, size_t n) {
      std::copy_n(at, n, model);
      std::copy_n(at, n, row);
      at += n;
    });
  } else {
    merge(model_, changes_, nullptr, rounds().weight());
    crew_.layout().for_each_run(
        rows(), [&](float* row, size_t at, size_t n) { vec().copy(row, &model_[at], n); });
  }
  decided("a node had done its share");
  for (const WorkerId w : std::exchange(due_, {})) crew_.go_on_alone(w, out);
}

template <class F>
void Merging::each_busy_row(F&& f) {
  const ReplicaLayout& layout = crew_.layout();
  for (uint32_t t = 0; t < busy_rows_.size(); ++t) {
    const TableId table{t};
    for (const uint32_t k : busy_rows_[t]) {
      f(rows() + layout.table_at(table) + k * layout.stride(table),
        &model_[layout.value_at(table, Key{k})], layout.width(table));
    }
  }
}

// Those that have most of AdaGrad's sums, if they are few: of linear models.
void Merging::find_busy_rows() {
  if (crew_.options().joint_rate <= 0) return;
  Keys keys;
  size_t floats = 0;
  for (uint32_t t = 0; t < crew_.layout().tables().size(); ++t) {
    const TableSpec& spec = crew_.layout().tables()[t];
    const size_t values = spec.values(), width = spec.row_length;
    if (values != 1) return;  // rows that are multiplied with each other have to be of one time
    std::vector<std::pair<float, uint32_t>> sums;
    double all = 0;
    for (uint32_t k = 0; k < spec.rows; ++k) {
      const float* row = &model_[crew_.layout().value_at(TableId{t}, Key{k})];
      sums.emplace_back(std::accumulate(row + values, row + width, 0.0F), k);
      all += sums.back().first;
    }
    std::sort(sums.begin(), sums.end(), std::greater<>());
    std::vector<uint32_t>& busy = keys.emplace_back();
    for (double left = all * kBusy; left > 0 && busy.size() < sums.size();) {
      left -= sums[busy.size()].first;
      busy.push_back(sums[busy.size()].second);
    }
    std::sort(busy.begin(), busy.end());
    floats += busy.size() * width;
  }
  if (floats > crew_.values() / 2) return;
  busy_rows_ = std::move(keys);
  busy_model_.resize(floats);
  changes_.resize(floats);
  busy_.emplace(crew_.place(), kBusyLane, floats);
}

// `changes`: their sum over all nodes, divided by `nodes`, which counts a slow node for a part.
// Both arrays have all rows, or those of `keys`. A linear model has a million rows of one value, so
// these have a loop without branches.
void Merging::merge(std::span<float> all_rows, std::span<float> changes, const Keys* keys,
                    double nodes) {
  const AverageOptions& options = crew_.options();
  const auto n = static_cast<float>(std::max(1.0, nodes)), all = static_cast<float>(nodes);
  const float first = options.first_squares;
  float *model = all_rows.data(), *change = changes.data();
  for (size_t t = 0; t < crew_.layout().tables().size(); ++t) {
    const TableSpec& spec = crew_.layout().tables()[t];
    const size_t rows = keys ? (*keys)[t].size() : spec.rows;
    const size_t values = spec.values(), states = spec.row_length - values;
    const bool weighs = options.joint_rate > 0 && states > 0;
    // A single sum is the mean over the values; of many, a few tell enough.
    const size_t step = (states + kLooked - 1) / kLooked;
    const float rate =
        kWanted * options.joint_rate * static_cast<float>(states == 1 ? values : step);
    if (weighs && values == 1 && states == 1) {
      for (size_t k = 0; k < rows; ++k, model += 2, change += 2) {
        const float more = std::max(0.0F, all * change[1]);
        const float root = std::sqrt(first + model[1] + more + kTiny), steps = rate * more;
        model[0] += all * (root + steps / n) / (root + steps) * change[0];
        model[1] += all * change[1];
      }
      continue;
    }
    for (size_t k = 0; k < rows; ++k, model += values + states, change += values + states) {
      float closed = 0;
      for (size_t s = values; weighs && s < values + states; s += step) {
        const float more = std::max(0.0F, all * change[s]);
        closed += more / std::sqrt(first + model[s] + more + kTiny);
      }
      closed *= rate;
      add(model, weighs ? all * (1 + closed / n) / (1 + closed) : all / n, change, values);
      add(model + values, weighs ? all : all / n, change + values, states);
    }
  }
}

// All workers of the job rest, and each node brings what it has changed since the last round.
double Merging::add_to(std::span<float> sum, WorkerId worker) {
  if (worker != crew_.local()[0]) return 0;
  gather(sum);
  return take_weight();
}

void Merging::finish(std::span<float> mean, double weight) {
  merge(model_, mean, nullptr, weight);
  vec().copy(mean.data(), model_.data(), mean.size());
  if (!std::exchange(looked_, true)) find_busy_rows();
}

// The next view begins with the mean of the nodes' models.
void Merging::settle() { crew_.replica(crew_.local()[0]).take_in(); }

std::string Merging::waits_for(WorkerId) const {
  if (const auto node = rounds().waits_for()) return "node " + std::to_string(node->value);
  for (const WorkerId w : crew_.local()) {
    if (!crew_.waits(w) && !crew_.rests(w)) return "worker " + std::to_string(w.value);
  }
  return "nobody";
}

}  // namespace hemiola
