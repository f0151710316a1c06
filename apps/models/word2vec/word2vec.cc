#include "models/word2vec/word2vec.h"

#include <fmt/format.h>

#include <algorithm>
#include <cmath>
#include <string>

#include "hemiola/unstable/core/check.h"
#include "hemiola/unstable/kernels/vec.h"
#include "models/divergence.h"
#include "models/word2vec/pass.h"

namespace hemiola {
namespace {

constexpr uint32_t kLargestBlock = 65'536;

void check_range(const char* setting, uint32_t value, uint32_t least, uint32_t most) {
  if (value >= least && value <= most) return;
  throw Error(
      fmt::format("word2vec: {} must be between {} and {}, not {}", setting, least, most, value));
}

void check_options(const Word2VecOptions& o) {
  check_range("model.dim", o.dim, 1, Word2VecOptions::kMaxDim);
  check_range("model.window", o.window, 1, UINT8_MAX);
  check_range("model.negatives", o.negatives, 1, kWord2VecMaxWidth - 1);
  check_range("train.epochs", o.epochs, 1, UINT32_MAX);
  check_range("train.batch_size", o.batch, 1, Word2VecOptions::kMaxBatch);
  check_range("train.lookahead", o.lookahead, 0, Word2VecOptions::kMaxLookahead);
  if (!(o.rate > 0) || !(o.rate_end >= 0 && o.rate_end <= 1)) {
    throw Error(
        "word2vec: train.learning_rate must be above 0, and train.final_rate_share between 0 and "
        "1");
  }
  if (!(o.init_scale > 0)) throw Error("word2vec: Word2VecOptions::init_scale must be above 0");
  if (!(o.subsample >= 0) || !std::isfinite(o.power)) {
    throw Error("word2vec: model.subsample must not be negative, and model.power must be finite");
  }
}

void check_text(const Word2VecData& data) {
  if (data.tokens.empty()) throw Error("word2vec: there are no words to train on");
  for (const uint32_t token : data.tokens) {
    if (token >= data.counts.size()) {
      throw Error(fmt::format("word2vec: word {} is out of range: there are {} words", token,
                              data.counts.size()));
    }
  }
  const auto& ends = data.sentence_ends;
  HEMIOLA_CHECK(std::is_sorted(ends.begin(), ends.end()));
  HEMIOLA_CHECK(ends.empty() || ends.back() <= data.tokens.size());
}

const Word2VecData& checked(const Word2VecData& data, const Word2VecOptions& options) {
  check_options(options);
  check_text(data);
  return data;
}

Word2VecOptions with_defaults(Word2VecOptions o, size_t tokens, std::string& scaling_text) {
  StepScaling scaling = step_scaling_for_rows(o.parallelism, o.batch, false, tokens);
  // A merge adds the nodes' updates but clips large ones, so the rate grows only slowly: by a
  // factor of 1.26 on 4 nodes and 1.59 on 16.
  if (o.parallelism.merges) scaling.rate = std::pow(scaling.rate, 1.0F / 6);
  scaling_text = apply_step_scaling(o, scaling);
  if (o.block == 0) {
    const size_t share = tokens / 16 / std::max(o.workers, 1U);
    o.block = std::max(o.batch, static_cast<uint32_t>(std::min<size_t>(share, kLargestBlock)));
  }
  return o;
}

// In a small text every word has a large share, although none is too common, so the threshold is
// raised.
double subsample_for(const Word2VecOptions& o, size_t tokens) {
  constexpr double kMinOccurrences = 100;
  return o.subsample > 0
             ? std::max<double>(o.subsample, kMinOccurrences / static_cast<double>(tokens))
             : 0;
}

}  // namespace

Word2VecTask::Word2VecTask(const Word2VecData& data, const Word2VecOptions& options)
    : options_(with_defaults(options, checked(data, options).tokens.size(), step_scaling_note_)),
      windows_(data.tokens, data.sentence_ends, data.counts,
               subsample_for(options, data.tokens.size()), options.window, options.seed),
      evaluation_(data.questions, kInput, options.dim, static_cast<uint32_t>(data.counts.size()),
                  options.analogy_words, kernels_for<Word2VecKernels>()),
      kernels_(kernels_for<Word2VecKernels>()) {
  std::vector<float> weights;
  for (const uint64_t count : data.counts) {
    weights.push_back(std::pow(static_cast<float>(count), options_.power));
  }
  for (uint32_t w = 0; w < data.counts.size(); ++w) {
    uses_.push_back(
        static_cast<float>(static_cast<double>(data.counts[w]) * windows_.keep_probability(w)));
  }
  weights_ = std::make_shared<const std::vector<float>>(std::move(weights));
  if (data.held_tokens.empty()) return;
  // Scale the threshold so that a word is dropped as often as in training.
  const double size_ratio =
      static_cast<double>(data.tokens.size()) / static_cast<double>(data.held_tokens.size());
  held_out_.emplace(Word2VecWindows(data.held_tokens, data.held_ends, data.counts,
                                    subsample_for(options, data.tokens.size()) * size_ratio,
                                    options.window, options.seed),
                    samplers()[0], options.negatives, options.dim, options.seed, kernels_);
}

std::vector<TableSpec> Word2VecTask::tables() const {
  TableSpec input, output;
  input.name = "input";
  output.name = "output";
  input.rows = output.rows = static_cast<uint32_t>(weights_->size());
  input.row_length = output.row_length = options_.dim;
  input.init.kind = Initialiser::Kind::uniform;
  input.init.a = -options_.init_scale / static_cast<float>(options_.dim);
  input.init.b = options_.init_scale / static_cast<float>(options_.dim);
  input.init.seed = options_.seed;
  return {input, output};
}

std::vector<std::vector<RowKind>> Word2VecTask::row_kinds() const {
  const std::vector<RowKind> words = {{"word", static_cast<uint32_t>(weights_->size())}};
  return {words, words};
}

std::vector<SamplerSpec> Word2VecTask::samplers() const {
  SamplerSpec negatives;
  negatives.name = "negatives";
  negatives.table = kOutput;
  negatives.count = static_cast<uint32_t>(weights_->size());
  negatives.weights = weights_;
  // A centre word has window + 1 neighbours on average.
  const bool are_shared = options_.sharing == Word2VecOptions::Sharing::window;
  negatives.draws_per_example = options_.negatives * (are_shared ? 1 : options_.window + 1);
  return {negatives};
}

MergePlan Word2VecTask::merge_plan() const {
  constexpr float kUsesOfRowMergedOnce = 2;
  constexpr uint64_t kMinRounds = 32;  // with fewer, the most common words oscillate
  const std::vector<float> times = merges_per_epoch(uses_, kUsesOfRowMergedOnce);
  return {.rule = MergePlan::Rule::short_sum,
          .examples = std::min(uint64_t{8} * options_.batch,
                               windows_.size() / options_.parallelism.workers / kMinRounds),
          .times = {times, times}};
}

BlockPlan Word2VecTask::plan(uint32_t) const {
  BlockPlan plan;
  plan.in_order = true;  // the rate falls from block to block
  for (uint64_t begin = 0; begin < windows_.size(); begin += options_.block) {
    const uint64_t words = std::min<uint64_t>(options_.block, windows_.size() - begin);
    plan.blocks.push_back({static_cast<uint32_t>(words)});
  }
  return plan;
}

float Word2VecTask::rate_at(uint32_t epoch, uint64_t place) const {
  const double size = static_cast<double>(windows_.size());
  const double done = (epoch + static_cast<double>(place) / size) / options_.epochs;
  const double end = options_.rate_end;
  return static_cast<float>(options_.rate * std::max(end, 1 - (1 - end) * done));
}

LossSum Word2VecTask::train(const Work& work, Parameters& params) const {
  const uint64_t begin = uint64_t{work.block} * options_.block;
  HEMIOLA_CHECK(begin < windows_.size());
  const uint64_t end = std::min(windows_.size(), begin + options_.block);
  Word2VecWindows::Block block, next;
  windows_.fill(block, work.epoch, begin, end, options_.batch);
  const uint64_t next_begin = work.next ? uint64_t{*work.next} * options_.block : 0;
  const uint64_t lookahead_words = work.next ? uint64_t{options_.lookahead} * options_.batch : 0;
  windows_.fill(
      next, work.epoch, next_begin,
      std::min({windows_.size(), next_begin + options_.block, next_begin + lookahead_words}),
      options_.batch);

  const Word2VecShape shape{
      static_cast<uint32_t>(weights_->size()), options_.dim, options_.negatives,
      options_.sharing == Word2VecOptions::Sharing::window, options_.lookahead};
  Word2VecPass pass(shape, kernels_, block, next, params);
  double loss = 0;
  for (uint64_t place = begin; place < end; place += options_.batch) {
    loss += pass.train(rate_at(work.epoch, place));
    params.step(std::min<uint64_t>(options_.batch, end - place));
  }
  require_finite_loss(loss, "word2vec", work.epoch, options_.rate, options_.parallelism);
  return {loss, static_cast<double>(end - begin)};
}

void Word2VecTask::evaluate(uint32_t part, Parameters& params, std::span<double> sums) const {
  const size_t question_sums = evaluation_.sums();
  if (part < evaluation_.parts())
    return evaluation_.evaluate(part, params, sums.first(question_sums));
  held_out_->evaluate(part - evaluation_.parts(), params, sums.subspan(question_sums));
}

std::vector<Metric> Word2VecTask::metrics(std::span<const double> sums) const {
  const auto held_out = sums.last(HeldOutText::kSums);
  auto metrics = evaluation_.metrics(sums.first(evaluation_.sums()));
  if (held_out[1] > 0) metrics.push_back({"held_out_loss", held_out[0] / held_out[1]});
  return metrics;
}

}  // namespace hemiola
