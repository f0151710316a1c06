// compress=auto at run time, for means of all. Some rounds with floats are timed. Then all nodes
// agree on the time of a round and on the speeds of their encoders, and from these choose a codec
// or none (auto_codec). A codec is then tried for as many rounds and kept only if these took a
// tenth less. So the final choice is never slower than floats.
//
// A node that begins a round early also waits for others' computation; the last one to begin does
// not. So the least time over all nodes is what the exchange itself costs.
//
// All nodes put their numbers into one exact mean, in a lane of its own, and decide by its bits.
#pragma once

#include <span>
#include <string>
#include <vector>

#include "hemiola/average/schemes/reduction.h"
#include "hemiola/codec/auto_codec.h"

namespace hemiola {

class CodecTrial {
 public:
  static constexpr uint32_t kLane = 3;
  static constexpr uint32_t kSkipped = 2;  // rounds that are not timed: they allocate buffers
  static constexpr uint32_t kTimed = 9;    // rounds after these
  static constexpr double kWorthIt = 0.9;  // a codec may take this share of the floats' time
  static constexpr uint32_t kRounds = kSkipped + kTimed;

  // `speeds`: on this node, of the codecs that may be chosen; the same codecs on all nodes.
  CodecTrial(const Place& place, size_t values, std::vector<CodecSpeed> speeds);

  // After the next round the nodes agree on what follows.
  bool is_last_round() const { return !settled_ && rounds_ + 1 == kRounds; }
  // This node's time for a round. REQUIRES: !busy().
  void round_took(Duration time, Outbox& out);
  // The nodes are agreeing: no round may begin.
  bool busy() const { return agreement_.busy(); }
  // For messages of kLane. Returns true if this decides on codec().
  bool on_message(const Envelope& message, Outbox& out);

  const CodecRule& codec() const { return codec_; }
  const std::string& reason() const { return reason_; }
  bool settled() const { return settled_; }

 private:
  void decide();
  double least_over_nodes(size_t number) const;
  double round_seconds() const;

  const Place place_;
  const size_t values_;
  const std::vector<CodecSpeed> speeds_;
  Reduction agreement_;
  std::vector<float> numbers_;  // by node: times of rounds, speeds of codecs in GB/s
  uint32_t rounds_ = 0;         // since the last decision
  std::vector<float> times_;
  CodecRule codec_;
  std::string reason_;
  double dense_seconds_ = 0;
  bool settled_ = false;
};

}  // namespace hemiola
