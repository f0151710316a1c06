#include "hemiola/cluster/work/block_scheduler.h"

#include <algorithm>
#include <numeric>
#include <utility>

#include "hemiola/core/random.h"
#include "hemiola/unstable/core/check.h"

namespace hemiola {

uint64_t hash_of(const BlockPlan& plan) {
  uint64_t hash = mix(plan.blocks.size());
  if (plan.in_order) hash = mix(hash);
  for (const BlockSpec& b : plan.blocks) {
    hash = mix(hash, b.examples, mix(b.row_group, b.column_group));
  }
  return hash;
}

std::vector<uint32_t> unfinished_blocks(uint32_t blocks, uint64_t seed, bool in_order,
                                        uint32_t pass, const ProgressLog& progress_log) {
  std::vector<uint32_t> order(blocks);
  std::iota(order.begin(), order.end(), 0u);
  if (!in_order) {
    Random random(seed);
    shuffle(order, random);
  }
  if (pass == progress_log.pass()) {
    std::erase_if(order, [&](uint32_t block) { return progress_log.has(block); });
  }
  return order;
}

std::vector<uint32_t> fixed_share(uint32_t blocks, uint64_t seed, uint32_t pass, WorkerId worker,
                                  uint32_t workers, bool in_order,
                                  const ProgressLog& progress_log) {
  HEMIOLA_CHECK(worker.value < workers);
  std::vector<uint32_t> share = unfinished_blocks(blocks, seed, in_order, pass, progress_log);
  std::erase_if(share, [&](uint32_t block) { return block % workers != worker.value; });
  return share;
}

BlockScheduler::BlockScheduler(std::shared_ptr<const BlockPlan> plan, uint32_t workers,
                               uint32_t workers_per_node, ProgressLog progress_log)
    : plan_(std::move(plan)),
      plan_hash_(hash_of(*plan_)),
      workers_per_node_(workers_per_node),
      nodes_((workers + workers_per_node - 1) / workers_per_node),
      progress_log_(std::move(progress_log)),
      workers_(workers) {
  const auto& blocks = plan_->blocks;
  const bool grid = !blocks.empty() && blocks.front().row_group != BlockSpec::kNoGroup;
  if (grid) grid_.emplace(*plan_, nodes_, plan_->workers_reserve_columns ? workers_per_node : 1);
  // The updates of workers that share a column add up, so the number of workers is limited. With 64
  // workers on 5 columns, training diverges.
  active_workers_ = grid && nodes_ > 1 ? std::max<size_t>(grid_->columns(), 4) : workers;
}

BlockScheduler::UnassignedBlocks& BlockScheduler::left_of(uint32_t pass, uint64_t seed) {
  auto [at, is_new] = left_.try_emplace(pass);
  UnassignedBlocks& left = at->second;
  if (!is_new) return left;
  // A new pass begins, so no worker is using a block of an earlier pass any more.
  for (WorkerState& state : workers_) {
    for (const uint32_t b : std::exchange(state.blocks, {})) {
      if (grid_) grid_->end_use(b);
    }
  }
  const std::vector<uint32_t> order = unfinished_blocks(static_cast<uint32_t>(plan_->blocks.size()),
                                                        seed, plan_->in_order, pass, progress_log_);
  left.blocks = order.size();
  if (grid_) {
    left.in_grid = grid_->begin(order, seed);
  } else {
    left.by_node.resize(plan_->stays && !plan_->in_order ? nodes_ : 1);
    for (const uint32_t b : order) left.by_node[b % left.by_node.size()].push_back(b);
  }
  return left;
}

uint32_t BlockScheduler::UnassignedBlocks::take(NodeId node) {
  auto& own = by_node[node.value % by_node.size()];
  if (own.empty()) {
    auto& longest =
        *std::ranges::max_element(by_node, {}, [](auto& queue) { return queue.size(); });
    own.push_back(longest.back()), longest.pop_back();
  }
  const uint32_t block = own.front();
  own.pop_front();
  return block;
}

BlockScheduler::UnassignedBlocks* BlockScheduler::begin_request(WorkerId worker, uint32_t pass,
                                                                uint64_t seed,
                                                                uint32_t unfinished) {
  HEMIOLA_CHECK(worker.value < workers_.size());
  WorkerState& state = workers_[worker.value];
  for (; state.blocks.size() > unfinished; state.blocks.pop_front()) {
    if (grid_) grid_->end_use(state.blocks.front());
  }
  if (pass < state.pass) return nullptr;
  if (pass > state.pass) {
    state.pass = pass;
    state.over = false;
    forget_old_passes();
  }
  UnassignedBlocks& left = left_of(pass, seed);
  return left.blocks > 0 && worker.value < active_workers_ ? &left : nullptr;
}

std::vector<uint32_t> BlockScheduler::next_stripe(WorkerId worker, UnassignedBlocks& left,
                                                  uint32_t blocks) {
  WorkerState& state = workers_[worker.value];
  const NodeId as_node{worker.value};
  std::vector<uint32_t> stripe =
      grid_->take_stripe(*left.in_grid, as_node, blocks, finished_nodes(state.pass, 1));
  for (const uint32_t block : stripe) {
    grid_->use(block, as_node);
    state.blocks.push_back(block);
  }
  state.over = stripe.empty();
  left.blocks -= stripe.size();
  return stripe;
}

std::optional<uint32_t> BlockScheduler::next(WorkerId worker, uint32_t pass, uint64_t seed,
                                             uint32_t unfinished) {
  UnassignedBlocks* const left = begin_request(worker, pass, seed, unfinished);
  if (!left) return std::nullopt;
  const NodeId node{worker.value / workers_per_node_};
  WorkerState& state = workers_[worker.value];
  if (!grid_) {
    state.last = left->take(node);
  } else {
    // The blocks that this worker holds must not restrict its own choice, so they are released
    // while the grid chooses.
    for (const uint32_t b : state.blocks) grid_->end_use(b);
    const auto taken =
        grid_->take(*left->in_grid, node, state.last, finished_nodes(pass, workers_per_node_));
    for (const uint32_t b : state.blocks) grid_->use(b, node);
    state.over = !taken;
    if (!taken) return std::nullopt;
    grid_->use(*taken, node);
    state.last = taken;
  }
  --left->blocks;
  state.blocks.push_back(*state.last);
  return state.last;
}

std::vector<uint32_t> BlockScheduler::assign_blocks(WorkerId worker, uint32_t pass, uint64_t seed,
                                                    uint32_t unfinished, uint32_t max_blocks) {
  std::vector<uint32_t> blocks;
  if (plan_->workers_reserve_columns) {
    UnassignedBlocks* const left = begin_request(worker, pass, seed, unfinished);
    return left ? next_stripe(worker, *left, max_blocks) : blocks;
  }
  while (const auto block = next(worker, pass, seed, unfinished++)) {
    blocks.push_back(*block);
    // In a grid, the blocks that a worker holds keep other workers from using their rows, so fewer
    // blocks are handed out at once.
    const size_t left = left_.at(pass).blocks;
    const size_t spare = grid_ ? std::min(left / 2, grid_->rows()) : left;
    // A worker that takes blocks from its own queue may still get max_blocks / 8 at the end of the
    // pass, because waiting for a few short blocks costs less than another request.
    const auto& by_node = left_.at(pass).by_node;
    const bool has_own_blocks = by_node.size() == workers_.size() && !by_node[worker.value].empty();
    const size_t fair_share =
        std::max<size_t>(spare / workers_.size() / 2, has_own_blocks ? max_blocks / 8 : 0);
    if (blocks.size() >= std::min<size_t>(max_blocks, fair_share)) break;
  }
  return blocks;
}

NumberSet BlockScheduler::finished_nodes(uint32_t pass, uint32_t workers_per_node) const {
  const auto workers = static_cast<uint32_t>(workers_.size());
  NumberSet finished(workers);
  for (uint32_t w = 0; w < workers; ++w) finished.add(w / workers_per_node);
  for (uint32_t w = 0; w < workers && w < active_workers_; ++w) {
    const WorkerState& state = workers_[w];
    if (state.pass < pass || (state.pass == pass && !state.over))
      finished.remove(w / workers_per_node);
  }
  return finished;
}

bool BlockScheduler::any_left(uint32_t pass) const {
  const auto at = left_.find(pass);
  if (at != left_.end()) return at->second.blocks > 0;
  return pass != progress_log_.pass() || progress_log_.done().size() < plan_->blocks.size();
}

// Workers ask for passes in order, so a pass can be forgotten once all of them have moved on.
void BlockScheduler::forget_old_passes() {
  uint32_t oldest = UINT32_MAX;
  for (const WorkerState& state : workers_) oldest = std::min(oldest, state.pass);
  left_.erase(left_.begin(), left_.lower_bound(oldest));
}

}  // namespace hemiola
