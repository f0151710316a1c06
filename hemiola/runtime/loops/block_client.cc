#include "hemiola/runtime/loops/block_client.h"

#include <algorithm>

#include "hemiola/cluster/work/block_scheduler.h"

namespace hemiola::runtime {
namespace {

// While it works on a block this short, a worker already asks for the next one.
constexpr Duration kShortBlock = milliseconds(20);
// A request costs the nodes about 50 us, so a worker asks for this much work at once.
constexpr Duration kWorkPerRequest = milliseconds(5);
constexpr int64_t kMaxBlocksPerRequest = 32;
// The leader answers all requests. To keep their total rate independent of the size of the job, the
// two limits above are multiplied by the number of workers divided by this constant.
constexpr int64_t kWorkersPerScale = 16;

// The column groups of a grid are the partitions of this table, in order (Run::grid()).
constexpr TableId kColumnTable{1};
// The scheduler knows which columns are free and which are urgent, so it does better than
// reservations as long as it keeps up. Its work grows with the square of the number of nodes.
constexpr uint32_t kLeastNodesToReserveColumns = 64;
constexpr size_t kColumnsToChooseFrom = 16;

}  // namespace

bool should_reserve_columns(const BlockPlan& plan, const TableSet& tables) {
  // Under a staleness bound, a worker that holds a column could wait for one that needs it.
  const bool rotates_without_bound =
      tables.size() >= 2 && tables.rotated() && tables.ticks_send_no_messages();
  if (!rotates_without_bound || tables.place().nodes < kLeastNodesToReserveColumns) return false;
  if (plan.blocks.empty() || plan.blocks.front().row_group == BlockSpec::kNoGroup) return false;
  const auto [first, last] = std::ranges::minmax(plan.blocks, {}, &BlockSpec::column_group);
  std::vector<uint64_t> examples(tables.options(kColumnTable).spec.rows);  // by column
  if (last.column_group - first.column_group + 1 != examples.size()) return false;
  for (const BlockSpec& block : plan.blocks)
    examples[block.column_group - first.column_group] += block.examples;
  // All workers would wait their turn at a column that has more than one worker's share of the
  // examples. The scheduler lets them share it instead.
  return std::ranges::max(examples) * tables.place().workers() <= plan.examples();
}

BlockClient::~BlockClient() {
  try {
    if (in_flight_) port_.wait(call_);
  } catch (const std::exception&) {  // the end of the generation has aborted the call
  }
}

void BlockClient::open(Pass pass, FinishedBlocks& finished) {
  pass_ = std::move(pass);
  finished_ = &finished;
  last_answer_ = 1;
  // The blocks of another loop say nothing about the length of these.
  if (const uint64_t plan = hash_of(*pass_.plan); pass_.batches && plan != adapted_plan_) {
    adapted_plan_ = plan;
    batch_ = 1;
    blocks_are_short_ = false;
  }
  if (!pass_.plan->workers_reserve_columns) return;
  first_column_group_ =
      std::ranges::min(pass_.plan->blocks, {}, &BlockSpec::column_group).column_group;
}

void BlockClient::request() {
  call_.pass = pass_.number;
  call_.plan = pass_.plan;
  call_.seed = pass_.seed;
  call_.fixed = pass_.fixed;
  call_.max_blocks = pass_.batches ? batch_ : 1;
  call_.unfinished = static_cast<uint32_t>(queue_.size());
  call_.requests_pause = asks_for_pause;
  call_.trains = pass_.trains;
  call_.may_stop = pass_.may_stop;
  call_.reports_to_backup = pass_.one_at_a_time;
  call_.done.clear();
  const uint64_t safe = state_.safe_point();
  for (const FinishedBlock& finished : *finished_) {
    if (finished.safe_point > safe) break;
    call_.done.push_back(finished.block);
  }
  reported_ = call_.done.size();
  static_cast<Call&>(call_).done.store(0, std::memory_order_relaxed);
  port_.post(call_);
  in_flight_ = true;
}

void BlockClient::receive() {
  const Instant start = port_.now();
  port_.wait(call_);
  in_flight_ = false;
  idle_ = idle_ + (port_.now() - start);
  finished_->erase(finished_->begin(), finished_->begin() + static_cast<ptrdiff_t>(reported_));
  was_refused_ = was_refused_ || call_.blocks_withheld;
  node_is_leaving_ = call_.node_is_leaving;
  last_answer_ = call_.blocks.size();
  for (const uint32_t block : std::exchange(call_.blocks, {})) {
    if (held_pass != pass_.number || !held.contains(block)) queue_.push_back(block);
  }
}

std::optional<Work> BlockClient::next() {
  auto work = pass_.plan->workers_reserve_columns ? next_in_reserved_column() : next_in_order();
  if (!work) asks_for_pause = false;
  return work;
}

void BlockClient::report_durably() {
  if (finished_->empty()) return;
  state_.request_safe_point(true);
  while (!finished_->empty()) {
    if (!in_flight_) request();
    receive();
  }
  // This is a round trip to the backup node, on the link that the report took.
  state_.request_safe_point(true);
}

std::optional<Work> BlockClient::next_in_order() {
  if (pass_.one_at_a_time) report_durably();
  // This precedes the repeats, because the scheduler learns the plan from the leader's request.
  const size_t wanted = 1 + pass_.look_ahead;
  while (last_answer_ > 0 && queue_.size() < wanted) {
    if (!in_flight_) request();
    receive();
  }
  // The others would repeat the blocks that still wait for their backups when this node leaves.
  if (node_is_leaving_) report_durably();
  if (!repeats.empty()) {
    queue_.push_front(repeats.front());
    repeats.pop_front();
  } else if (pauses_after_repeats) {
    was_refused_ = true;
    return std::nullopt;
  }
  if (queue_.empty()) return std::nullopt;
  const bool runs_out =
      last_answer_ > 0 && !in_flight_ && queue_.size() <= wanted + last_answer_ / 2;
  if (runs_out && (pass_.always_requests_ahead || (pass_.batches && blocks_are_short_))) request();
  Work work{.block = queue_.front(), .last_known = queue_.back()};
  queue_.pop_front();
  if (!queue_.empty()) work.next = queue_.front();
  return work;
}

std::optional<Work> BlockClient::next_in_reserved_column() {
  if (blocks_in_column_ == 0) {
    if (in_flight_ && call_.is_done()) receive();
    if (queue_.empty()) state_.client()->release_reservation(kColumnTable);
    while (queue_.empty() && last_answer_ > 0) {
      if (!in_flight_) request();
      receive();
    }
    if (queue_.empty()) return std::nullopt;
    if (!in_flight_ && queue_.size() <= last_answer_) request();
    reserve_column();
  }
  Work work{.block = queue_.front(), .last_known = queue_[--blocks_in_column_]};
  queue_.pop_front();
  if (blocks_in_column_ > 0) work.next = queue_.front();
  return work;
}

void BlockClient::reserve_column() {
  std::vector<Key> wanted;
  auto end = queue_.begin();
  for (; end != queue_.end(); ++end) {
    const Key column = column_of(*end);
    if (std::ranges::count(wanted, column) > 0) continue;
    if (wanted.size() == kColumnsToChooseFrom) break;
    wanted.push_back(column);
  }
  const Key granted = state_.client()->reserve_next(kColumnTable, wanted);
  const auto others = std::stable_partition(
      queue_.begin(), end, [&](uint32_t block) { return column_of(block) == granted; });
  blocks_in_column_ = static_cast<size_t>(others - queue_.begin());
}

Key BlockClient::column_of(uint32_t block) const {
  return Key{pass_.plan->blocks[block].column_group - first_column_group_};
}

void BlockClient::adapt(Duration took, Duration busy, bool has_examples, const Place& place,
                        bool merges) {
  const int64_t scale = std::max<int64_t>(1, place.workers() / kWorkersPerScale);
  const Duration work_per_request{scale * kWorkPerRequest.ns};
  blocks_are_short_ = busy < std::max(kShortBlock, work_per_request) && place.nodes > 1;
  const int64_t blocks_that_fit =
      blocks_are_short_ && has_examples ? work_per_request.ns / (took.ns + 1) : 1;
  batch_ =
      static_cast<uint32_t>(std::clamp<int64_t>(blocks_that_fit, 1, scale * kMaxBlocksPerRequest));
  // Under the scheme "merge", a node takes its whole share of a short pass at once. The scheduler
  // may grant only an eighth of a request (BlockScheduler::assign_blocks()), so the request is
  // eight times as large. The next request is not sent early, because it would take the blocks of
  // nodes that have not asked yet.
  if (merges && pass_.plan->blocks.size() <= batch_ / 2 * place.workers()) {
    batch_ *= 8;
    blocks_are_short_ = false;
  }
}

std::vector<BlockDone> BlockClient::all_finished() {
  std::vector<BlockDone> blocks;
  if (finished_->empty()) return blocks;
  state_.request_safe_point(true);
  for (const FinishedBlock& finished : *finished_) blocks.push_back(finished.block);
  return blocks;
}

}  // namespace hemiola::runtime
