#include "hemiola/cluster/work/grid.h"

#include <algorithm>
#include <cmath>
#include <numeric>
#include <tuple>

#include "hemiola/core/random.h"
#include "hemiola/unstable/core/check.h"

namespace hemiola {
namespace {

// A column is used by one node at a time, so it can become the critical path. It takes priority
// when its examples exceed this fraction of what is left for each node.
constexpr double kCriticalFraction = 0.7;
constexpr uint32_t kLongestBackoff = 8;
// The cost of moving a row permanently is weighed against its examples in this many passes.
constexpr double kPassesPerMove = 16;
// A stripe has enough columns that its worker has a choice. It cannot be taken back if the worker
// turns out to be slow or the job is stopped, so it is only a small part of a pass.
constexpr size_t kMinColumnsInStripe = 3, kMinStripesInPass = 16;

}  // namespace

Grid::Grid(const BlockPlan& plan, uint32_t nodes, uint32_t workers_per_node)
    : kept_side_(nodes > 1 ? kColumns : kRows),
      changing_side_(1 - kept_side_),
      min_examples_to_move_(plan.min_examples_to_move),
      cells_(plan.blocks.size()),
      taken_by_node_(size_t{nodes} * workers_per_node),
      backoffs_(taken_by_node_.size()) {
  // An empty block counts as one example.
  for (const BlockSpec& block : plan.blocks) examples_.push_back(block.examples + 1.0);
  for (const uint32_t side : {kRows, kColumns}) {
    const auto group_of = [&](const BlockSpec& block) {
      return side == kRows ? block.row_group : block.column_group;
    };
    std::vector<uint32_t> groups;
    for (const BlockSpec& block : plan.blocks) groups.push_back(group_of(block));
    std::sort(groups.begin(), groups.end());
    groups.erase(std::unique(groups.begin(), groups.end()), groups.end());
    for (size_t b = 0; b < cells_.size(); ++b) {
      const auto at = std::lower_bound(groups.begin(), groups.end(), group_of(plan.blocks[b]));
      cells_[b][side] = static_cast<uint32_t>(at - groups.begin());
    }
    const auto count = static_cast<uint32_t>(groups.size());
    Side& s = sides_[side];
    s.users.resize(count);
    s.at.assign(taken_by_node_.size(), NumberSet(count));
    s.examples.resize(count);
    for (size_t b = 0; b < cells_.size(); ++b) s.examples[cells_[b][side]] += examples_[b];
    s.free = s.all = NumberSet(count);
    std::vector<uint32_t> groups_at(nodes);
    for (uint32_t g = 0; g < count; ++g) {
      const uint32_t home = (side == kRows && g < plan.homes.size() ? plan.homes[g] : g) % nodes;
      s.node.push_back(home * workers_per_node + groups_at[home]++ % workers_per_node);
      s.at[s.node[g]].add(g);
      s.free.add(g), s.all.add(g);
    }
  }
  const size_t columns = sides_[kColumns].node.size();
  block_at_.assign(sides_[kRows].node.size() * columns, UINT32_MAX);
  for (uint32_t b = 0; b < cells_.size(); ++b) {
    uint32_t& at = block_at_[cells_[b][kRows] * columns + cells_[b][kColumns]];
    HEMIOLA_CHECK(at == UINT32_MAX);
    at = b;
  }
  // Rows that are assigned in stripes are always in use, so equally fast nodes cannot take them
  // from each other during a pass. They are therefore balanced at the start, as if for equal
  // speeds.
  if (plan.workers_reserve_columns) {
    std::ranges::fill(taken_by_node_, 1.0);
    rebalance_rows();
  }
}

void Grid::Side::move(uint32_t group, uint32_t to) {
  at[node[group]].remove(group);
  node[group] = to;
  at[to].add(group);
}

Grid::UnassignedBlocks Grid::begin(const std::vector<uint32_t>& blocks, uint64_t seed) {
  const bool knows_speeds = some_node_ran_out_ && is_whole_pass_;
  if (knows_speeds) rebalance_rows();
  for (uint32_t n = 0; n < backoffs_.size(); ++n) {
    Backoff& backoff = backoffs_[n];
    if (backoff.left > 0) {
      --backoff.left;
    } else if (knows_speeds) {
      const bool has_rows = std::ranges::count(sides_[kRows].node, n) > 0;
      backoff.left = backoff.last =
          has_rows ? 0 : std::clamp(2 * backoff.last, 1U, kLongestBackoff);
    }
  }
  some_node_ran_out_ = false;
  is_whole_pass_ = blocks.size() == cells_.size();
  taken_by_node_.assign(taken_by_node_.size(), 0);
  UnassignedBlocks left;
  for (const uint32_t b : blocks) left.all_ += examples_[b];
  Random random(seed);
  for (const uint32_t side : {kRows, kColumns}) {
    const auto groups = static_cast<uint32_t>(sides_[side].node.size());
    const auto others = static_cast<uint32_t>(sides_[1 - side].node.size());
    left.across_[side].assign(groups, NumberSet(others));
    left.examples_[side].resize(groups);
    left.priority_[side].resize(groups);
    std::iota(left.priority_[side].begin(), left.priority_[side].end(), 0U);
    shuffle(left.priority_[side], random);
    for (const uint32_t b : blocks) {
      left.across_[side][cells_[b][side]].add(cells_[b][1 - side]);
      left.examples_[side][cells_[b][side]] += examples_[b];
    }
  }
  return left;
}

// Among the free groups in `near` that have a block left with `group`, returns the one with the
// most examples left. That spreads out the last blocks of a pass, so that workers do not conflict
// there.
std::optional<uint32_t> Grid::fullest(const UnassignedBlocks& left, uint32_t group,
                                      const NumberSet& near) const {
  const auto& examples = left.examples_[changing_side_];
  const auto& priority = left.priority_[changing_side_];
  std::optional<uint32_t> best;
  NumberSet::any_in_all(
      left.across_[kept_side_][group], sides_[changing_side_].free, near, [&](uint32_t g) {
        const auto rank = [&](uint32_t h) { return std::pair(examples[h], priority[h]); };
        if (!best || rank(g) > rank(*best)) best = g;
        return false;
      });
  return best;
}

bool Grid::needed_where_it_is(const UnassignedBlocks& left, uint32_t group) const {
  const Side& others = sides_[changing_side_];
  return NumberSet::any_in_all(left.across_[kept_side_][group],
                               others.at[sides_[kept_side_].node[group]], others.all,
                               [](uint32_t) { return true; });
}

std::optional<Grid::Cell> Grid::choose_free(const UnassignedBlocks& left, NodeId node,
                                            const NumberSet& near,
                                            std::optional<uint32_t> last) const {
  const Side& kept = sides_[kept_side_];
  const auto cell = [&](uint32_t kept_group, uint32_t changing_group) {
    Cell both;
    both[kept_side_] = kept_group, both[changing_side_] = changing_group;
    return both;
  };
  if (last && kept.free.has(cells_[*last][kept_side_])) {
    const uint32_t group = cells_[*last][kept_side_];
    if (const auto other = fullest(left, group, near)) return cell(group, *other);
  }
  std::optional<uint32_t> best;
  std::tuple<bool, int, double, uint32_t> best_rank;
  NumberSet::any_in_all(kept.free, kept.all, kept.all, [&](uint32_t group) {
    const bool has_free_block =
        NumberSet::any_in_all(left.across_[kept_side_][group], sides_[changing_side_].free, near,
                              [](uint32_t) { return true; });
    if (!has_free_block) return false;
    // Prefer a group that is at this node, and then one that its current node no longer needs.
    const int locality = kept.node[group] == node.value    ? 2
                         : needed_where_it_is(left, group) ? 0
                                                           : 1;
    const double examples = left.examples_[kept_side_][group];
    const bool urgent =
        examples * static_cast<double>(taken_by_node_.size()) > kCriticalFraction * left.all_;
    const std::tuple rank(urgent, locality, examples, left.priority_[kept_side_][group]);
    if (!best || rank > best_rank) best = group, best_rank = rank;
    return false;
  });
  if (!best) return std::nullopt;
  return cell(*best, *fullest(left, *best, near));
}

// Moves rows from the node that would finish last to the one that would then finish first, for as
// long as that shortens the pass. REQUIRES: no block is in use.
void Grid::rebalance_rows() {
  Side& rows = sides_[kRows];
  std::vector<double> load(taken_by_node_.size());
  for (uint32_t r = 0; r < rows.node.size(); ++r) load[rows.node[r]] += rows.examples[r];
  const auto finish_time = [&](uint32_t n, double more) {
    return (load[n] + more) / (taken_by_node_[n] + 1e-9);
  };
  std::vector<uint32_t> nodes(load.size());
  std::iota(nodes.begin(), nodes.end(), 0U);
  for (;;) {
    const uint32_t from =
        std::ranges::max(nodes, {}, [&](uint32_t n) { return finish_time(n, 0); });
    uint32_t row = UINT32_MAX;  // the smallest row of `from`
    rows.at[from].each([&](uint32_t r) {
      if (row == UINT32_MAX || rows.examples[r] < rows.examples[row]) row = r;
    });
    const double examples = rows.examples[row];
    const uint32_t to =
        std::ranges::min(nodes, {}, [&](uint32_t n) { return finish_time(n, examples); });
    if (kPassesPerMove * examples < min_examples_to_move_ ||
        finish_time(to, examples) >= finish_time(from, 0))
      return;
    rows.move(row, to);
    load[from] -= examples, load[to] += examples;
  }
}

// A node that is still working keeps its rows if it has only a few examples left, because moving
// rows does not pay for the last few blocks.
NumberSet Grid::rows_to_take(const UnassignedBlocks& left, const NumberSet& away, double own,
                             double slower_than) const {
  const Side& rows = sides_[kRows];
  const double few_examples = std::accumulate(rows.examples.begin(), rows.examples.end(), 0.0) /
                              static_cast<double>(taken_by_node_.size()) / 16;
  NumberSet takeable(static_cast<uint32_t>(rows.node.size()));
  for (uint32_t n = 0; n < rows.at.size(); ++n) {
    double examples = 0;
    rows.at[n].each([&](uint32_t row) { examples += left.examples_[kRows][row]; });
    if (!away.has(n) && (examples <= few_examples || taken_by_node_[n] >= slower_than)) continue;
    const double slowdown =
        own == 0 ? kPassesPerMove : std::max(1.0, own / (taken_by_node_[n] + 1e-9));
    rows.at[n].each([&](uint32_t row) {
      if (away.has(n) || slowdown * left.examples_[kRows][row] >= min_examples_to_move_)
        takeable.add(row);
    });
  }
  return takeable;
}

// Every block that is left in these rows has a group in use. A block with only one group in use is
// preferred to one whose row and column are both in use.
std::optional<Grid::Cell> Grid::choose_shared(const UnassignedBlocks& left,
                                              const NumberSet& near) const {
  std::optional<Cell> best;
  bool row_is_free = false;
  near.each([&](uint32_t row) {
    if (row_is_free || left.examples_[kRows][row] == 0) return;
    row_is_free = sides_[kRows].free.has(row);
    const NumberSet& columns = left.across_[kRows][row];
    const auto take = [&](uint32_t column) {
      best = {row, column};
      return true;
    };
    NumberSet::any_in_all(columns, sides_[kColumns].free, columns, take) ||
        NumberSet::any_in_all(columns, columns, columns, take);
  });
  return best;
}

std::optional<Grid::Cell> Grid::choose(const UnassignedBlocks& left, NodeId node,
                                       std::optional<uint32_t> last, const NumberSet& away) {
  const NumberSet& own_rows = sides_[kRows].at[node.value];
  if (const auto cell = choose_free(left, node, sides_[changing_side_].at[node.value], last))
    return cell;
  if (const auto cell = choose_shared(left, own_rows)) return cell;
  if (taken_by_node_.size() == 1) return std::nullopt;
  const SpareRows spare = on_ran_out(left, node, away);
  const auto cell = choose_free(left, node, spare.if_free, last);
  return cell ? cell : choose_shared(left, spare.even_if_in_use);
}

// A slow node takes rows from a much faster one only if it has had no work in this pass and is not
// backing off, so that its speed can be measured again. A fast node may even take a row that a
// slower one is using.
Grid::SpareRows Grid::on_ran_out(const UnassignedBlocks& left, NodeId node, const NumberSet& away) {
  const double own = taken_by_node_[node.value];
  some_node_ran_out_ = some_node_ran_out_ || own > 0;
  const bool is_on_trial = own == 0 && backoffs_[node.value].left == 0;
  return {rows_to_take(left, away, own, is_on_trial ? HUGE_VAL : 2 * own),
          rows_to_take(left, away, own, 0.8 * own)};
}

std::optional<uint32_t> Grid::take(UnassignedBlocks& left, NodeId node,
                                   std::optional<uint32_t> last, const NumberSet& away) {
  const auto cell = choose(left, node, last, away);
  if (!cell) return std::nullopt;
  return take_cell(left, node, *cell);
}

std::vector<uint32_t> Grid::rows_of_stripe(const UnassignedBlocks& left, NodeId node,
                                           const NumberSet& away) {
  const std::vector<double>& examples = left.examples_[kRows];
  std::vector<uint32_t> rows;
  const auto add_if_unfinished = [&](uint32_t row) {
    if (examples[row] > 0) rows.push_back(row);
  };
  sides_[kRows].at[node.value].each(add_if_unfinished);
  if (!rows.empty()) return rows;
  const SpareRows spare = on_ran_out(left, node, away);
  spare.if_free.each([&](uint32_t row) {
    if (sides_[kRows].free.has(row)) add_if_unfinished(row);
  });
  if (rows.empty()) spare.even_if_in_use.each(add_if_unfinished);
  if (rows.empty()) return {};
  return {std::ranges::max(rows, {}, [&](uint32_t row) { return examples[row]; })};
}

// All nodes go through the columns in the same cyclic order, from evenly spaced starting points.
std::vector<uint32_t> Grid::take_stripe(UnassignedBlocks& left, NodeId node, uint32_t blocks,
                                        const NumberSet& away) {
  const std::vector<uint32_t> rows = rows_of_stripe(left, node, away);
  if (rows.empty()) return {};
  const std::vector<uint32_t>& order = left.priority_[kColumns];
  const size_t start = node.value * columns() / taken_by_node_.size();
  size_t wanted_columns =
      std::max(kMinColumnsInStripe, std::min(blocks / rows.size(), columns() / kMinStripesInPass));
  std::vector<uint32_t> stripe;
  for (size_t i = 0; i < columns() && wanted_columns > 0; ++i) {
    const uint32_t column = order[(start + i) % columns()];
    const size_t before = stripe.size();
    for (const uint32_t row : rows) {
      if (left.across_[kRows][row].has(column))
        stripe.push_back(take_cell(left, node, {row, column}));
    }
    if (stripe.size() > before) --wanted_columns;
  }
  return stripe;
}

uint32_t Grid::take_cell(UnassignedBlocks& left, NodeId node, Cell cell) {
  const uint32_t block = block_at_[cell[kRows] * sides_[kColumns].node.size() + cell[kColumns]];
  if (!some_node_ran_out_) taken_by_node_[node.value] += examples_[block];
  left.all_ -= examples_[block];
  for (const uint32_t side : {kRows, kColumns}) {
    left.across_[side][cell[side]].remove(cell[1 - side]);
    left.examples_[side][cell[side]] -= examples_[block];
  }
  return block;
}

void Grid::use(uint32_t block, NodeId node) {
  for (const uint32_t side : {kRows, kColumns}) {
    const uint32_t group = cells_[block][side];
    Side& s = sides_[side];
    s.move(group, node.value);
    ++s.users[group];
    s.free.remove(group);
  }
}

void Grid::end_use(uint32_t block) {
  for (const uint32_t side : {kRows, kColumns}) {
    const uint32_t group = cells_[block][side];
    if (--sides_[side].users[group] == 0) sides_[side].free.add(group);
  }
}

}  // namespace hemiola
