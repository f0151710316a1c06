#include "hemiola/cluster/grid.h"

#include <algorithm>
#include <cmath>
#include <numeric>
#include <tuple>

#include "hemiola/core/check.h"
#include "hemiola/core/random.h"

namespace hemiola {
namespace {

// A column that nodes have to use one after the other for this part of what is left of the pass
// goes before all others.
constexpr double kUrgent = 0.7;
constexpr uint32_t kLongestRest = 8;
// A row that moves for good is worth its examples of so many passes.
constexpr double kForGood = 16;

}  // namespace

Grid::Grid(const BlockPlan& plan, uint32_t nodes)
    : keeps_(nodes > 1 ? kColumns : kRows),
      changes_(1 - keeps_),
      least_to_move_(plan.least_to_move),
      cells_(plan.blocks.size()),
      done_(nodes),
      rests_(nodes) {
  // An empty block is one too.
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
    s.at.assign(nodes, NumberSet(count));
    s.examples.resize(count);
    for (size_t b = 0; b < cells_.size(); ++b) s.examples[cells_[b][side]] += examples_[b];
    s.free = s.all = NumberSet(count);
    for (uint32_t g = 0; g < count; ++g) {
      s.node.push_back((side == kRows && g < plan.homes.size() ? plan.homes[g] : g) % nodes);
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
}

void Grid::Side::move(uint32_t group, uint32_t to) {
  at[node[group]].remove(group);
  node[group] = to;
  at[to].add(group);
}

Grid::Left Grid::begin(const std::vector<uint32_t>& blocks, uint64_t seed) {
  if (over_) share_rows();
  for (uint32_t n = 0; n < rests_.size(); ++n) {
    Rest& rest = rests_[n];
    if (rest.left > 0) {
      --rest.left;
    } else if (over_) {
      const bool has_rows = std::ranges::count(sides_[kRows].node, n) > 0;
      rest.left = rest.last = has_rows ? 0 : std::clamp(2 * rest.last, 1U, kLongestRest);
    }
  }
  over_ = false;
  done_.assign(done_.size(), 0);
  Left left;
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

// Of the groups that are near, free and left with this one, the one with most blocks. So the last
// blocks of a pass are spread, and workers do not meet there.
std::optional<uint32_t> Grid::fullest(const Left& left, uint32_t group,
                                      const NumberSet& near) const {
  const auto& examples = left.examples_[changes_];
  const auto& priority = left.priority_[changes_];
  std::optional<uint32_t> best;
  NumberSet::any_in_all(left.across_[keeps_][group], sides_[changes_].free, near, [&](uint32_t g) {
    const auto rank = [&](uint32_t h) { return std::pair(examples[h], priority[h]); };
    if (!best || rank(g) > rank(*best)) best = g;
    return false;
  });
  return best;
}

bool Grid::needed_where_it_is(const Left& left, uint32_t group) const {
  const Side& others = sides_[changes_];
  return NumberSet::any_in_all(left.across_[keeps_][group], others.at[sides_[keeps_].node[group]],
                               others.all, [](uint32_t) { return true; });
}

std::optional<Grid::Cell> Grid::choose_free(const Left& left, NodeId node, const NumberSet& near,
                                            std::optional<uint32_t> last) const {
  const Side& kept = sides_[keeps_];
  const auto cell = [&](uint32_t keeps, uint32_t changes) {
    Cell both;
    both[keeps_] = keeps, both[changes_] = changes;
    return both;
  };
  if (last && kept.free.has(cells_[*last][keeps_])) {
    const uint32_t group = cells_[*last][keeps_];
    if (const auto other = fullest(left, group, near)) return cell(group, *other);
  }
  std::optional<uint32_t> best;
  std::tuple<bool, int, double, uint32_t> highest;
  NumberSet::any_in_all(kept.free, kept.all, kept.all, [&](uint32_t group) {
    const bool fits = NumberSet::any_in_all(left.across_[keeps_][group], sides_[changes_].free,
                                            near, [](uint32_t) { return true; });
    if (!fits) return false;
    const int ease = kept.node[group] == node.value ? 2 : needed_where_it_is(left, group) ? 0 : 1;
    const double examples = left.examples_[keeps_][group];
    const bool urgent = examples * static_cast<double>(done_.size()) > kUrgent * left.all_;
    const std::tuple rank(urgent, ease, examples, left.priority_[keeps_][group]);
    if (!best || rank > highest) best = group, highest = rank;
    return false;
  });
  if (!best) return std::nullopt;
  return cell(*best, *fullest(left, *best, near));
}

// Rows go from the node that would end last to the one that would then end first, as long as the
// pass gets shorter. REQUIRES: no block is in use.
void Grid::share_rows() {
  Side& rows = sides_[kRows];
  std::vector<double> load(done_.size());
  for (uint32_t r = 0; r < rows.node.size(); ++r) load[rows.node[r]] += rows.examples[r];
  const auto end = [&](uint32_t n, double more) { return (load[n] + more) / (done_[n] + 1e-9); };
  std::vector<uint32_t> nodes(load.size());
  std::iota(nodes.begin(), nodes.end(), 0U);
  for (;;) {
    const uint32_t from = std::ranges::max(nodes, {}, [&](uint32_t n) { return end(n, 0); });
    uint32_t row = UINT32_MAX;  // its smallest
    rows.at[from].each([&](uint32_t r) {
      if (row == UINT32_MAX || rows.examples[r] < rows.examples[row]) row = r;
    });
    const double examples = rows.examples[row];
    const uint32_t to = std::ranges::min(nodes, {}, [&](uint32_t n) { return end(n, examples); });
    if (kForGood * examples < least_to_move_ || end(to, examples) >= end(from, 0)) return;
    rows.move(row, to);
    load[from] -= examples, load[to] += examples;
  }
}

// Rows of nodes that no longer work, and of those that have many blocks left and have done less
// than `slower_than`. For the last few blocks it is not worth to move rows. own: the taker's work.
NumberSet Grid::rows_to_take(const Left& left, const NumberSet& away, double own,
                             double slower_than) const {
  const Side& rows = sides_[kRows];
  const double few = std::accumulate(rows.examples.begin(), rows.examples.end(), 0.0) /
                     static_cast<double>(done_.size()) / 16;
  NumberSet all(static_cast<uint32_t>(rows.node.size()));
  for (uint32_t n = 0; n < rows.at.size(); ++n) {
    double examples = 0;
    rows.at[n].each([&](uint32_t row) { examples += left.examples_[kRows][row]; });
    if (!away.has(n) && (examples <= few || done_[n] >= slower_than)) continue;
    const double slower = own == 0 ? kForGood : std::max(1.0, own / (done_[n] + 1e-9));
    rows.at[n].each([&](uint32_t row) {
      if (away.has(n) || slower * left.examples_[kRows][row] >= least_to_move_) all.add(row);
    });
  }
  return all;
}

// All blocks left in these rows have groups that others use: one such group is better than two.
std::optional<Grid::Cell> Grid::choose_shared(const Left& left, const NumberSet& near) const {
  std::optional<Cell> best;
  bool free = false;
  near.each([&](uint32_t row) {
    if (free || left.examples_[kRows][row] == 0) return;
    free = sides_[kRows].free.has(row);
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

std::optional<Grid::Cell> Grid::choose(const Left& left, NodeId node, std::optional<uint32_t> last,
                                       const NumberSet& away) {
  const NumberSet& here = sides_[kRows].at[node.value];
  if (const auto cell = choose_free(left, node, sides_[changes_].at[node.value], last)) return cell;
  if (const auto cell = choose_shared(left, here)) return cell;
  if (done_.size() == 1) return std::nullopt;
  // A slow node takes nothing of a fast one, but to show its speed. A fast one also takes a row
  // that a slower one is using.
  const double own = done_[node.value];
  over_ = over_ || own > 0;
  const bool tries = own == 0 && rests_[node.value].left == 0;
  const auto cell =
      choose_free(left, node, rows_to_take(left, away, own, tries ? HUGE_VAL : 2 * own), last);
  return cell ? cell : choose_shared(left, rows_to_take(left, away, own, 0.8 * own));
}

std::optional<uint32_t> Grid::take(Left& left, NodeId node, std::optional<uint32_t> last,
                                   const NumberSet& away) {
  const auto cell = choose(left, node, last, away);
  if (!cell) return std::nullopt;
  const uint32_t block =
      block_at_[(*cell)[kRows] * sides_[kColumns].node.size() + (*cell)[kColumns]];
  if (!over_) done_[node.value] += examples_[block];
  left.all_ -= examples_[block];
  for (const uint32_t side : {kRows, kColumns}) {
    left.across_[side][(*cell)[side]].remove((*cell)[1 - side]);
    left.examples_[side][(*cell)[side]] -= examples_[block];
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
