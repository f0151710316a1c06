// The record of which work a job has finished: the results of the *closed* passes, and the finished
// blocks of the current one. Every node keeps a copy, so that the next leader can merge the copies
// and resume from them. Checkpoints store it too.
//
// A replacement process *replays* the program from the top, and closed passes return their logged
// results at once. It jumps to each loop's latest restart point, so the log forgets the passes
// since the loop's previous point and stays small.
#pragma once

#include <algorithm>
#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "hemiola/cluster/history.h"
#include "hemiola/core/types.h"
#include "hemiola/core/wire.h"

namespace hemiola {

// A finished block and its results, such as its loss, which are summed over the blocks of a pass.
struct BlockDone {
  uint32_t block = 0;
  std::vector<double> values;
};

// The state from which a replacement process continues a loop of the user's program.
struct RestartPoint {
  // Values of `loop` from this one up identify inner loops, which run inside another loop. An inner
  // loop's restart point is dropped when the outer loop records a later one.
  static constexpr uint32_t kFirstInnerLoop = 3u << 30;

  uint32_t loop = 0;
  uint32_t pass = 0;  // the first pass after the point
  // The loop's variables, encoded. They replace those of the loop's previous point.
  std::string state;
  // The times and metrics of the epochs that no earlier point has recorded, encoded. They are
  // appended to those of the loop's previous point.
  std::string records;

  bool operator==(const RestartPoint&) const = default;
};

struct PassTotals {
  std::vector<double> blocks;   // the values of its blocks, summed in order of block number
  std::vector<double> reduced;  // the result of the Reduce that ends the pass
  double ended = 0;             // when the pass ended, in seconds since the job began
  // The restart points recorded since the previous pass. Empty in the totals that a ProgressLog
  // stores.
  std::vector<RestartPoint> restart_points;
};

// Whether the job's results, such as the model and the summary, are on disk, and if so whether the
// job stopped early or did all its work.
enum class Concluded : uint8_t { not_yet, early, complete };

class ProgressLog {
 public:
  ProgressLog() = default;
  // Restores a log from a checkpoint, without finished blocks and with an empty history().
  ProgressLog(uint32_t pass, double last_pass_ended, std::map<uint32_t, PassTotals> totals,
              const std::vector<RestartPoint>& restart_points);

  // The current pass, which is also the number of closed passes.
  uint32_t pass() const { return pass_; }
  // Whether the job has resumed from a checkpoint, and has closed no pass since.
  bool ends_at_checkpoint() const { return ends_at_checkpoint_; }
  // Returns nullptr if the pass is not closed yet, or if its totals have been forgotten.
  const PassTotals* totals(uint32_t pass) const;
  const std::map<uint32_t, PassTotals>& totals() const { return totals_; }
  // The latest point of each loop, by loop.
  const std::map<uint32_t, RestartPoint>& restart_points() const { return restart_points_; }
  // The finished blocks of the current pass, and their values.
  const std::map<uint32_t, std::vector<double>>& done() const { return done_; }
  bool has(uint32_t block) const { return done_.contains(block); }
  // A log with only pass() and done(), which is cheap to copy however many totals this one has.
  ProgressLog only_current_pass() const;
  Concluded concluded() const { return concluded_; }
  History& history() { return history_; }
  const History& history() const { return history_; }
  // In seconds since the job began. It is kept even if the totals of that pass are forgotten.
  double last_pass_ended() const { return last_pass_ended_; }
  // A lower bound on how long the job has run.
  Duration elapsed() const { return std::max(history_.resumed_at, seconds(last_pass_ended_)); }

  // Records a finished block, unless `pass` is not the current one or the block is known already.
  void add(uint32_t pass, const BlockDone& done);
  // Stores `point`. If the same loop already has a point `old`, the new one replaces it, but keeps
  // old.records in front of its own. For the passes in [old.pass, point.pass), the log then forgets
  // the totals and, if this loop is an outer one, the restart points of inner loops.
  void add(const RestartPoint& point);
  // Records that the job's results are on disk. Concluded::not_yet changes nothing.
  void add(Concluded how) { concluded_ = std::max(concluded_, how); }
  // Adds what another node knows. If the logs are at different passes, the one that is further
  // ahead is kept; if both are at the same pass, the result has the finished blocks of both.
  void merge(const ProgressLog& other);
  // Closes the current pass on the leader, with arguments as in PassTotals, and returns the totals
  // that the other nodes need.
  PassTotals close(std::vector<double> reduced, double ended,
                   std::vector<RestartPoint> restart_points = {});
  // Closes `pass` as the leader did, unless it is not the current one.
  void close(uint32_t pass, const PassTotals& totals);
  // Makes the current pass begin again, for example because the data are now divided into different
  // blocks. It also clears History::resumed_at, so that elapsed() no longer includes the time spent
  // on the forgotten blocks.
  void forget_done_blocks();
  // Returns to pass 0, without totals, restart points, blocks or elapsed time. The history stays.
  void start_over();

  void encode(Writer& out) const;
  // The caller must check afterwards whether `in` has failed.
  static ProgressLog decode(Reader& in);

 private:
  uint32_t pass_ = 0;
  double last_pass_ended_ = 0;
  bool ends_at_checkpoint_ = false;
  Concluded concluded_ = Concluded::not_yet;
  std::map<uint32_t, PassTotals> totals_;
  std::map<uint32_t, RestartPoint> restart_points_;
  std::map<uint32_t, std::vector<double>> done_;
  History history_;
};

void encode(Writer& out, const std::vector<BlockDone>& blocks);
std::vector<BlockDone> decode_blocks(Reader& in);
void encode(Writer& out, const std::vector<RestartPoint>& points);
std::vector<RestartPoint> decode_restart_points(Reader& in);
void encode(Writer& out, const PassTotals& totals);
PassTotals decode_totals(Reader& in);

}  // namespace hemiola
