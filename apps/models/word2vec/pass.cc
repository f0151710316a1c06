#include "models/word2vec/pass.h"

#include <memory>

#include "models/word2vec/step_rows.h"

namespace hemiola {
namespace {

constexpr TableId kInput{0};
constexpr TableId kOutput{1};
constexpr uint32_t kWordSampler = 0;

struct Word2VecScratch {
  explicit Word2VecScratch(const Word2VecShape& shape)
      : input(kInput, shape.words, shape.dim), output(kOutput, shape.words, shape.dim) {}

  Word2VecStepRows input, output;
};

}  // namespace

Word2VecPass::Word2VecPass(const Word2VecShape& shape, const Word2VecKernels& kernels,
                           const Block& block, const Block& next, Parameters& params)
    : shape_(shape),
      kernels_(kernels),
      block_(block),
      next_(next),
      params_(params),
      input_(params.direct(kInput)),
      output_(params.direct(kOutput)) {
  if (!input_ || !output_) input_ = output_ = std::nullopt;  // kernels need both or none
  for (size_t ahead = 0; ahead < shape_.lookahead; ++ahead) request_step(ahead);
}

uint32_t Word2VecPass::draws(const Word2VecSpan& span) const {
  return (shape_.shared ? span.centres : span.pairs) * shape_.negatives;
}

void Word2VecPass::prefetch(const Block& block, const Word2VecSpan& span, size_t ahead) {
  if (ahead == 0 || span.pairs == 0 || input_) return;
  const auto first = static_cast<uint32_t>(ahead);
  const auto list_keys = [&](uint32_t from, uint32_t to) {
    keys_.clear();
    for (uint32_t i = from; i < to; ++i) {
      if (block.words[i] != Word2VecWindows::kBreak) keys_.push_back(Key{block.words[i]});
    }
  };
  list_keys(span.from, span.to);
  params_.prefetch(kInput, keys_, first, first + 1);
  list_keys(span.first, span.last);
  params_.prefetch(kOutput, keys_, first, first + 1);
}

void Word2VecPass::request_step(size_t ahead) {
  const size_t step = next_step_ + ahead;
  if (step >= block_.steps()) {
    // The next block requests its own samples, because planned_ is not kept between blocks.
    const size_t later = step - block_.steps();
    if (later < next_.steps()) prefetch(next_, span_of_step(next_, later), ahead);
    return;
  }
  Planned planned{span_of_step(block_, step), {}};
  prefetch(block_, planned.span, ahead);
  const auto first = static_cast<uint32_t>(ahead);
  if (const uint32_t n = draws(planned.span); n > 0) {
    planned.samples = params_.prepare_sample(kWordSampler, n, first, first + 1);
  }
  planned_.push_back(planned);
}

void Word2VecPass::lay_out(const Planned& step) {
  keys_.resize(draws(step.span));
  params_.sample(step.samples, keys_);
  inputs_.clear();
  counts_.clear();
  outputs_.clear();
  const Key* drawn = keys_.data();
  const auto add_group = [&](uint32_t centre) {
    outputs_.push_back(centre);
    for (uint32_t k = 0; k < shape_.negatives; ++k) outputs_.push_back((drawn++)->value);
  };
  each_window(block_, step.span.first, step.span.last, [&](uint32_t i, uint32_t from, uint32_t to) {
    const uint32_t centre = block_.words[i];
    if (shape_.shared) {
      counts_.push_back(to - from - 1);
      add_group(centre);
    }
    for (uint32_t neighbour = from; neighbour < to; ++neighbour) {
      if (neighbour == i) continue;
      inputs_.push_back(block_.words[neighbour]);
      if (!shape_.shared) add_group(centre);
    }
  });
  groups_ = shape_.shared ? counts_.size() : inputs_.size();
}

double Word2VecPass::train(float rate) {
  request_step(shape_.lookahead);
  const Planned step = planned_.front();
  planned_.pop_front();
  ++next_step_;
  if (step.span.pairs == 0) return 0;
  lay_out(step);
  if (input_ && !params_.latches(kInput).needed() && !params_.latches(kOutput).needed()) {
    return train_laid_out({nullptr, input_->base, input_->stride},
                          {nullptr, output_->base, output_->stride}, rate);
  }
  if (!params_.scratch) params_.scratch = std::make_shared<Word2VecScratch>(shape_);
  auto& rows = *static_cast<Word2VecScratch*>(params_.scratch.get());
  const RowPlaces input = rows.input.fetch(params_, inputs_);
  const RowPlaces output = rows.output.fetch(params_, outputs_);
  const double loss = train_laid_out(input, output, rate);
  rows.input.write_back(params_);
  rows.output.write_back(params_);
  return loss;
}

double Word2VecPass::train_laid_out(const RowPlaces& input, const RowPlaces& output,
                                    float rate) const {
  const Word2VecGroups groups{inputs_.data(), outputs_.data(),
                              shape_.shared ? counts_.data() : nullptr, groups_,
                              size_t{1} + shape_.negatives};
  return kernels_.train(groups, input, output, {shape_.dim, rate});
}

}  // namespace hemiola
