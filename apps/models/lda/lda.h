// Latent Dirichlet allocation (Blei, Ng and Jordan, JMLR 2003) by collapsed Gibbs sampling on
// tables (matrices of counts) that all workers share. An example is a *token*, which is one
// occurrence of a word. layout.h describes the tables, and sampler.h the sampling.
//
// A failure may leave any part of the updates of a block (a range of documents that one worker
// samples) in the tables, so that the counts no longer match the tokens' topics. But any mixture of
// old and new topics is a valid state. So whenever training starts or restarts, a hook (work that
// runs while nobody trains) recomputes all counts from the topics of the tokens.
#pragma once

#include "data/text/documents.h"
#include "models/lda/blocks.h"
#include "models/lda/counts.h"
#include "models/task.h"

namespace hemiola {

struct LdaOptions {
  uint32_t topics = 100;
  float alpha = 0, beta = 0;  // the Dirichlet priors; 0: learnt from the data
  // `batch` is the number of tokens in a step. Rows are prefetched `lookahead` steps ahead.
  uint32_t batch = 131'072;
  uint32_t lookahead = 2;
  uint32_t workers = 1;
  uint64_t seed = 1;
};

class LdaTask final : public Task {
 public:
  // Priors are learnt only after this many epochs, because topics that are still random would
  // suggest too large values.
  static constexpr uint32_t kBurnIn = 10;

  // `data` must outlive it.
  LdaTask(const DocumentSet& data, const LdaOptions& options);

  std::vector<TableSpec> tables() const override { return layout_.tables(); }
  std::vector<std::vector<RowKind>> row_kinds() const override;
  BlockPlan plan(uint32_t) const override;
  // The loss is -log of a token's likelihood given all others, estimated from some of them.
  LossSum train(const Work& work, Parameters& params) const override;
  double baseline_loss() const override;

  // Hooks run at the start of training, between epochs (to learn the priors), and before the model
  // is saved. All workers finish one round of a hook before the next begins.
  uint32_t hook_rounds(Hook::When when) const override;
  void run_hook(const Hook& hook, Parameters& params) const override;

  // The metrics are perplexity and log_loss (shares.h), and `miscounted`: the number of tokens by
  // which the words' topic counts disagree with the corpus and with the total count of each topic.
  // Workers evaluate the parts separately, and metrics() gets the total of their `sums`.
  uint32_t evaluation_parts() const override { return kParts; }
  size_t metric_sums() const override { return 3; }
  void evaluate(uint32_t part, Parameters& params, std::span<double> sums) const override;
  std::vector<Metric> metrics(std::span<const double> sums) const override;

 private:
  static constexpr uint32_t kParts = 16;

  bool learns_priors() const { return options_.alpha == 0 || options_.beta == 0; }
  // These two replace missing or invalid values by default priors and by random topics.
  void repair_priors(LdaCounts& counts) const;
  void repair_topics(const Hook& hook, LdaCounts& counts) const;
  void clear_counts(const Hook& hook, LdaCounts& counts) const;
  void count_block(const LdaBlock& block, LdaCounts& counts) const;
  void learn_priors(LdaCounts& counts) const;
  // In training, a rare word has a list of its tokens' topics instead of a row of counts. This
  // converts the lists into rows for the saved model.
  void count_rare_words(const Hook& hook, LdaCounts& counts) const;
  double miscounted(LdaCounts& counts) const;

  const DocumentSet& data_;
  const LdaOptions options_;
  const LdaLayout layout_;
  const std::vector<LdaBlock> blocks_;
};

}  // namespace hemiola
