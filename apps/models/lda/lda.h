// Latent Dirichlet allocation (Blei, Ng and Jordan, JMLR 2003) by collapsed Gibbs sampling
// (sampler.h). An example is a *token*, which is one occurrence of a word, and sampling assigns a
// topic to each token. The tokens' topics, each topic's number of tokens (per word and in total),
// and the priors are kept in *tables*, matrices that all workers share (layout.h).
//
// A *block* is a range of documents that one worker samples in one go. If its node fails, only some
// of the block's updates may have reached the tables, so that the counts no longer match the
// tokens' topics. But any mixture of old and new topics is a valid state. So whenever training
// starts or restarts, a *hook* (maintenance that all workers do while nobody trains) recomputes all
// counts from the topics of the tokens.
#pragma once

#include "data/text/documents.h"
#include "models/lda/blocks.h"
#include "models/lda/counts.h"
#include "models/task.h"

namespace hemiola {

struct LdaOptions {
  uint32_t topics = 100;
  float alpha = 0, beta = 0;  // the Dirichlet priors; 0: learnt from the data
  // A worker samples a block in steps (mini-batches) of about `batch` tokens. The table rows for a
  // step's words are prefetched `lookahead` steps ahead.
  uint32_t batch = 131'072;
  uint32_t lookahead = 2;
  uint32_t workers = 1;  // the number of workers for which the documents are cut into blocks
  uint64_t seed = 1;
};

// The model with its data, in the form that the generic training loop runs (models/task.h).
class LdaTask final : public Task {
 public:
  // Priors are learnt only after this many epochs, because topics that are still random would
  // suggest too large values.
  static constexpr uint32_t kBurnIn = 10;

  // `data` must outlive this object.
  LdaTask(const DocumentSet& data, const LdaOptions& options);

  std::vector<TableSpec> tables() const override { return layout_.tables(); }
  // Says what the rows of each table stand for, so that a resumed run can match them by name. Only
  // the table with a row per word has such rows, and the lists of the other tables are empty.
  std::vector<std::vector<RowKind>> row_kinds() const override;
  // The list of blocks. The argument, a number of workers, is ignored.
  BlockPlan plan(uint32_t) const override;
  // Samples new topics for the block that `work` names; `params` gives access to the tables. The
  // loss of a token is -log of its likelihood given all other tokens. The sum of these losses is
  // estimated from a subset of the tokens.
  LossSum train(const Work& work, Parameters& params) const override;
  // The loss per token of a model that finds all words equally likely.
  double baseline_loss() const override;

  // Hooks run at the start of training, between epochs (to learn the priors), and before the model
  // is saved. A hook consists of hook_rounds() phases (*rounds*). In each, every worker calls
  // run_hook(), and all finish it before the next begins. `hook` says which of the three occasions
  // and which round it is, and has the worker's number, by which the workers divide the work.
  uint32_t hook_rounds(Hook::When when) const override;
  void run_hook(const Hook& hook, Parameters& params) const override;

  // The metrics are `perplexity`, its logarithm `log_loss`, and `miscounted`. The first two are
  // computed on the held-out documents, or without any on up to 1,000 training documents. A
  // document's topic proportions are fitted to one half of its tokens and used to predict the other
  // half (shares.h). A word's counts should add up to its number of tokens, and a topic's counts to
  // its stored total; `miscounted` is the sum of the absolute differences. An evaluation is divided
  // into parts that workers compute separately. Each part adds its results to `sums`, which has
  // metric_sums() elements, and metrics() gets the totals over all parts.
  uint32_t evaluation_parts() const override { return kParts; }
  size_t metric_sums() const override { return 3; }
  void evaluate(uint32_t part, Parameters& params, std::span<double> sums) const override;
  std::vector<Metric> metrics(std::span<const double> sums) const override;

 private:
  static constexpr uint32_t kParts = 16;

  bool learns_priors() const { return options_.alpha == 0 || options_.beta == 0; }
  // An LdaCounts is a worker's access to the tables. These two functions replace missing or invalid
  // values by the initial priors and by random topics. Values are missing if the run is new or a
  // row was lost.
  void repair_priors(LdaCounts& counts) const;
  void repair_topics(const Hook& hook, LdaCounts& counts) const;
  void clear_counts(const Hook& hook, LdaCounts& counts) const;
  // Adds the topics of the block's tokens to the counts.
  void count_block(const LdaBlock& block, LdaCounts& counts) const;
  void learn_priors(LdaCounts& counts) const;
  // In training, a rare word (one with no more tokens than there are topics) has a list of its
  // tokens' topics instead of a row of counts. This converts the lists into rows for the saved
  // model.
  void count_rare_words(const Hook& hook, LdaCounts& counts) const;
  double miscounted(LdaCounts& counts) const;

  const DocumentSet& data_;
  const LdaOptions options_;
  const LdaLayout layout_;  // the shapes of the tables
  const std::vector<LdaBlock> blocks_;
};

}  // namespace hemiola
