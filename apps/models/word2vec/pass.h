// One worker's word2vec training on one block of text. Each step covers a range of centre words,
// and its rows and negatives are requested several steps ahead.
#pragma once

#include <deque>
#include <optional>
#include <span>
#include <vector>

#include "hemiola/core/parameters.h"
#include "models/word2vec/kernels.h"
#include "models/word2vec/windows.h"

namespace hemiola {

struct Word2VecShape {
  uint32_t words = 0;  // the size of the vocabulary
  uint32_t dim = 0;
  uint32_t negatives = 0;  // negative samples for each pair of a centre word and a neighbour
  bool shared = false;     // the pairs of a centre word share their negatives
  uint32_t lookahead = 0;  // how many steps ahead rows and samples are requested
};

class Word2VecPass {
 public:
  using Block = Word2VecWindows::Block;

  // All arguments must outlive this object. `next`, the beginning of the next block, may be empty.
  Word2VecPass(const Word2VecShape& shape, const Word2VecKernels& kernels, const Block& block,
               const Block& next, Parameters& params);

  // Trains on the next step and returns its loss. The caller must then call Parameters::step().
  double train(float rate);

 private:
  // A future step: its range of the text, and the request for its negative samples.
  struct Planned {
    Word2VecSpan span;
    Parameters::Samples samples;
  };

  uint32_t draws(const Word2VecSpan& span) const;  // how many negative samples `span` needs
  // Requests the rows and negative samples for the step that is `ahead` steps from now.
  void request_step(size_t ahead);
  void prefetch(const Block& block, const Word2VecSpan& span, size_t ahead);
  // Draws the step's negative samples, and lists its words in inputs_, outputs_ and counts_.
  void lay_out(const Planned& step);
  double train_laid_out(const RowPlaces& input, const RowPlaces& output, float rate) const;

  const Word2VecShape shape_;
  const Word2VecKernels& kernels_;
  const Block& block_;
  const Block& next_;
  Parameters& params_;
  // The input and output embeddings, if both are available as plain arrays on this node.
  std::optional<Parameters::Direct> input_, output_;

  size_t next_step_ = 0;         // the number of the next step within the block
  std::deque<Planned> planned_;  // steps from next_step_ on
  std::vector<Key> keys_;        // scratch space for the ids of rows
  // The arrays of the step's Word2VecGroups. counts_ applies only if shape_.shared is set.
  std::vector<uint32_t> inputs_, outputs_, counts_;
  size_t groups_ = 0;
};

}  // namespace hemiola
