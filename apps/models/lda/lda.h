// Latent Dirichlet allocation (Blei, Ng and Jordan, JMLR 2003) by collapsed Gibbs sampling. An
// example is a token.
//
// After a failure only some of a block's updates may be in the tables, so the counts may not match
// the tokens' topics. But any mixture of old and new topics is a valid state, so a hook recomputes
// all counts from the topics whenever training starts or restarts.
#pragma once

#include "data/text/documents.h"
#include "models/lda/blocks.h"
#include "models/lda/counts.h"
#include "models/task.h"

namespace hemiola {

struct LdaOptions {
  uint32_t topics = 100;
  float alpha = 0, beta = 0;  // the Dirichlet priors; 0: learnt from the data
  // A step has about `batch` tokens, and its rows are prefetched `lookahead` steps ahead.
  uint32_t batch = 131'072;
  uint32_t lookahead = 2;
  uint32_t workers = 1;  // the number of workers for which the documents are cut into blocks
  uint64_t seed = 1;
};

class LdaTask final : public Task {
 public:
  // Priors are learnt only after this many epochs, because topics that are still random would
  // suggest too large values.
  static constexpr uint32_t kBurnIn = 10;

  // `data` must outlive this object.
  LdaTask(const DocumentSet& data, const LdaOptions& options);

  std::vector<TableSpec> tables() const override { return layout_.tables(); }
  std::vector<std::vector<RowKind>> row_kinds() const override;
  BlockPlan plan(uint32_t) const override;
  // A token's loss is -log of its likelihood given all others. The sum is estimated from a subset.
  LossSum train(const Work& work, Parameters& params) const override;
  // The loss per token of a model that finds all words equally likely.
  double baseline_loss() const override;

  // Hooks run at the start, between epochs (to learn the priors), and before saving.
  uint32_t hook_rounds(Hook::When when) const override;
  void run_hook(const Hook& hook, Parameters& params) const override;

  // `perplexity` and `log_loss` come from document completion (shares.h) on the held-out documents,
  // or without any on up to 1,000 training documents. `miscounted` sums how far each word's counts
  // are from its number of tokens, and each topic's counts from its stored total.
  uint32_t evaluation_parts() const override { return kParts; }
  size_t metric_sums() const override { return 3; }
  void evaluate(uint32_t part, Parameters& params, std::span<double> sums) const override;
  std::vector<Metric> metrics(std::span<const double> sums) const override;

 private:
  static constexpr uint32_t kParts = 16;

  bool learns_priors() const { return options_.alpha == 0 || options_.beta == 0; }
  // These replace missing or invalid values by the initial priors and by random topics.
  void repair_priors(LdaCounts& counts) const;
  void repair_topics(const Hook& hook, LdaCounts& counts) const;
  void clear_counts(const Hook& hook, LdaCounts& counts) const;
  void count_block(const LdaBlock& block, LdaCounts& counts) const;
  void learn_priors(LdaCounts& counts) const;
  // Converts the lists of rare words into rows of counts, for the saved model.
  void count_rare_words(const Hook& hook, LdaCounts& counts) const;
  double miscounted(LdaCounts& counts) const;

  const DocumentSet& data_;
  const LdaOptions options_;
  const LdaLayout layout_;
  const std::vector<LdaBlock> blocks_;
};

}  // namespace hemiola
