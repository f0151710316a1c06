// Skip-gram with negative sampling (Mikolov et al., "Distributed Representations of Words and
// Phrases and their Compositionality", NIPS 2013, sections 2.2 and 2.3).
//
// The tables "input", which is the result, and "output" have a row for each word. A neighbour's
// input row is trained against the output rows of the centre word and of the negatives.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <span>
#include <vector>

#include "models/step_scaling.h"
#include "models/task.h"
#include "models/word2vec/evaluate.h"
#include "models/word2vec/held_out.h"
#include "models/word2vec/kernels.h"
#include "models/word2vec/windows.h"

namespace hemiola {

struct Word2VecOptions {
  // With `own` each pair of words has its own negatives, as in the paper. With `window` all pairs
  // of a centre word share them, so a step reads only about a fifth as many rows.
  enum class Sharing : uint8_t { own, window };

  static constexpr uint32_t kMaxDim = 4096;
  static constexpr uint32_t kMaxBatch = 1U << 24;
  static constexpr uint32_t kMaxLookahead = 1U << 16;

  uint32_t dim = 100;
  uint32_t window = 5;     // words on each side; each centre word draws a size from 1 .. window
  uint32_t negatives = 5;  // for each pair of words, or each centre word (see Sharing)
  Sharing sharing = Sharing::own;
  float power = 0.75f;  // words are drawn as negatives in proportion to count ^ power
  // The threshold for subsampling, as a share of the text. If that is fewer than 100 occurrences,
  // it is raised to 100. Occurrences of words that are over 2.6 times as frequent as the threshold
  // are skipped at random. With 0, nothing is skipped.
  float subsample = 1e-4f;
  // The values of input rows begin within +- init_scale / dim. The original word2vec program uses
  // 0.5, and gensim uses 1.
  float init_scale = 4;
  float rate = 0.025f;              // the learning rate at the start
  float rate_end = 1e-4f;           // `rate` falls linearly to this share of itself over all epochs
  uint32_t epochs = 5;              // the planned number, over which the rate falls
  uint32_t batch = 2048;            // words of the text in a step
  uint32_t lookahead = 8;           // rows and negatives are prefetched this many steps ahead
  uint32_t block = 0;               // words in a block; 0: depends on `workers` and the text
  uint32_t workers = 1;             // on all nodes; used to choose a block's size if `block` is 0
  uint32_t analogy_words = 30'000;  // analogies use only this many most frequent words
  Parallelism parallelism;
  uint64_t seed = 1;
};

// The data must outlive the Word2VecTask. Words are numbered by frequency; 0 is the most frequent.
struct Word2VecData {
  std::span<const uint32_t> tokens;            // the text
  std::span<const uint64_t> sentence_ends;     // positions in `tokens`, ascending. Windows do not
                                               // cross them. Empty: there is one sentence
  std::span<const uint64_t> counts;            // by word: how often it is in the text; descending
  WordQuestions questions;                     // analogies and word similarities for the evaluation
  std::span<const uint32_t> held_tokens = {};  // sentences that are held out for evaluation
  std::span<const uint64_t> held_ends = {};    // like sentence_ends, for held_tokens
};

class Word2VecTask : public Task {
 public:
  static constexpr TableId kInput{0};
  static constexpr TableId kOutput{1};

  // Throws Error for an impossible setting or a word out of range.
  Word2VecTask(const Word2VecData& data, const Word2VecOptions& options);

  std::vector<TableSpec> tables() const override;
  std::vector<std::vector<RowKind>> row_kinds() const override;
  std::vector<SamplerSpec> samplers() const override;
  MergePlan merge_plan() const override;
  bool looks_ahead() const override { return true; }
  // Plans for Word2VecOptions::workers, and ignores the argument.
  BlockPlan plan(uint32_t workers) const override;

  // Each word counts as an example, even if subsampling skips it. The loss is the sum over all
  // pairs of words. Throws Error if it is not finite.
  LossSum train(const Work& work, Parameters& params) const override;

  // The metrics are the accuracies "analogy", "semantic" and "syntactic", a rank correlation for
  // each similarity set, and "held_out_loss" per word. Those without data are left out.
  uint32_t evaluation_parts() const override {
    return evaluation_.parts() + (held_out_ ? held_out_->parts() : 0);
  }
  size_t metric_sums() const override { return evaluation_.sums() + HeldOutText::kSums; }
  void evaluate(uint32_t part, Parameters& params, std::span<double> sums) const override;
  std::vector<Metric> metrics(std::span<const double> sums) const override;

  // The learning rate of the step that begins at position `place` of the text.
  float rate_at(uint32_t epoch, uint64_t place) const;

 private:
  Word2VecOptions options_;
  Word2VecWindows windows_;
  WordEvaluation evaluation_;
  // By word: how often it is expected to occur in an epoch, after subsampling.
  std::vector<float> uses_;
  std::shared_ptr<const std::vector<float>> weights_;  // by word, for drawing negatives
  std::optional<const HeldOutText> held_out_;
  const Word2VecKernels& kernels_;
};

}  // namespace hemiola
