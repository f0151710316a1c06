// Which work of a job is done, and what the job has gone through. Passes are worked in order, each
// block of a pass once. Every node keeps an agenda, so that the next leader knows where to resume.
#pragma once

#include <algorithm>
#include <cstdint>
#include <map>
#include <vector>

#include "hemiola/cluster/history.h"
#include "hemiola/core/types.h"
#include "hemiola/core/wire.h"

namespace hemiola {

// A block that is done, and its results: numbers that are added up over the blocks of a pass.
struct BlockDone {
  uint32_t block = 0;
  std::vector<double> values;
};

// The results of a pass.
struct PassTotals {
  std::vector<double> blocks;   // the blocks' values, added up in order of block
  std::vector<double> reduced;  // the sum over the workers at its end
  double ended = 0;             // seconds since the job began
};

class ProgressLog {
 public:
  uint32_t pass() const { return static_cast<uint32_t>(totals_.size()); }
  const std::vector<PassTotals>& totals() const { return totals_; }
  // Of the current pass.
  const std::map<uint32_t, std::vector<double>>& done() const { return done_; }
  bool has(uint32_t block) const { return done_.contains(block); }
  History& history() { return history_; }
  const History& history() const { return history_; }
  // The job has run at least until its last pass ended, and until the checkpoint that it resumes.
  Duration elapsed() const {
    return std::max(history_.resumed_at, seconds(totals_.empty() ? 0 : totals_.back().ended));
  }

  // Changes nothing unless `pass` is the current one. The first report of a block counts.
  void add(uint32_t pass, const BlockDone& done);
  // Adds what another node knows: the later pass counts; of the same pass, the blocks of both.
  void merge(const ProgressLog& other);
  // Ends the current pass.
  PassTotals close(std::vector<double> reduced, double ended);
  // Ends `pass` as another node did. Changes nothing unless it is the current one.
  void close(uint32_t pass, const PassTotals& totals);
  // The data are others now: the blocks of the current pass are no longer what they were, and a job
  // that had all its `passes` behind it begins with the first.
  void go_on_with_other_data(uint32_t passes);

  void encode(Writer& out) const;
  // Check `in` afterwards.
  static ProgressLog decode(Reader& in);

 private:
  std::vector<PassTotals> totals_;  // by pass
  std::map<uint32_t, std::vector<double>> done_;
  History history_;
};

void encode(Writer& out, const std::vector<BlockDone>& blocks);
std::vector<BlockDone> decode_blocks(Reader& in);
void encode(Writer& out, const PassTotals& totals);
PassTotals decode_totals(Reader& in);

}  // namespace hemiola
