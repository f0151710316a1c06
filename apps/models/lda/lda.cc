#include "models/lda/lda.h"

#include <algorithm>
#include <bit>
#include <cmath>

#include "hemiola/unstable/kernels/vec.h"
#include "models/lda/shares.h"

namespace hemiola {
namespace {

// Draws a new topic for each token of a block.
class LdaSweep {
 public:
  LdaSweep(const LdaBlock& block, const LdaLayout& layout, LdaCounts& counts, uint64_t seed,
           bool learns_priors)
      : block_(block),
        layout_(layout),
        counts_(counts),
        priors_(counts.priors()),
        old_topics_(counts.topics(block.begin.front(), block.begin.back())),
        topics_(old_topics_),
        sampler_(block.begin, topics_, priors_, layout.words(), seed, kernels_for<LdaKernels>()),
        loss_interval_(std::bit_floor(std::clamp<uint64_t>(layout.tokens() >> 14, 1, 1024))),
        change_(layout.topics()) {
    if (learns_priors) prior_statistics_.emplace(priors_);
  }

  void step(size_t step) {
    const auto rows = counts_.rows_of(block_.words_of(step), Access::write);
    const std::vector<double> totals = counts_.totals();
    sampler_.set_totals(totals);
    for (size_t i = 0; i < rows.size(); ++i) {
      const size_t at = block_.steps[step] + i;
      if (i + 1 < rows.size()) {
        __builtin_prefetch(&layout_.word(block_.words[at + 1]));
        const auto next = block_.tokens_of(at + 1);
        for (size_t t = 0; t < std::min(next.size(), LdaSampler::kAhead); ++t)
          sampler_.prefetch(next[t]);
      }
      layout_.is_rare(block_.words[at]) ? sample_rare_word(at, rows[i])
                                        : sample_common_word(at, rows[i]);
    }
    for (size_t k = 0; k < totals.size(); ++k)
      change_[k] = static_cast<float>(sampler_.totals()[k] - totals[k]);
    counts_.add_totals(block_.begin.front(), change_);
  }

  void finish() {
    const auto begin = block_.begin;
    counts_.change_topics(begin[0], old_topics_, topics_);
    if (!prior_statistics_) return;
    for (size_t d = 0; d + 1 < begin.size(); ++d) {
      prior_statistics_->add_document({&topics_[begin[d] - begin[0]], begin[d + 1] - begin[d]});
    }
    counts_.add_prior_statistics(prior_statistics_->sums());
  }

  double loss() const { return loss_ * static_cast<double>(loss_interval_); }

 private:
  void sample_common_word(size_t at, float* row) {
    const auto before = counts_.counts(block_.words[at], row);
    sampler_.set_word(before);
    sample(block_.tokens_of(at));
    std::ranges::copy(sampler_.word(), change_.begin());
    vec().subtract(change_.data(), before.data(), before.size());
    counts_.add(LdaLayout::kWords, row, change_);
  }

  void sample_rare_word(size_t at, float* row) {
    const auto before = counts_.list(block_.words[at], row);
    sampler_.set_word(before);
    sample(block_.tokens_of(at));
    drawn_.clear();
    for (const LdaToken token : block_.tokens_of(at)) drawn_.push_back(topics_[token.place]);
    const uint32_t first = block_.earlier[at];
    counts_.change_list(block_.words[at], row, first, before.subspan(first, drawn_.size()), drawn_);
  }

  void sample(std::span<const LdaToken> tokens) {
    const uint64_t first = block_.begin.front();
    for (const LdaToken token : tokens) {
      if (((first + token.place) & (loss_interval_ - 1)) == 0)
        loss_ -= std::log(sampler_.likelihood(token));
    }
    sampler_.sample(tokens);
    if (!prior_statistics_) return;
    for (const LdaToken token : tokens)
      prior_statistics_->add_token(sampler_.word()[topics_[token.place]]);
  }

  const LdaBlock& block_;
  const LdaLayout& layout_;
  LdaCounts& counts_;
  const LdaPriors priors_;
  const std::vector<uint16_t> old_topics_;
  std::vector<uint16_t> topics_, drawn_;
  LdaSampler sampler_;
  std::optional<LdaPriorStatistics> prior_statistics_;
  const uint64_t loss_interval_;  // the loss is computed for one token in this many
  double loss_ = 0;
  std::vector<float> change_;
};

// Returns this worker's share of the keys 0 .. rows - 1 in a hook.
std::vector<Key> keys_of_worker(const Hook& hook, uint64_t rows) {
  std::vector<Key> keys;
  for (uint32_t k = hook.worker; k < rows; k += hook.workers) keys.push_back(Key{k});
  return keys;
}

}  // namespace

LdaTask::LdaTask(const DocumentSet& data, const LdaOptions& options)
    : data_(data),
      options_(options),
      layout_(data.train, data.vocabulary.words, options.topics),
      blocks_(make_lda_blocks(data.train, layout_, options.workers, options.batch)) {}

std::vector<std::vector<RowKind>> LdaTask::row_kinds() const {
  return {{{"word", layout_.words()}}, {}, {}, {}, {}};
}

BlockPlan LdaTask::plan(uint32_t) const {
  BlockPlan plan;
  for (const LdaBlock& block : blocks_) plan.blocks.push_back({block.first.back()});
  return plan;
}

double LdaTask::baseline_loss() const { return std::log(layout_.words()); }

LossSum LdaTask::train(const Work& work, Parameters& params) const {
  const LdaBlock& block = blocks_[work.block];
  const auto steps = static_cast<uint32_t>(block.steps.size() - 1);
  const uint32_t ahead = options_.lookahead;
  LdaCounts counts(layout_, params);
  for (uint32_t s = 0; s < std::min(ahead, steps); ++s) counts.prefetch(block.words_of(s), s);
  LdaSweep sweep(block, layout_, counts, mix(options_.seed, work.epoch, work.block),
                 learns_priors() && work.epoch >= kBurnIn);
  for (uint32_t s = 0; s < steps; ++s) {
    if (s + ahead < steps) counts.prefetch(block.words_of(s + ahead), ahead);
    sweep.step(s);
    if (s + 1 == steps) sweep.finish();
    params.step(block.first[block.steps[s + 1]] - block.first[block.steps[s]]);
  }
  return {sweep.loss(), static_cast<double>(block.tokens.size())};
}

uint32_t LdaTask::hook_rounds(Hook::When when) const {
  if (when == Hook::When::epoch) return learns_priors() ? 1 : 0;
  return when == Hook::When::start ? 2 : 1;
}

void LdaTask::run_hook(const Hook& hook, Parameters& params) const {
  LdaCounts counts(layout_, params);
  if (hook.when == Hook::When::save) {
    count_rare_words(hook, counts);
  } else if (hook.when == Hook::When::epoch) {
    if (hook.worker == 0) learn_priors(counts);
  } else if (hook.round == 0) {
    if (hook.worker == 0) repair_priors(counts);
    repair_topics(hook, counts);
    clear_counts(hook, counts);
  } else {
    for (const Key block : keys_of_worker(hook, blocks_.size()))
      count_block(blocks_[block.value], counts);
  }
}

// Initialises the priors if their row is new or was lost. A prior that the user has set also
// replaces that of a saved model from which the run starts.
void LdaTask::repair_priors(LdaCounts& counts) const {
  const LdaPriors stored = counts.priors();
  LdaPriors priors = stored;
  if (stored.beta <= 0 || std::ranges::min(stored.alpha) <= 0) {
    const float alpha = std::min(0.1F, 10 / static_cast<float>(layout_.topics()));
    priors = {std::vector(layout_.topics(), alpha), 0.01F};
  }
  if (options_.alpha > 0) priors.alpha.assign(layout_.topics(), options_.alpha);
  if (options_.beta > 0) priors.beta = options_.beta;
  if (priors.alpha != stored.alpha || priors.beta != stored.beta) counts.set_priors(priors);
}

// Assigns a topic to each token that has none, because the run is new or its row was lost.
void LdaTask::repair_topics(const Hook& hook, LdaCounts& counts) const {
  const auto keys = keys_of_worker(hook, tables()[LdaLayout::kTokens.value].rows);
  const auto rows = counts.rows(LdaLayout::kTokens, keys, Access::write);
  std::vector<float> row(LdaLayout::kTokenRow);
  std::vector<uint16_t> topics(row.size() * layout_.digits().digits_per_float());
  for (size_t r = 0; r < rows.size(); ++r) {
    counts.copy(LdaLayout::kTokens, rows[r], row);
    layout_.digits().read(row.data(), topics);
    Random random(mix(options_.seed, keys[r].value));
    for (uint16_t& topic : topics) {
      if (topic >= layout_.topics()) topic = static_cast<uint16_t>(random.below(layout_.topics()));
    }
    std::fill(row.begin(), row.end(), 0.0F);
    layout_.digits().add(row.data(), 0, topics, 1);
    counts.set(LdaLayout::kTokens, rows[r], row);
  }
}

void LdaTask::clear_counts(const Hook& hook, LdaCounts& counts) const {
  for (const TableId table : {LdaLayout::kWords, LdaLayout::kTotals, LdaLayout::kRare}) {
    const TableSpec spec = tables()[table.value];
    std::vector<Key> keys = keys_of_worker(hook, spec.rows);
    if (table == LdaLayout::kWords)
      std::erase_if(keys, [&](Key w) { return layout_.is_rare(w.value); });
    const std::vector<float> zeros(spec.row_length);
    for (float* row : counts.rows(table, keys, Access::write)) counts.set(table, row, zeros);
  }
}

void LdaTask::count_block(const LdaBlock& block, LdaCounts& counts) const {
  const auto count_by_topic = [&](std::span<const uint16_t> topics) {
    std::vector<float> in_topic(layout_.topics());
    for (const uint16_t k : topics) ++in_topic[k];
    return in_topic;
  };
  const auto topics = counts.topics(block.begin.front(), block.begin.back());
  counts.add_totals(block.begin.front(), count_by_topic(topics));
  const auto rows = counts.rows_of(block.words, Access::write);
  std::vector<uint16_t> word_topics;
  for (size_t i = 0; i < rows.size(); ++i) {
    word_topics.clear();
    for (const LdaToken token : block.tokens_of(i)) word_topics.push_back(topics[token.place]);
    if (layout_.is_rare(block.words[i])) {
      counts.change_list(block.words[i], rows[i], block.earlier[i], {}, word_topics);
    } else {
      counts.add(LdaLayout::kWords, rows[i], count_by_topic(word_topics));
    }
  }
}

void LdaTask::learn_priors(LdaCounts& counts) const {
  const LdaPriors old = counts.priors();
  const LdaPriors updated =
      updated_priors(old, counts.prior_statistics(), counts.totals(), layout_.words());
  counts.set_priors(
      {(options_.alpha > 0 ? old : updated).alpha, (options_.beta > 0 ? old : updated).beta});
}

void LdaTask::count_rare_words(const Hook& hook, LdaCounts& counts) const {
  std::vector<Key> keys = keys_of_worker(hook, layout_.words());
  std::erase_if(keys, [&](Key w) { return !layout_.is_rare(w.value); });
  std::vector<uint32_t> words;
  for (const Key w : keys) words.push_back(w.value);
  const auto lists = counts.rows_of(words, Access::read);
  const auto rows = counts.rows(LdaLayout::kWords, keys, Access::write);
  for (size_t i = 0; i < words.size(); ++i)
    counts.set(LdaLayout::kWords, rows[i], counts.counts(words[i], lists[i]));
}

double LdaTask::miscounted(LdaCounts& counts) const {
  const auto words = layout_.order();
  const auto rows = counts.rows_of(words, Access::read);
  std::vector<double> unexplained = counts.totals();
  double discrepancy = 0;
  for (size_t i = 0; i < words.size(); ++i) {
    if (layout_.is_rare(words[i])) {
      for (const uint16_t k : counts.list(words[i], rows[i])) --unexplained[k];
      continue;
    }
    const auto word = counts.counts(words[i], rows[i]);
    double tokens = 0;
    for (size_t k = 0; k < word.size(); ++k) tokens += std::abs(word[k]), unexplained[k] -= word[k];
    discrepancy += std::abs(tokens - layout_.word(words[i]).tokens);
  }
  for (const double tokens : unexplained) discrepancy += std::abs(tokens);
  return discrepancy;
}

void LdaTask::evaluate(uint32_t part, Parameters& params, std::span<double> sums) const {
  LdaCounts counts(layout_, params);
  // All counts are checked within a single part, because a failure between two parts may change the
  // topics.
  if (part == 0) sums[2] += miscounted(counts);
  // Without held-out documents, a thousand training documents are enough.
  const bool has_test = data_.test.size() > 0;
  const Documents& documents = has_test ? data_.test : data_.train;
  const size_t stride = has_test ? 1 : documents.size() / 1000 + 1;
  // position[w] is 1 + the index of word w in `words`, or 0 if it is not listed.
  std::vector<uint32_t> words, position(layout_.words());
  for (size_t d = part * stride; d < documents.size(); d += kParts * stride) {
    for (const uint32_t w : documents[d]) {
      if (position[w] == 0) words.push_back(w), position[w] = static_cast<uint32_t>(words.size());
    }
  }
  const auto rows = counts.rows_of(words, Access::read);
  const TopicShares shares(counts.priors(), counts.totals(), layout_.words(),
                           [&](uint32_t w) { return counts.counts(w, rows[position[w] - 1]); });
  for (size_t d = part * stride; d < documents.size(); d += kParts * stride) {
    const LossSum loss = shares.completion_loss(documents[d]);
    sums[0] += loss.sum, sums[1] += loss.examples;
  }
}

std::vector<Metric> LdaTask::metrics(std::span<const double> sums) const {
  std::vector<Metric> metrics = TopicShares::quality({sums[0], sums[1]});
  metrics.push_back({"miscounted", sums[2]});
  return metrics;
}

}  // namespace hemiola
