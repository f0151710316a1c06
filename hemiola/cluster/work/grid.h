// Chooses a worker's next block when the blocks are the cells of a grid, such as users by items in
// matrix factorisation. A block updates the parameters of two *groups*, its row and its column.
//
// Two workers get blocks with a group in common only if their nodes have no other choice.
// Parameters should also move rarely: a group is *at* the node that used it last, and a node's
// *own* blocks are those in its rows. With several nodes, a worker works through its node's own
// blocks in one column, so rows stay and each column, which should have fewer parameters, visits
// each node once per pass. With one node, a worker stays in one row, for the CPU caches.
//
// A node that runs out of blocks takes rows from another, and between passes the rows are
// redistributed by measured speed. A node that is too slow for any row pauses for 1, 2, 4 and then
// 8 passes before it is measured again.
//
// With BlockPlan::workers_reserve_columns this class only distributes the rows. It treats each
// worker as a node, and gives it a *stripe* at a time: its own blocks in several columns.
#pragma once

#include <array>
#include <cstdint>
#include <optional>
#include <vector>

#include "hemiola/core/block_plan.h"
#include "hemiola/core/types.h"

namespace hemiola {

// A set of numbers below a limit.
class NumberSet {
 public:
  explicit NumberSet(uint32_t limit = 0) : words_((limit + 63) / 64) {}

  void add(uint32_t n) { words_[n / 64] |= uint64_t{1} << (n % 64); }
  void remove(uint32_t n) { words_[n / 64] &= ~(uint64_t{1} << (n % 64)); }
  bool has(uint32_t n) const { return (words_[n / 64] >> (n % 64) & 1) != 0; }

  template <class F>
  void each(F&& f) const {
    any_in_all(*this, *this, *this, [&](uint32_t n) { return f(n), false; });
  }

  // Calls f(n) for the numbers that are in all three sets, until it returns true. Returns whether
  // it did.
  template <class F>
  static bool any_in_all(const NumberSet& a, const NumberSet& b, const NumberSet& c, F&& f) {
    for (size_t w = 0; w < a.words_.size(); ++w) {
      for (uint64_t in = a.words_[w] & b.words_[w] & c.words_[w]; in != 0; in &= in - 1) {
        if (f(static_cast<uint32_t>(w * 64) + static_cast<uint32_t>(__builtin_ctzll(in)))) {
          return true;
        }
      }
    }
    return false;
  }

 private:
  std::vector<uint64_t> words_;
};

class Grid {
  static constexpr uint32_t kRows = 0, kColumns = 1;  // the sides of the grid
  template <class T>
  using BySide = std::array<T, 2>;

 public:
  // REQUIRES: each block has a row group and a column group, and no two blocks have the same ones.
  // For stripes, `workers_per_node` may be above 1. Each node's rows are then divided among its
  // workers, and all methods take the job-wide index of a worker in place of a node's id.
  Grid(const BlockPlan& plan, uint32_t nodes, uint32_t workers_per_node = 1);
  size_t rows() const { return sides_[kRows].node.size(); }
  size_t columns() const { return sides_[kColumns].node.size(); }

  // The state of one pass.
  class UnassignedBlocks {
    friend class Grid;
    // For each row, the columns in which it has a block left, and for each column, those rows.
    BySide<std::vector<NumberSet>> across_;
    BySide<std::vector<double>> examples_;    // by group: the training examples that are left
    double all_ = 0;                          // examples in all these blocks
    BySide<std::vector<uint32_t>> priority_;  // by group: breaks ties
  };
  // Begins a pass in which these blocks are to be assigned. `seed` is for breaking ties.
  UnassignedBlocks begin(const std::vector<uint32_t>& blocks, uint64_t seed);

  // Takes the next block for a worker of `node` whose previous block was `last`. Returns nullopt if
  // the node has no own blocks left and may not take a row from another node (see rows_to_take()).
  // `away` holds the nodes that will take no more blocks in this pass.
  std::optional<uint32_t> take(UnassignedBlocks& left, NodeId node, std::optional<uint32_t> last,
                               const NumberSet& away);
  // Like take(), but takes a stripe, even if other workers are using its columns. The stripe has
  // about `blocks` blocks, in at most 1/16 of all columns. However, it has at least 3 columns if
  // that many are left. The result lists the blocks column by column.
  std::vector<uint32_t> take_stripe(UnassignedBlocks& left, NodeId node, uint32_t blocks,
                                    const NumberSet& away);

  // A worker of the node begins or ceases to use the groups of the block. A group that no worker
  // uses is *free*.
  void use(uint32_t block, NodeId node);
  void end_use(uint32_t block);

 private:
  struct Side {
    std::vector<uint32_t> node;    // by group: the node at which it is
    std::vector<NumberSet> at;     // by node: its groups
    std::vector<uint32_t> users;   // by group: how many assigned blocks use it
    std::vector<double> examples;  // by group, in a whole pass
    NumberSet free, all;

    void move(uint32_t group, uint32_t to);
  };
  using Cell = BySide<uint32_t>;  // the numbers of a block's groups

  // `group` is of kept_side_. Here and in choose_free(), `near` holds the groups of changing_side_
  // among which the worker may choose.
  std::optional<uint32_t> fullest(const UnassignedBlocks& left, uint32_t group,
                                  const NumberSet& near) const;
  void rebalance_rows();
  // Removes the cell from `left`, counts it as work of the node, and returns its block.
  uint32_t take_cell(UnassignedBlocks& left, NodeId node, Cell cell);
  // The node's rows that have blocks left, or else one that it takes from another node.
  std::vector<uint32_t> rows_of_stripe(const UnassignedBlocks& left, NodeId node,
                                       const NumberSet& away);
  struct SpareRows {
    NumberSet if_free, even_if_in_use;
  };
  // Notes that the node has no blocks of its own left, and returns the rows that it may take.
  SpareRows on_ran_out(const UnassignedBlocks& left, NodeId node, const NumberSet& away);
  std::optional<Cell> choose(const UnassignedBlocks& left, NodeId node,
                             std::optional<uint32_t> last, const NumberSet& away);
  // Looks for a block whose groups are both free.
  std::optional<Cell> choose_free(const UnassignedBlocks& left, NodeId node, const NumberSet& near,
                                  std::optional<uint32_t> last) const;
  // All rows of the nodes in `away`, and those that are worth moving from nodes whose speed is
  // below `slower_than`. `own` is the speed of the taking node.
  NumberSet rows_to_take(const UnassignedBlocks& left, const NumberSet& away, double own,
                         double slower_than) const;
  // Looks for a block although one or both of its groups are in use. Here `near` holds the rows
  // among which the worker may choose.
  std::optional<Cell> choose_shared(const UnassignedBlocks& left, const NumberSet& near) const;
  // Whether this group of kept_side_ has a block left whose other group is at the same node.
  bool needed_where_it_is(const UnassignedBlocks& left, uint32_t group) const;

  // From one block to the next, a worker keeps its group on one side (rows or columns), and changes
  // its group on the other.
  const uint32_t kept_side_, changing_side_;
  // The cost of moving a row to another node, expressed as a number of training examples.
  const uint32_t min_examples_to_move_;
  std::vector<Cell> cells_;         // by block
  std::vector<double> examples_;    // by block
  std::vector<uint32_t> block_at_;  // by row and column
  BySide<Side> sides_;
  // By node: the examples that it took in this pass before the first node ran out of its own
  // blocks. This is the measure of its speed.
  std::vector<double> taken_by_node_;
  bool some_node_ran_out_ = false;
  // False if begin() got only some of the blocks, as when a pass continues after a failure. A node
  // may then have so few blocks that it runs out before the others have begun, so the speeds that
  // are measured in such a pass are not used for the next.
  bool is_whole_pass_ = false;
  struct Backoff {
    // The passes without work that remain, and the length of the last such pause.
    uint32_t left = 0, last = 0;
  };
  std::vector<Backoff> backoffs_;  // by node
};

}  // namespace hemiola
