// Turns the blocks that the leader assigns for training into samples of the job's pace. One ends
// when the next pass begins, or earlier if passes are long.
#pragma once

#include <utility>
#include <vector>

#include "hemiola/core/step_sample.h"
#include "hemiola/core/types.h"

namespace hemiola {

class PassMeter {
 public:
  using Samples = std::vector<std::pair<StepSample, Instant>>;

  explicit PassMeter(size_t nodes = 0, uint32_t workers = 0)
      : least_blocks_(4 * workers),
        empty_{{.kind = StepWork::Kind::pass, .micro_batches = 1},
               std::vector<NodeSpeed>(nodes),
               false,
               true,
               0},
        open_(empty_) {}

  // `fraction` is the blocks' part of the examples of their pass.
  void on_assigned(uint32_t pass, uint32_t rank, size_t blocks, double fraction, Instant now) {
    constexpr Duration kShortest = milliseconds(500), kLongEnough = seconds(10);
    if (blocks_ == 0) since_ = now;
    const bool begins_pass = std::exchange(pass_, pass) != pass;
    if (begins_pass ? now - since_ >= kShortest
                    : now - since_ >= kLongEnough && blocks_ >= least_blocks_) {
      samples_.emplace_back(std::exchange(open_, empty_), since_ = now);
      blocks_ = 0;
    }
    blocks_ += blocks;
    open_.fraction += fraction;
    open_.nodes[rank].micro_batches += fraction;
  }

  Samples take_samples() { return std::exchange(samples_, {}); }

 private:
  size_t least_blocks_;
  StepSample empty_, open_;
  uint32_t pass_ = 0;
  size_t blocks_ = 0;  // in open_
  Instant since_;
  Samples samples_;
};

}  // namespace hemiola
