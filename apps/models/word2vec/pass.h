// One worker's word2vec training on one block, which is a contiguous part of the text. A block is
// trained in *steps*, each of which covers a range of consecutive centre words. The *neighbours* of
// a centre word are the context words in its window. The embeddings are the *rows* of two tables,
// the input and the output embeddings, and may be stored on other nodes. The worker therefore
// requests rows and negative samples several steps ahead.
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

  // All arguments must outlive this object. `next` is the beginning of the worker's next block,
  // whose rows are requested in advance; it may be empty. `kernels` are the inner loops of the
  // training, compiled for this CPU.
  Word2VecPass(const Word2VecShape& shape, const Word2VecKernels& kernels, const Block& block,
               const Block& next, Parameters& params);

  // Trains on the next step of the block and returns its loss. `rate` is the learning rate. The
  // caller must then end the step with Parameters::step().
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
  // The part of request_step() that requests the rows of the words in `span`.
  void prefetch(const Block& block, const Word2VecSpan& span, size_t ahead);
  // Draws the step's negative samples, and lists its words in inputs_, outputs_ and counts_.
  void lay_out(const Planned& step);
  // Sets `rows` to writable pointers to the embeddings of `words` in `table`.
  void find_rows(TableId table, std::span<const uint32_t> words, std::vector<float*>& rows);
  // Trains on the words that lay_out() has listed, and returns the loss. `groups` refers to those
  // lists (see inputs_ below), `input` and `output` give the addresses of the words' rows, and
  // `step` has the dimension and the learning rate.
  double train_laid_out(const Word2VecGroups& groups, const RowPlaces& input,
                        const RowPlaces& output, const Word2VecStep& step);
  // The same for tables whose rows may be changed only under a latch (a short-term lock).
  double train_latched(const Word2VecGroups& groups, const RowPlaces& input,
                       const RowPlaces& output, const Word2VecStep& step);

  const Word2VecShape shape_;
  const Word2VecKernels& kernels_;
  const Block& block_;
  const Block& next_;
  Parameters& params_;  // the worker's access to the tables
  // The input and output embeddings, if both are available as plain arrays on this node.
  std::optional<Parameters::Direct> input_, output_;

  size_t next_step_ = 0;         // the number of the next step within the block
  std::deque<Planned> planned_;  // steps from next_step_ on
  std::vector<Key> keys_;        // scratch space for the ids of rows
  // The step's words, in *groups*. A group consists of a centre word and its negatives, which are
  // in outputs_, and the neighbours that are trained against them, which are in inputs_. Group g
  // has counts_[g] neighbours if shape_.shared is set, and otherwise one.
  std::vector<uint32_t> inputs_, outputs_, counts_;
  size_t groups_ = 0;                             // the number of groups
  std::vector<float*> input_rows_, output_rows_;  // the rows of the words in inputs_ and outputs_
  std::vector<float> before_, change_;            // an input row before its update, and the update
};

}  // namespace hemiola
