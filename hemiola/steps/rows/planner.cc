#include "hemiola/steps/rows/planner.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "hemiola/core/backup_ranks.h"
#include "hemiola/unstable/core/text/human.h"

namespace hemiola::steps {
namespace {

constexpr double kShareOfTime = 0.25;
constexpr double kShareOfMemory = 1.0 / 32;  // for copies on their way
// Sparse tables grow, so a placement that is good now may not stay so.
constexpr Duration kReviewInterval = seconds(1);

}  // namespace

RowPlanner::RowPlanner(const Options& options, std::span<const Member> members)
    : shortest_round_(options.tuning.shortest_round),
      fleet_{.copies = options.copies},
      speeds_(members.size()),
      has_origin_(members.size()),
      round_bytes_(static_cast<double>(options.tuning.first_round_bytes)) {
  for (const uint64_t domain : failure_domains(members)) fleet_.nodes.push_back({domain});
}

// A round that a new generation has interrupted may have left a copy too many, which is ignored.
void RowPlanner::on_status(NodeId node, const RowStatus& status, uint64_t steps_behind) {
  fleet_.nodes[node.value].memory = status.memory;
  if (steps_behind > (status.has_update ? 1 : 0)) return;
  has_origin_[node.value] = status.has_origin && steps_behind == 0;
  if (has_origin_[node.value]) origin_bytes_ = status.origin_bytes;
  for (uint32_t partition = 0; partition < kPartitions; ++partition) {
    const auto places = std::span(plan_.holders[partition]).first(fleet_.copies);
    const auto free = std::ranges::find(places, kNobody);
    if (status.held[partition] && free != places.end()) *free = node.value;
  }
}

std::optional<StepsFailed> RowPlanner::resume(Instant now, Outbox& out) {
  if (std::ranges::count(has_origin_, true) > 0) {
    HolderFleet loaders = fleet_;
    loaders.partition_bytes = static_cast<double>(origin_bytes_) / kPartitions;
    uint64_t room = 0;
    for (size_t n = 0; n < loaders.nodes.size(); ++n) {
      loaders.nodes[n].is_leaving = !has_origin_[n];
      room += has_origin_[n] ? loaders.nodes[n].memory.room : 0;
    }
    plan_.holders = settled(loaders, plan_.holders);
    if (count_lacking(fleet_, plan_.holders, 1) > 0) {
      return StepsFailed{
          fmt::format("the tables do not fit into memory: they take {}, but the nodes have room "
                      "for {}; start with more machines, and wait for them with --min-nodes",
                      human_bytes(origin_bytes_), human_bytes(room)),
          ErrorCode::out_of_memory};
    }
  } else if (count_lacking(fleet_, plan_.holders, 1) > 0) {
    return StepsFailed{
        "some rows were lost with all nodes that had them; continue from the last checkpoint with "
        "--resume",
        ErrorCode::state_lost};
  } else {
    plan_round(now, out);
  }
  send_plan(out);
  return std::nullopt;
}

void RowPlanner::on_speeds(std::span<const double> micro_batch_seconds, Instant now,
                           bool have_lasted) {
  if (!speeds_.update(micro_batch_seconds, now, have_lasted)) return;
  for (size_t n = 0; n < fleet_.nodes.size(); ++n) fleet_.nodes[n].speed = speeds_.of(n);
}

std::optional<NodeId> RowPlanner::on_result(NodeId node, const RowResult& result) {
  fleet_.nodes[node.value].memory = result.memory;
  for (size_t i = 0; i < result.hashes.size(); ++i) {
    if (result.hashes[i] == 0) continue;
    const auto [first, hash] = hashes_.try_emplace(i, node, result.hashes[i]).first->second;
    if (hash != result.hashes[i]) return first;
  }
  return std::nullopt;
}

void RowPlanner::commit(Instant now, Outbox& out) {
  hashes_.clear();
  const bool had_moves = is_copying();
  if (had_moves) adapt_rounds(now);
  if (const auto before = std::exchange(committed_at_, now); before && !had_moves)
    step_without_copies_ = now - *before;
  plan_.carry_out_moves();
  if (now >= next_round_ || fleet_.has_full_node()) plan_round(now, out);
  if (had_moves || is_copying()) send_plan(out);
}

// Nothing is held back while a node waits to leave, because its machine may be about to go.
void RowPlanner::adapt_rounds(Instant now) {
  // A node that is still busy with the previous step delays even the smallest round, but then the
  // step is no longer for it.
  const Duration step = now - round_began_;
  const Duration cost = std::min(round_ended_ - round_began_, step - step_without_copies_);
  const double took = std::max(cost.seconds(), 1e-6);
  const double wanted = std::max(kShareOfTime * step.seconds(), shortest_round_.seconds());
  round_bytes_ *= std::min(wanted / took, 2.0);
  const bool is_urgent = count_lacking(fleet_, plan_.holders, 1) > 0;
  next_round_ = is_urgent ? now : round_began_ + seconds(took / kShareOfTime);
}

void RowPlanner::estimate_partition_bytes() {
  double bytes = 0, copies = 0;
  for (const HolderFleet::Node& node : fleet_.nodes)
    bytes += static_cast<double>(node.memory.bytes);
  for (const auto& [first, second] : plan_.holders)
    copies += (first != kNobody) + (second != kNobody);
  fleet_.partition_bytes = std::max(bytes / copies, 1.0);
}

void RowPlanner::plan_round(Instant now, Outbox& out) {
  estimate_partition_bytes();
  for (const HolderFleet::Node& node : fleet_.nodes)
    round_bytes_ = std::min(round_bytes_, kShareOfMemory * static_cast<double>(node.memory.limit));
  round_bytes_ = std::max(round_bytes_, fleet_.partition_bytes);
  const double most = std::min<double>(round_bytes_ / fleet_.partition_bytes, kPartitions);
  plan_.moves = plan_moves(fleet_, plan_.holders, static_cast<uint32_t>(most));
  round_began_ = round_ended_ = now;
  has_copied_ = has_copied_ || is_copying();
  if (std::ranges::count(plan_.moves, kNobody, &Move::receiver) > 0) warn_of_single_copies(out);
  if (is_copying()) return;
  next_round_ = now + kReviewInterval;
  report_copies(out);
}

void RowPlanner::report_copies(Outbox& out) {
  const uint32_t copies = fleet_.possible_copies();
  const uint32_t lacking = count_lacking(fleet_, plan_.holders, copies);
  if (std::exchange(has_copied_, false) && lacking == 0) {
    out.log(Level::info, fmt::format("the rows are spread over {} nodes, in {}",
                                     fleet_.nodes.size(), copies == 1 ? "one copy" : "two copies"));
  }
  if (lacking > 0 && copies > 1) warn_of_single_copies(out);
}

void RowPlanner::warn_of_single_copies(Outbox& out) {
  if (std::exchange(has_warned_, true)) return;
  out.log(Level::warning,
          "a node is short of memory, so some rows have no second copy, and a failure can take the "
          "job back to its checkpoint; add a machine, or set sync.copies=1");
}

void RowPlanner::send_plan(Outbox& out) const {
  const Bytes body = encode(plan_);
  for (NodeId node{0}; node.value < fleet_.nodes.size(); ++node.value)
    out.send(node, Kind::row_plan, body);
}

// The current round may or may not be committed before the nodes are gone.
Drain RowPlanner::drain(std::span<const NodeId> nodes) {
  HolderFleet without = fleet_;
  for (const NodeId node : nodes) without.nodes[node.value].is_leaving = true;
  RowPlan after_round = plan_;
  after_round.carry_out_moves();
  if (count_lacking(without, settled(without, after_round.holders), 1) > 0) {
    for (const NodeId node : nodes) fleet_.nodes[node.value].is_leaving = false;
    return Drain::impossible;
  }
  if (std::ranges::any_of(nodes, [&](NodeId n) { return !fleet_.nodes[n.value].is_leaving; }))
    next_round_ = {};
  fleet_ = std::move(without);
  const bool is_needed = count_lacking(fleet_, plan_.holders, 1) > 0 ||
                         count_lacking(fleet_, after_round.holders, 1) > 0;
  return is_needed ? Drain::pending : Drain::complete;
}

}  // namespace hemiola::steps
