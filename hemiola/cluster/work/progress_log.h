// The record of which work a job has finished: the result of the last *closed* pass, and the
// finished blocks of the current one. Every node keeps a copy, so that the next leader can merge
// the copies and resume from them. One result suffices, because workers are at most one pass apart.
#pragma once

#include <algorithm>
#include <cstdint>
#include <map>
#include <utility>
#include <vector>

#include "hemiola/cluster/membership/history.h"
#include "hemiola/core/fields.h"
#include "hemiola/core/types.h"

namespace hemiola {

// A finished block and its results, such as its loss, which are summed over the blocks of a pass.
struct BlockDone {
  uint32_t block = 0;
  std::vector<double> values;

  auto fields() { return std::tie(block, values); }
};

struct PassTotals {
  std::vector<double> blocks;   // the values of its blocks, summed in order of block number
  std::vector<double> reduced;  // the result of the Reduce that ends the pass
  double ended = 0;             // when the pass ended, in seconds since the job began

  auto fields() { return std::tie(blocks, reduced, ended); }
};

// Whether the job's results, such as the model and the summary, are on disk, and if so whether the
// job stopped early or did all its work.
enum class Concluded : uint8_t { not_yet, early, complete };

class ProgressLog {
 public:
  ProgressLog() = default;
  // Restores a log from a checkpoint, without finished blocks and with an empty history().
  ProgressLog(uint32_t pass, double last_pass_ended)
      : pass_(pass), last_{.ended = last_pass_ended} {}

  // The current pass, which is also the number of closed passes.
  uint32_t pass() const { return pass_; }
  const PassTotals& last_totals() const { return last_; }
  // The finished blocks of the current pass, and their values.
  const std::map<uint32_t, std::vector<double>>& done() const { return done_; }
  bool has(uint32_t block) const { return done_.contains(block); }
  // A log with only pass() and done(), which is cheap to copy.
  ProgressLog only_current_pass() const;
  Concluded concluded() const { return concluded_; }
  History& history() { return history_; }
  const History& history() const { return history_; }
  // In seconds since the job began.
  double last_pass_ended() const { return last_.ended; }
  // A lower bound on how long the job has run.
  Duration elapsed() const { return std::max(history_.resumed_at, seconds(last_.ended)); }

  // Records a finished block, unless `pass` is not the current one or the block is known already.
  void add(uint32_t pass, const BlockDone& done);
  // Records that the job's results are on disk. Concluded::not_yet changes nothing.
  void add(Concluded how) { concluded_ = std::max(concluded_, how); }
  // Adds what another node knows. If the logs are at different passes, the one that is further
  // ahead is kept; if both are at the same pass, the result has the finished blocks of both.
  void merge(const ProgressLog& other);
  // Closes the current pass on the leader, with arguments as in PassTotals, and returns the totals
  // that the other nodes need.
  PassTotals close(std::vector<double> reduced, double ended);
  // Closes `pass` as the leader did, unless it is not the current one.
  void close(uint32_t pass, const PassTotals& totals);
  // Makes the current pass begin again, for example because the data are now divided into different
  // blocks. It also clears History::resumed_at, so that elapsed() no longer includes the time spent
  // on the forgotten blocks.
  void forget_done_blocks();
  // Returns to pass 0, without blocks or elapsed time. The history stays.
  void start_over();

  void encode(Writer& out) const;
  // The caller must check afterwards whether `in` has failed.
  static ProgressLog decode(Reader& in);

 private:
  uint32_t pass_ = 0;
  PassTotals last_;
  Concluded concluded_ = Concluded::not_yet;
  std::map<uint32_t, std::vector<double>> done_;
  History history_;
};

}  // namespace hemiola
