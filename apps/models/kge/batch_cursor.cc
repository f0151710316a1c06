#include "models/kge/batch_cursor.h"

#include <utility>

namespace hemiola {
namespace {

constexpr uint32_t kEntitySampler = 0;

}  // namespace

KgeBatchCursor::KgeBatchCursor(const KgeBlockLayout& layout, const TripleSpans& train,
                               const KgeShape& shape, const KgeOptions& options, const Work& work,
                               Parameters& params)
    : layout_(layout),
      shape_(shape),
      options_(options),
      work_(work),
      params_(params),
      own_batches_(layout.batches_of(work.block)) {
  const ShuffledOrder order(layout.triples_in_all, options.seed, work.epoch);
  const auto add = [&](uint32_t block, uint32_t batches) {
    const uint32_t triples = layout.triples_of(block);
    for (uint32_t i = 0; i < std::min(triples, batches * layout.batch); ++i) {
      const uint64_t t = order[block * layout.triples() + i];
      triples_.push_back({train.head[t], train.relation[t], train.tail[t]});
      if ((i + 1) % layout.batch == 0 || i + 1 == triples) ends_.push_back(triples_.size());
    }
  };
  add(work.block, own_batches_);
  if (work.next) add(*work.next, options.lookahead);
  if (options.negatives == 0) {
    for (uint32_t e = 0; e < shape.entities; ++e) negatives_.push_back(Key{e});
  }
  adopt_prepared_samples(work);
}

void KgeBatchCursor::adopt_prepared_samples(const Work& work) {
  auto prepared = std::exchange(params_.next_block_samples, std::nullopt);
  if (!prepared) return;
  if (prepared->block == work.block && prepared->epoch == work.epoch) {
    sample_requests_ = std::move(prepared->samples);
    return;
  }
  // The worker was assigned a different block. Draw the unused samples, which releases their
  // tickets.
  for (uint32_t i = 0; i < prepared->samples.size(); ++i) {
    const uint64_t batch = std::min<uint64_t>(
        layout_.batch, layout_.triples_of(prepared->block) - uint64_t{i} * layout_.batch);
    std::vector<Key> unused(draws(static_cast<uint32_t>(batch)));
    if (!unused.empty()) params_.sample(prepared->samples[i], unused);
  }
}

KgeBatchCursor::~KgeBatchCursor() {
  if (!work_.next || sample_requests_.size() <= own_batches_) return;
  sample_requests_.erase(sample_requests_.begin(), sample_requests_.begin() + own_batches_);
  params_.next_block_samples =
      Parameters::PreparedSamples{*work_.next, work_.epoch, std::move(sample_requests_)};
}

std::span<const KgeTriple> KgeBatchCursor::batch(uint32_t number) const {
  const size_t begin = number == 0 ? 0 : ends_[number - 1];
  return std::span(triples_).subspan(begin, ends_[number] - begin);
}

std::span<const Key> KgeBatchCursor::begin(uint32_t number) {
  while (sample_requests_.size() < ends_.size() &&
         sample_requests_.size() <= number + options_.lookahead) {
    const auto next = static_cast<uint32_t>(sample_requests_.size());
    request_batch(next, next - number);
  }
  if (options_.negatives > 0) {
    negatives_.resize(draws(static_cast<uint32_t>(batch(number).size())));
    params_.sample(sample_requests_[number], negatives_);
  }
  return negatives_;
}

uint32_t KgeBatchCursor::draws(uint32_t triples) const {
  if (options_.sharing == KgeSharing::shared) return options_.negatives;
  return 2 * triples * options_.negatives;
}

void KgeBatchCursor::request_batch(uint32_t number, uint32_t distance) {
  const auto triples = batch(number);
  const auto prefetch_rows = [&](TableId table) {
    if (params_.direct(table)) return;
    keys_.clear();
    for (const KgeTriple& t : triples) {
      if (table == kKgeEntities) {
        keys_.push_back(Key{t.head});
        keys_.push_back(Key{t.tail});
      } else {
        for (const KgeSide side : kKgeSides) {
          keys_.push_back(Key{shape_.relation_row(side, t.relation)});
          if (!shape_.reciprocal) break;
        }
      }
    }
    params_.prefetch(table, keys_, distance, distance + 1);
  };
  prefetch_rows(kKgeEntities);
  prefetch_rows(kKgeRelations);
  Parameters::Samples samples;
  if (options_.negatives > 0) {
    const uint32_t n = draws(static_cast<uint32_t>(triples.size()));
    samples = params_.prepare_sample(kEntitySampler, n, distance, distance + 1);
  } else if (!params_.direct(kKgeEntities)) {
    params_.prefetch(kKgeEntities, negatives_, distance, distance + 1);
  }
  sample_requests_.push_back(samples);
}

}  // namespace hemiola
