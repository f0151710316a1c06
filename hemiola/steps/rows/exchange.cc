#include "hemiola/steps/rows/exchange.h"

#include <fmt/format.h>

#include <algorithm>
#include <cmath>
#include <utility>

#include "hemiola/kernels/optimizer.h"

// All messages between nodes begin with their Kind and the sender's open step, and travel in pieces
// of bounded size. Their fields are multiples of four bytes, so that floats are used in place.
//
//   read_rows       for each table: its number, keys
//   rows_read       the rows, in that order
//   row_gradients   repeats, micro-batch, and for each RowGradient: table, rate, keys, values
//   partition_copy  the partition's number, HeldRows::write_copy()

namespace hemiola::steps {
namespace {

constexpr size_t kHeadBytes = sizeof(uint32_t) + sizeof(uint64_t);
constexpr uint64_t kLoadedBytesPerEvent = 16 << 20;  // so that heartbeats go on

Bytes join_pieces(std::vector<Bytes> pieces) {
  if (pieces.size() == 1 && reinterpret_cast<uintptr_t>(pieces[0].data()) % alignof(float) == 0)
    return std::move(pieces[0]);
  size_t size = 0;
  for (const Bytes& piece : pieces) size += piece.size();
  Writer whole(size);
  for (const Bytes& piece : pieces) std::ranges::copy(piece.span(), whole.skip(piece.size()));
  return std::move(whole).take();
}

const float* floats_in(Reader& in, size_t count) {
  const std::byte* const at = in.skip_all<float>(count);
  require_well_formed(in.ok());
  return reinterpret_cast<const float*>(at);
}

void put_keys(Writer& out, std::span<const Key> keys, std::span<const uint32_t> positions) {
  out.put(static_cast<uint32_t>(positions.size()));
  for (const uint32_t position : positions) out.put(keys[position]);
}

}  // namespace

// The gradients of one table in a step.
struct RowExchange::Terms {
  std::optional<float> learning_rate;
  std::vector<Key> keys;
  std::vector<std::span<const float>> rows;
};

RowExchange::RowExchange(NodeSteps& steps, NodeId self, uint32_t nodes)
    : steps_(steps),
      rows_(*steps.rows),
      sabotage_(steps.options.tuning.sabotage),
      self_(self),
      nodes_(nodes),
      pieces_(nodes) {
  if (sabotage_ == Sabotage::drops_update_before_resume && rows_.update) rows_.update->clear();
}

size_t RowExchange::dim_of(TableId table) const {
  require_well_formed(table.value < steps_.options.tables.size());
  return steps_.options.tables[table.value].spec.values();
}

void RowExchange::on_message(const Envelope& message, Outbox& out) {
  if (message.kind == Kind::row_plan) {
    next_plan_ = decode<RowPlan>(message.body);
  } else if (message.kind == Kind::row_authors) {
    authors_ = decode<RowAuthors>(message.body);
  } else {
    std::vector<Bytes>& pieces = pieces_[message.from.value];
    pieces.push_back(message.body);
    if (message.kind == Kind::last_row_piece)
      handle(message.from, join_pieces(std::exchange(pieces, {})), out);
  }
}

Writer RowExchange::begin_message(Kind kind, size_t expected) const {
  Writer message(kHeadBytes + expected);
  message.put(static_cast<uint32_t>(kind)).put(steps_.open.step);
  return message;
}

void RowExchange::send(uint32_t to, Writer&& message, Outbox& out) const {
  const Bytes body = std::move(message).take();
  const size_t most = to == self_.value ? body.size() : steps_.options.tuning.row_piece_bytes;
  for (size_t at = 0; at < body.size(); at += most) {
    const bool is_last = at + most >= body.size();
    out.send(NodeId{to}, is_last ? Kind::last_row_piece : Kind::row_piece,
             body.slice(at, is_last ? body.size() - at : most));
  }
}

void RowExchange::handle(NodeId from, Bytes body, Outbox& out) {
  Reader in(body);
  const auto kind = static_cast<Kind>(in.get<uint32_t>());
  const auto step = in.get<uint64_t>();
  const bool ignores_step =
      kind == Kind::read_rows &&
      sabotage_ == (step > steps_.open.step ? Sabotage::answers_early : Sabotage::answers_late);
  if (!is_ready_ || (step > steps_.open.step && !ignores_step)) {
    early_.emplace_back(from, std::move(body));
    return;
  }
  if (step < steps_.open.step && !ignores_step) return;
  if (kind == Kind::read_rows) return answer_read(from, step, in, out);
  if (kind == Kind::rows_read) return take_rows(from, in);
  if (kind == Kind::row_gradients) {
    const auto repeats = in.get<uint32_t>(), index = in.get<uint32_t>();
    staged_.push_back({repeats, index, from, body.slice(body.size() - in.left(), in.left())});
    return;
  }
  require_well_formed(kind == Kind::partition_copy && awaited_copies_ > 0);
  rows_.install_copy(in.get<uint32_t>(), in);
  require_well_formed(in.finished());
  if (--awaited_copies_ == 0) out.send(kLeader, Kind::copies_received, {});
}

void RowExchange::on_open_step(Instant now, Outbox& out) {
  rows_.update.reset();
  authors_.reset();
  if (step_ != steps_.open.step) staged_.clear();
  step_ = steps_.open.step;
  const bool is_first = receivers_.empty();
  require_well_formed(next_plan_ || !is_first);
  if (next_plan_) adopt_plan(out);
  if (is_first && sabotage_ != Sabotage::forgets_to_resend) {
    for (const AddedRows& added : steps_.added_rows) send_gradients(added, out);
  }
  load(now, out);
}

void RowExchange::adopt_plan(Outbox& out) {
  plan_ = *std::exchange(next_plan_, std::nullopt);
  readers_.resize(kPartitions);
  receivers_.assign(kPartitions, kNobody);
  gets_gradients_.assign(nodes_, false);
  const auto involve = [&](uint32_t node) {
    require_well_formed(node == kNobody || node < nodes_);
    if (node != kNobody) gets_gradients_[node] = true;
  };
  uint32_t held = 0, shared = 0;
  for (uint32_t partition = 0; partition < kPartitions; ++partition) {
    const Holders& holders = plan_.holders[partition];
    std::ranges::for_each(holders, involve);
    const bool holds = std::ranges::count(holders, self_.value) > 0;
    if (holds && !rows_.held()[partition]) to_load_.push_back(partition);
    if (!holds && rows_.held()[partition]) rows_.drop(partition);
    readers_[partition] = holds ? self_.value : either_holder(partition, self_.value);
    rows_.to_save[partition] = either_holder(partition, 0) == self_.value;
    held += holds;
    shared += holds && std::ranges::count(holders, kNobody) == 0;
  }
  rows_.share_to_save = static_cast<double>(rows_.to_save.count()) / std::max(held, 1u);
  rows_.can_make_room =
      shared > 0 || std::ranges::count(plan_.moves, self_.value, &Move::replaced) > 0;
  for (const Move& move : plan_.moves) {
    require_well_formed(move.partition < kPartitions);
    involve(receivers_[move.partition] = move.receiver);
    awaited_copies_ += move.receiver == self_.value;
    if (move.source != self_.value) continue;
    Writer copy =
        begin_message(Kind::partition_copy, rows_.bytes_of_all_partitions() / kPartitions * 9 / 8);
    rows_.write_copy(move.partition, copy.put(move.partition));
    send(move.receiver, std::move(copy), out);
  }
  const auto has_one_copy = [](const Holders& h) { return std::ranges::count(h, kNobody) > 0; };
  rows_.has_been_filled |= held > 0 && std::ranges::none_of(plan_.holders, has_one_copy);
}

void RowExchange::load(Instant now, Outbox& out) {
  for (const uint64_t before = rows_.bytes; !to_load_.empty(); to_load_.pop_back()) {
    if (rows_.bytes > before + kLoadedBytesPerEvent)
      return out.wake_at(StateMachineId::steps, now, kTimerTag);
    rows_.load_from_origin(to_load_.back());
  }
  is_ready_ = true;
  for (auto& [from, body] : std::exchange(early_, {})) handle(from, std::move(body), out);
}

// Half of the partitions, which `salt` chooses, go to each holder.
uint32_t RowExchange::either_holder(uint32_t partition, uint64_t salt) const {
  const Holders& holders = plan_.holders[partition];
  const size_t chosen = mix(partition, salt) % 2;
  return holders[holders[chosen] == kNobody ? 1 - chosen : chosen];
}

bool RowExchange::serve(ReadRows& call, Outbox& out) {
  if (call.step != steps_.open.step) {
    for (const auto& [table, keys, rows] : call.parts) rows_.read_initial(table, keys, rows);
    requests_.clear();
  } else if (!std::exchange(read_, &call)) {
    request_rows(call, out);
  }
  if (requests_.empty()) read_ = nullptr;
  return requests_.empty();
}

void RowExchange::request_rows(const ReadRows& call, Outbox& out) {
  for (size_t part = 0; part < call.parts.size(); ++part) {
    const auto& [table, keys, rows] = call.parts[part];
    const table::Partitioning partitioning(steps_.options.tables[table.value].spec);
    std::vector<std::vector<uint32_t>> by_holder(nodes_);
    for (uint32_t i = 0; i < keys.size(); ++i)
      by_holder[readers_[partitioning.partition_of(keys[i])]].push_back(i);
    for (uint32_t node = 0; node < nodes_; ++node) {
      if (!by_holder[node].empty()) requests_[node].push_back({part, std::move(by_holder[node])});
    }
  }
  const auto own = requests_.extract(self_.value);
  for (const auto& [node, requests] : requests_) {
    Writer message = begin_message(Kind::read_rows, requests[0].positions.size() * sizeof(Key) + 8);
    for (const auto& [part, positions] : requests)
      put_keys(message.put(call.parts[part].table), call.parts[part].keys, positions);
    send(node, std::move(message), out);
  }
  if (!own) return;
  for (const auto& [part, positions] : own.mapped()) {
    const auto& [table, keys, rows] = call.parts[part];
    std::vector<Key> own_keys(positions.size());
    std::ranges::transform(positions, own_keys.begin(),
                           [all = keys](uint32_t i) { return all[i]; });
    rows_.read(table, own_keys, {rows.array, rows.columns, positions});
  }
}

void RowExchange::answer_read(NodeId from, uint64_t step, Reader& in, Outbox& out) {
  Writer answer = begin_message(Kind::rows_read, 0);
  answer.patch(sizeof(uint32_t), step);
  while (in.left() > 0) {
    const auto table = in.get<TableId>();
    const std::vector<Key> keys = in.get_all<Key>();
    const size_t dim = dim_of(table);
    auto* const rows = reinterpret_cast<float*>(answer.skip(keys.size() * dim * sizeof(float)));
    rows_.read(table, keys, {rows, dim});
  }
  require_well_formed(in.finished());
  send(from.value, std::move(answer), out);
}

void RowExchange::take_rows(NodeId from, Reader& in) {
  const auto answered = requests_.extract(from.value);
  require_well_formed(!answered.empty());
  if (!read_) return;
  std::vector<RowPair> pairs;
  for (const auto& [part, positions] : answered.mapped()) {
    const table::RowTargets& targets = read_->parts[part].rows;
    const float* const rows = floats_in(in, positions.size() * targets.columns);
    pairs.resize(positions.size());
    for (size_t i = 0; i < pairs.size(); ++i)
      pairs[i] = {targets[positions[i]], rows + i * targets.columns};
    copy_rows(pairs, targets.columns);
  }
}

// Every holder gets every RowGradient, even without any row, so that all use the same rate.
void RowExchange::send_gradients(const AddedRows& added, Outbox& out) {
  std::vector<std::vector<std::vector<uint32_t>>> positions;  // by gradient and node
  std::vector<size_t> bytes(nodes_, 2 * sizeof(uint32_t));
  for (const RowGradient& gradient : added.gradients) {
    const table::Partitioning partitioning(steps_.options.tables[gradient.table.value].spec);
    auto& by_node = positions.emplace_back(nodes_);
    for (uint32_t i = 0; i < gradient.keys.size(); ++i) {
      const uint32_t partition = partitioning.partition_of(gradient.keys[i]);
      const auto [first, second] = plan_.holders[partition];
      for (const uint32_t node : {first, second, receivers_[partition]}) {
        if (node != kNobody) by_node[node].push_back(i);
      }
    }
    const size_t row_bytes = sizeof(Key) + dim_of(gradient.table) * sizeof(float);
    for (uint32_t node = 0; node < nodes_; ++node)
      bytes[node] += 3 * sizeof(uint32_t) + by_node[node].size() * row_bytes;
  }
  std::vector<RowPair> pairs;
  for (uint32_t node = 0; node < nodes_; ++node) {
    if (!gets_gradients_[node]) continue;
    Writer message = begin_message(Kind::row_gradients, bytes[node]);
    message.put(steps_.open.repeats).put(added.index);
    for (size_t g = 0; g < positions.size(); ++g) {
      const RowGradient& gradient = added.gradients[g];
      const std::vector<uint32_t>& own = positions[g][node];
      const size_t dim = dim_of(gradient.table);
      put_keys(message.put(gradient.table).put(gradient.learning_rate), gradient.keys, own);
      auto* const rows = reinterpret_cast<float*>(message.skip(own.size() * dim * sizeof(float)));
      pairs.resize(own.size());
      for (size_t i = 0; i < own.size(); ++i)
        pairs[i] = {rows + i * dim, &gradient.values[own[i] * dim]};
      copy_rows(pairs, dim);
    }
    send(node, std::move(message), out);
  }
}

std::optional<std::vector<RowExchange::Staged>> RowExchange::gradients_that_count() const {
  const std::vector<NodeId>& authors = authors_->nodes;
  std::vector<Staged> counted;
  for (const Staged& one : staged_) {
    const bool counts = one.repeats == steps_.open.repeats && one.index < authors.size() &&
                        one.sender == authors[one.index];
    if (counts || sabotage_ == Sabotage::sums_stale_gradients) counted.push_back(one);
  }
  const size_t expected = authors.size() - std::ranges::count(authors, RowAuthors::kInEarlierOne);
  const bool is_complete = counted.size() >= expected || !gets_gradients_[self_.value];
  if (!is_complete && sabotage_ != Sabotage::reports_before_gradients) return std::nullopt;
  if (sabotage_ != Sabotage::sums_in_order_of_arrival)
    std::ranges::stable_sort(counted, {}, &Staged::index);
  return counted;
}

bool RowExchange::sum_gradients(Outbox& out) {
  if (!authors_) return false;
  if (rows_.update) return true;
  if (awaited_copies_ > 0) return false;
  const auto messages = gradients_that_count();
  if (!messages) return false;
  std::vector<Terms> by_table(steps_.options.tables.size());
  for (const Staged& message : *messages) add_terms(message.body, by_table, out);
  rows_.update.emplace();
  for (TableId table{0}; table.value < by_table.size(); ++table.value) {
    const Terms& terms = by_table[table.value];
    if (terms.keys.empty()) continue;
    RowGradient& mean = rows_.update->emplace_back(table, *terms.learning_rate);
    mean.set_to_sum(batcher_.batch_of(terms.keys), terms.rows, dim_of(table));
    mean.scale(static_cast<float>(1 / authors_->weight));
  }
  return true;
}

void RowExchange::add_terms(const Bytes& body, std::vector<Terms>& by_table, Outbox& out) {
  for (Reader in(body); in.left() > 0;) {
    const auto table = in.get<TableId>();
    const size_t dim = dim_of(table);
    Terms& terms = by_table[table.value];
    const auto rate = in.get<float>();
    const std::vector<Key> keys = in.get_all<Key>();
    terms.keys.insert(terms.keys.end(), keys.begin(), keys.end());
    terms.rows.emplace_back(floats_in(in, keys.size() * dim), keys.size() * dim);
    if (!terms.learning_rate) terms.learning_rate = rate;
    const bool differs = std::abs(rate - *terms.learning_rate) > 1e-5F * rate;
    if (!differs || std::exchange(has_warned_of_rates_, true)) continue;
    out.log(Level::warning,
            fmt::format("the micro-batches of step {} give `{}` the learning rates {} and {}, of "
                        "which the first counts; set it on all nodes, between two steps",
                        steps_.open.step + 1, steps_.options.tables[table.value].spec.name,
                        *terms.learning_rate, rate));
  }
}

}  // namespace hemiola::steps
