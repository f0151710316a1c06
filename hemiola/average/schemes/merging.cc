#include "hemiola/average/schemes/merging.h"

#include <fmt/format.h>

#include <algorithm>
#include <bit>
#include <cmath>
#include <numbers>
#include <numeric>
#include <utility>

#include "hemiola/core/finite.h"
#include "hemiola/unstable/kernels/vec.h"

namespace hemiola {
namespace {

constexpr size_t kSliceFloats = 2 << 10;
constexpr uint32_t kChunksInFlight = 2;  // to each node
constexpr size_t kBf16Bytes = 2;
// Added to each node's number of examples, so that all have equal weights if none has trained.
constexpr float kMinWeight = 1e-6F;

const CodecKernels& bf16_kernels() { return kernels_for<CodecKernels>(); }

const unsigned char* bytes_at(const Bytes& body, size_t at) {
  return reinterpret_cast<const unsigned char*>(body.data() + at);
}

}  // namespace

Merging::Merging(ReplicaGroup& replica_group)
    : Strategy(replica_group), rule_(replica_group.options().merge) {
  for (uint32_t times = replica_group.options().merge_rounds; times > 1; times /= 2) {
    lists_.push_back(list_of(static_cast<float>(times) / std::numbers::sqrt2_v<float>));
  }
  lists_.push_back(list_of(0));
  final_list_ = lists_.back();
  if (replica_group.values() * replica_group.place().nodes <= replica_group.chunking().values) {
    final_list_.chunks = 1;
  }
  plan_round();
}

// Returns the rows that should be merged at least `times` times in a pass.
Merging::List Merging::list_of(float times) const {
  const auto& merge_times = replica_group_.options().merge.times;
  const auto tables = replica_group_.layout().tables();
  List list{.times = times};
  size_t floats = 0;
  for (size_t t = 0; t < tables.size(); ++t) {
    auto& keys = list.keys.emplace_back();
    if (!merge_times.empty() && !merge_times[t].empty() && times > 0) keys.emplace();
    for (uint32_t k = 0; keys && k < tables[t].rows; ++k) {
      if (merge_times[t][k] >= times) keys->push_back(k);
    }
    floats += (keys ? keys->size() : tables[t].rows) * tables[t].row_length;
  }
  // Every node gets a chunk, even an empty one, because that is how it learns that a round began.
  const uint32_t nodes = replica_group_.place().nodes;
  list.chunks =
      static_cast<uint32_t>(floats / replica_group_.chunking().values / nodes + 1) * nodes;
  return list;
}

// All nodes have seen the same rounds, so they all plan the same next round.
void Merging::plan_round() {
  const AverageOptions& o = replica_group_.options();
  const bool interval_grows = o.merge.rule == MergePlan::Rule::adagrad && !o.merge.times.empty();
  const double nominal_interval = 1.0 / o.merge_rounds;  // as a fraction of a pass
  // The interval may grow up to this factor. A model that is linear in the rows has a single
  // minimum and tolerates long intervals, whereas embeddings drift apart: a factor of 8 lowers the
  // mean reciprocal rank on WordNet by 2 %.
  const double max_growth = o.merge.mean_example.empty() ? 2.5 : 8;
  const double growth = interval_grows
                            ? std::clamp(2 * std::sqrt(passes_ + pass_fraction_) + nominal_interval,
                                         0.125, max_growth)
                            : 1;
  quota_ = static_cast<uint64_t>(growth * static_cast<double>(o.merge_after));
  pass_fraction_ += growth * nominal_interval;
  for (size_t l = 0; l < lists_.size(); ++l) {
    const bool merged = round_ == kFinalRound || l <= round_ % kLists;
    lists_[l].since = std::min(
        1.0F, (merged ? 0 : lists_[l].since) + static_cast<float>(growth * nominal_interval));
    lists_[l].earlier_examples = merged ? 0 : lists_[l].earlier_examples + examples_since_round_;
  }
  examples_since_round_ = 0;
  // A round shortly before the one that ends the pass would be wasted.
  if (std::abs(1 - pass_fraction_) < growth * nominal_interval / 4) quota_ *= 2;
  const uint32_t number = round_ / kLists + 1;
  auto level = std::min<uint32_t>(std::countr_zero(number), lists_.size() - 1);
  // Rarely merged rows are left for the round that ends the pass, if that comes soon enough
  // relative to their interval.
  const auto can_wait = [&] {
    const double list_interval = std::ldexp(growth * nominal_interval, static_cast<int>(level));
    return list_interval > 0.5 || list_interval > 2 * (1 - pass_fraction_);
  };
  while (level > 0 && can_wait()) --level;
  round_ = number * kLists + level;
}

const Merging::List& Merging::list(uint32_t round) const {
  return round == kFinalRound ? final_list_
                              : lists_[std::min<size_t>(round % kLists, lists_.size() - 1)];
}

std::vector<Merging::Slice> Merging::slices(const ChunkHead& head) const {
  const List& round_list = list(head.round);
  std::vector<Slice> slices;
  size_t at = sizeof head;
  for (uint32_t t = 0; t < round_list.keys.size(); ++t) {
    const auto& keys = round_list.keys[t];
    const size_t rows = keys ? keys->size() : replica_group_.layout().tables()[t].rows;
    const size_t width = replica_group_.layout().width(TableId{t}),
                 max_rows = kSliceFloats / width + 1;
    const size_t end = rows * (head.chunk + 1) / round_list.chunks;
    for (size_t first = rows * head.chunk / round_list.chunks; first < end; first += max_rows) {
      slices.push_back({TableId{t}, keys ? keys->data() + first : nullptr, first,
                        std::min(max_rows, end - first), width, at});
      at += slices.back().floats() * kBf16Bytes;
    }
  }
  return slices;
}

size_t Merging::end_of_rows(const ChunkHead& head) const {
  const auto all = slices(head);
  return all.empty() ? sizeof head : all.back().at + all.back().floats() * kBf16Bytes;
}

// A part ends with a float for each list: the sender's examples since that list was last merged.
size_t Merging::bytes_of(Kind kind, const ChunkHead& head) const {
  return end_of_rows(head) + (kind == Kind::chunk_part ? lists_.size() * sizeof(float) : 0);
}

BasedRows Merging::rows_of(const Slice& slice) const {
  const size_t stride = replica_group_.layout().stride(slice.table);
  const size_t at =
      replica_group_.layout().table_at(slice.table) + (slice.keys ? 0 : slice.first * stride);
  float* const own = replica_group_.replica(replica_group_.local()[0]).rows();
  return {own + at, replica_group_.mean() + at, slice.keys, slice.rows, slice.width, stride};
}

void Merging::stepped(WorkerId worker, Instant, Outbox& out) {
  examples_since_round_ += replica_group_.examples(worker);
  if (examples_since_round_ < quota_ && waiting_workers_.empty() && !begun_by_others())
    return release(worker, out);
  waiting_workers_.push_back(worker);
  try_round(out);
}

void Merging::release(WorkerId worker, Outbox& out) {
  replica_group_.set_examples_until_next_call(
      worker, (quota_ - examples_since_round_) / replica_group_.local().size() / 2);
  replica_group_.release(worker, out);
}

// A round begins only when no worker of this node is computing, because the rows must not change
// while they are merged.
void Merging::try_round(Outbox& out) {
  if (open_chunks_ > 0 || (waiting_workers_.empty() && !begun_by_others())) return;
  size_t idle = 0;
  for (const WorkerId w : replica_group_.local()) idle += replica_group_.is_idle(w);
  if (waiting_workers_.size() + idle < replica_group_.local().size()) return;
  count_reason("a node had processed its quota of examples");
  begin_round(out);
}

bool Merging::merge_all(Outbox& out) {
  round_ = kFinalRound;
  begin_round(out);
  return true;
}

void Merging::begin_round(Outbox& out) {
  const Place& place = replica_group_.place();
  const uint32_t chunks = open_chunks_ = list(round_).chunks;
  // A single node gets each answer immediately and sends no further chunk in response, so it must
  // send all chunks here.
  const uint32_t ahead =
      place.nodes == 1 ? chunks : std::min(chunks, kChunksInFlight * place.nodes);
  prediction_corrections_.resize(chunks);
  if (chunks == 1) return send_part(0, out);
  // Each node sends to its successor first, so that they do not all start with node 0.
  for (uint32_t i = 0; i < ahead; ++i) {
    send_part(i / place.nodes * place.nodes + (place.self.value + 1 + i) % place.nodes, out);
  }
}

template <class F>
MutableBytes Merging::message_of(Kind kind, const ChunkHead& head, F&& write_slice) {
  MutableBytes body(bytes_of(kind, head));
  for (const Slice& slice : slices(head)) {
    write_slice(slice, reinterpret_cast<unsigned char*>(body.data() + slice.at));
  }
  std::memcpy(body.data(), &head, sizeof head);
  return body;
}

void Merging::send_part(uint32_t chunk, Outbox& out) {
  const ChunkHead head{.round = round_, .chunk = chunk};
  MutableBytes part =
      message_of(Kind::chunk_part, head, [&](const Slice& slice, unsigned char* to) {
        bf16_kernels().changes_to_bf16(rows_of(slice), to);
      });
  const size_t rows_end = end_of_rows(head);
  for (size_t l = 0; l < lists_.size(); ++l) {
    const float examples =
        static_cast<float>(lists_[l].earlier_examples + examples_since_round_) + kMinWeight;
    std::memcpy(part.data() + rows_end + l * sizeof examples, &examples, sizeof examples);
  }
  Bytes body = std::move(part).freeze();
  require_finite_bf16(body.span().first(rows_end).subspan(sizeof head));
  const NodeId to{chunk % replica_group_.place().nodes};
  if (to == replica_group_.place().self) return take_part(to, head, std::move(body), out);
  out.send(to, Kind::chunk_part, std::move(body));
}

void Merging::on_message(const Envelope& message, Instant, Outbox& out) {
  Reader reader(message.body);
  const auto head = reader.get<ChunkHead>();
  const NodeId merger{head.chunk % replica_group_.place().nodes};
  const bool is_part = message.kind == Kind::chunk_part && merger == replica_group_.place().self;
  const bool is_mean = message.kind == Kind::chunk_mean && merger == message.from &&
                       open_chunks_ > 0 && head.round == round_;
  if (!reader.ok() || !(is_part || is_mean) || head.chunk >= list(head.round).chunks ||
      message.body.size() != bytes_of(message.kind, head)) {
    refuse("an unexpected or malformed chunk of a merge");
  }
  is_part ? take_part(message.from, head, message.body, out) : take_mean(head, message.body, out);
  try_round(out);
}

// Returns the index of the first list that has the row, with which the row was last merged.
uint32_t Merging::first_list_of(TableId table, size_t key) const {
  const auto& times = replica_group_.options().merge.times;
  const bool in_every_round = times.empty() || times[table.value].empty();
  uint32_t first = 0;
  while (!in_every_round && times[table.value][key] < lists_[first].times) ++first;
  return first;
}

// Finds the first list of each row, and the slice's part of the plan's curvature and mean example.
void Merging::look_up_plan(const Slice& slice) {
  const MergePlan& plan = replica_group_.options().merge;
  const bool is_first_table = slice.table.value == 0;
  first_lists_.resize(slice.rows);
  for (size_t k = 0; k < slice.rows; ++k)
    first_lists_[k] = first_list_of(slice.table, slice.key(k));
  curvature_.resize(is_first_table && !plan.curvature.empty() ? slice.rows : 0);
  for (size_t k = 0; k < curvature_.size(); ++k) {
    curvature_[k] = lists_[first_lists_[k]].since * plan.curvature[slice.key(k)];
  }
  mean_terms_.clear();
  for (size_t k = 0; k < slice.rows && is_first_table && !plan.mean_example.empty(); ++k) {
    const float x = plan.mean_example[slice.key(k)];
    if (x != 0) mean_terms_.push_back({static_cast<uint32_t>(k * slice.width), first_lists_[k], x});
  }
}

// Returns the combined change of a slice. Adds to `prediction_correction` the change in the mean
// prediction on an average node, minus the change that the combined rows cause.
const float* Merging::merge(const Slice& slice, const std::map<NodeId, Part>& parts,
                            double& prediction_correction) {
  const BasedRows rows = rows_of(slice);
  const size_t floats = slice.floats();
  std::span<const float> before(rows.base, floats);
  if (slice.keys || rows.stride != rows.width) {
    before_.resize(floats);
    for (size_t k = 0; k < slice.rows; ++k) {
      const float* row = rows.base + (slice.keys ? slice.keys[k] : k) * rows.stride;
      slice.width == 2 ? std::copy_n(row, 2, &before_[2 * k])
                       : std::copy_n(row, slice.width, &before_[k * slice.width]);
    }
    before = before_;
  }
  look_up_plan(slice);
  rule_.begin(replica_group_.layout().tables()[slice.table.value], before, curvature_);
  changes_.resize(floats);
  for (const auto& [node, part] : parts) {
    bf16_kernels().from_bf16(bytes_at(part.body, slice.at), floats, {changes_.data()});
    rule_.add(changes_, {part.shares, first_lists_});
    float shift = 0;
    for (const auto& [at, list, x] : mean_terms_) shift += part.shares[list] * x * changes_[at];
    prediction_correction += shift;
  }
  const float* merged = rule_.end().data();
  for (const MeanTerm& term : mean_terms_) prediction_correction -= term.x * merged[term.at];
  return merged;
}

void Merging::take_part(NodeId from, const ChunkHead& head, Bytes body, Outbox& out) {
  const Place& place = replica_group_.place();
  auto& parts = parts_[{head.round, head.chunk}];
  std::vector<float> examples(lists_.size());
  std::memcpy(examples.data(), body.data() + end_of_rows(head), examples.size() * sizeof(float));
  parts[from] = {std::move(body), std::move(examples)};
  if (parts.size() < place.nodes) return;
  for (size_t l = 0; l < lists_.size(); ++l) {
    float all_examples = 0;
    for (const auto& [node, part] : parts) all_examples += part.shares[l];
    for (auto& [node, part] : parts) part.shares[l] /= all_examples;
  }
  // The answer's `weight` carries the correction of the mean prediction. merge() accumulates it
  // before message_of() writes the header.
  ChunkHead answer{.round = head.round, .chunk = head.chunk};
  const auto write_merged = [&](const Slice& slice, unsigned char* to) {
    bf16_kernels().to_bf16(merge(slice, parts, answer.weight), slice.floats(), to);
  };
  const Bytes combined = message_of(Kind::chunk_mean, answer, write_merged).freeze();
  parts_.erase({head.round, head.chunk});
  for (uint32_t i = 1; i < place.nodes; ++i) {
    out.send(NodeId{(place.self.value + i) % place.nodes}, Kind::chunk_mean, combined);
  }
  take_mean(answer, combined, out);
}

// Changes the rows of this round in the proportions in which the optimiser would have changed them
// since their last merge, had all predictions been off by the same amount. All nodes compute the
// same bits, because they read only ReplicaSet::mean().
void Merging::shift_mean_prediction(double shift) {
  const MergePlan& plan = replica_group_.options().merge;
  const TableSpec& table = replica_group_.layout().tables()[0];
  const auto& keys = list(round_).keys[0];
  const BasedRows all = rows_of({.rows = table.rows});
  const size_t sum_column = table.values();
  const auto for_each_step = [&](auto&& f) {
    for (size_t i = 0; i < (keys ? keys->size() : all.rows); ++i) {
      const size_t key = keys ? (*keys)[i] : i, at = key * all.stride;
      const double x = plan.mean_example[key];
      if (x == 0) continue;
      const double squares = plan.rule == MergePlan::Rule::adagrad
                                 ? plan.first_squares + all.base[at + sum_column]
                                 : 1;
      const float since = lists_[first_list_of(TableId{0}, key)].since;
      if (squares > 0) f(at, x, since * x / std::sqrt(squares));
    }
  };
  double shift_of_steps = 0;
  for_each_step([&](size_t, double x, double step) { shift_of_steps += x * step; });
  for_each_step([&](size_t at, double, double step) {
    all.values[at] = all.base[at] += static_cast<float>(step * shift / shift_of_steps);
  });
}

void Merging::take_mean(const ChunkHead& head, const Bytes& body, Outbox& out) {
  for (const Slice& slice : slices(head)) {
    bf16_kernels().changes_from_bf16(bytes_at(body, slice.at), rows_of(slice));
  }
  prediction_corrections_[head.chunk] = head.weight;
  if (--open_chunks_ > 0) {
    const uint32_t nodes = replica_group_.place().nodes,
                   next = head.chunk + kChunksInFlight * nodes;
    if (nodes > 1 && next < list(round_).chunks) send_part(next, out);
    return;
  }
  if (!replica_group_.options().merge.mean_example.empty()) {
    shift_mean_prediction(
        std::accumulate(prediction_corrections_.begin(), prediction_corrections_.end(), 0.0));
  }
  if (round_ == kFinalRound) ++passes_, pass_fraction_ = 0;
  plan_round();
  for (const WorkerId w : std::exchange(waiting_workers_, {})) release(w, out);
}

std::string Merging::waits_for(WorkerId) const {
  for (const WorkerId w : replica_group_.local()) {
    if (!replica_group_.waits(w) && !replica_group_.is_idle(w))
      return fmt::format("worker {}", w.value);
  }
  for (uint32_t n = 0; n < replica_group_.place().nodes && !parts_.empty(); ++n) {
    if (!parts_.begin()->second.contains(NodeId{n})) return fmt::format("node {}", n);
  }
  return "other nodes";
}

}  // namespace hemiola
