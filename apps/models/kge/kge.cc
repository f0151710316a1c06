#include "models/kge/kge.h"

#include <fmt/format.h>

#include <algorithm>
#include <cmath>
#include <string>

#include "hemiola/unstable/core/check.h"
#include "hemiola/unstable/kernels/vec.h"
#include "models/divergence.h"
#include "models/kge/batch_cursor.h"
#include "models/kge/known_triples.h"
#include "models/kge/own_negatives.h"
#include "models/kge/rank.h"
#include "models/kge/shared.h"

namespace hemiola {
namespace {

constexpr uint32_t kTriplesPerEvaluationPart = 256;

void check_ids(const char* set, const char* what, std::span<const uint32_t> ids, size_t triples,
               uint32_t count) {
  HEMIOLA_CHECK(ids.size() == triples);
  for (const uint32_t id : ids) {
    if (id >= count) {
      throw Error(fmt::format("kge: {} {} of the {} set is out of range: there are {}", what, id,
                              set, count));
    }
  }
}

void check_data(const KgeData& data) {
  if (data.train.size() == 0) throw Error("kge: there are no triples to train on");
  if (data.train.size() >= UINT32_MAX)
    throw Error("kge: the training set has more than 4 billion triples, which is too many");
  const auto check = [&](const char* set, const TripleSpans& spans) {
    check_ids(set, "head", spans.head, spans.size(), data.entities);
    check_ids(set, "relation", spans.relation, spans.size(), data.relations);
    check_ids(set, "tail", spans.tail, spans.size(), data.entities);
  };
  check("training", data.train);
  check("validation", data.valid);
  check("test", data.test);
}

void check_options(const KgeOptions& o) {
  const uint32_t max_dim = o.scorer == KgeScorer::rescal ? 1024 : KgeOptions::kMaxDim;
  if (o.dim == 0 || o.dim > max_dim) {
    throw Error(fmt::format("kge: model.dim must be between 1 and {}, not {}", max_dim, o.dim));
  }
  if (o.norm != 1 && o.norm != 2) throw Error("kge: model.norm must be 1 or 2");
  if (o.batch == 0) throw Error("kge: train.batch_size must be at least 1");
  if (o.negatives == 0 && o.sharing == KgeSharing::own) {
    throw Error("kge: using all entities as negatives requires model.sharing = \"shared\"");
  }
  if (!(o.dropout >= 0 && o.dropout < 1)) {
    throw Error("kge: model.dropout must be at least 0 and below 1");
  }
  if (!(o.rate >= 0)) throw Error("kge: train.learning_rate must not be negative");
  if (!(o.n3 >= 0) || !(o.l2 >= 0) || !(o.temperature >= 0) || !(o.init_scale >= 0)) {
    throw Error("kge: model.n3, l2, temperature and init_scale must not be negative");
  }
}

// The scale of the initial values. It is chosen so that initial distances (a sum of `dim` moduli,
// or the length of a vector) are a few units, because with much larger ones the first steps would
// only shrink the rows.
float init_scale(const KgeOptions& o) {
  const auto dim = static_cast<float>(o.dim);
  if (o.scorer != KgeScorer::transe && o.scorer != KgeScorer::rotate) return 0.1f;
  return o.norm == 1 ? 4 / dim : 1 / std::sqrt(dim);
}

// With a smaller batch, scoring the negatives costs more than it gains.
constexpr uint32_t kMinReplicaBatch = 64;

KgeOptions with_defaults(KgeOptions o, size_t triples, std::string& scaling_text) {
  if (o.rate == 0) o.rate = o.default_rate();
  if (o.init_scale == 0) o.init_scale = init_scale(o);
  if (o.batch > 0) {
    const bool adagrad = o.optimizer == Optimizer::adagrad;
    StepScaling scaling = step_scaling_for_rows(o.parallelism, o.batch, adagrad, triples);
    // The negatives of a step touch rows all over the table, so replicas divide the batch among
    // themselves, as for a dense model.
    if (o.parallelism.merges && adagrad) {
      const uint32_t share = std::max(kMinReplicaBatch, o.batch / o.parallelism.workers);
      scaling.batch = o.parallelism.scales ? std::min(o.batch, share) : o.batch;
    } else if (o.parallelism.averages) {
      scaling = step_scaling_for_means(o.parallelism, o.batch, adagrad);
    }
    scaling_text = apply_step_scaling(o, scaling);
  }
  return o;
}

// The warm-up is for schemes that add the updates of all workers to the same tables. The schemes
// with replicas have their own rules instead.
bool warms_up_hot_rows(const KgeOptions& o) {
  const Parallelism& parallelism = o.parallelism;
  return o.optimizer == Optimizer::adagrad && parallelism.scales && parallelism.workers > 1 &&
         !parallelism.averages;
}

// The number of batches in a block. Many blocks balance the load, but too many harm prefetching,
// because a worker may learn late which block it gets next.
uint32_t batches_per_block(const KgeData& data, const KgeOptions& o) {
  if (o.block > 0) return o.block;
  const size_t batches = (data.train.size() + o.batch - 1) / o.batch;
  return static_cast<uint32_t>(std::clamp<size_t>(batches / 64, 4, 16));
}

TableSpec table_of(const char* name, uint32_t rows, size_t values, const KgeOptions& o) {
  TableSpec spec;
  spec.name = name;
  spec.rows = rows;
  spec.value_columns = static_cast<uint32_t>(values);
  spec.row_length = spec.value_columns;
  if (o.optimizer == Optimizer::adagrad) {
    spec.row_length += o.state == KgeAdagradState::row ? 1 : spec.value_columns;
  }
  spec.init.kind = Initialiser::Kind::normal;
  spec.init.b = o.init_scale;
  spec.init.seed = o.seed;
  return spec;
}

}  // namespace

KgeTask::KgeTask(const KgeData& data, const KgeOptions& options)
    : data_(data),
      options_(with_defaults(options, data.train.size(), step_scaling_note_)),
      kernels_(kernels_for<KgeKernels>()) {
  check_data(data);
  check_options(options_);
  options_.block = batches_per_block(data, options_);
  options_.lookahead = std::min(options_.lookahead, options_.block);
  shape_ = std::make_unique<KgeShape>(options_, data.entities, data.relations);
  std::vector<TripleSpans> evaluated_sets;
  if (options_.evaluate_test) evaluated_sets.push_back(data.test);
  if (options_.evaluate_valid) evaluated_sets.push_back(data.valid);
  filter_ = std::make_unique<KgeFilter>(data, evaluated_sets);
  if (warms_up_hot_rows(options_)) {
    const uint64_t steps = (data.train.size() + options_.batch - 1) / options_.batch;
    for (const TableId table : {kKgeEntities, kKgeRelations}) {
      warmups_.emplace_back(uses_of_rows(table), steps, options_.parallelism.workers);
    }
  }
}

KgeTask::~KgeTask() = default;

void KgeTask::known(const std::function<void(std::string_view)>& write) const {
  write_known_triples(data_, write);
}

std::vector<TableSpec> KgeTask::tables() const {
  TableSpec entities = table_of("entities", data_.entities, shape_->values, options_);
  TableSpec relations =
      table_of("relations", shape_->relation_rows(), shape_->relation_values, options_);
  if (options_.scorer == KgeScorer::rotate) {
    relations.init.kind = Initialiser::Kind::uniform;
    relations.init.a = -3.14159265f;
    relations.init.b = 3.14159265f;
  }
  return {entities, relations};
}

std::vector<std::vector<RowKind>> KgeTask::row_kinds() const {
  std::vector<RowKind> relations = {{"relation", data_.relations}};
  if (options_.reciprocal) relations.push_back({"", data_.relations});  // their inverses
  return {{{"entity", data_.entities}}, relations};
}

std::vector<SamplerSpec> KgeTask::samplers() const {
  if (options_.negatives == 0) return {};
  SamplerSpec negatives{"negatives", kKgeEntities, Key{0}, data_.entities, nullptr};
  if (options_.sharing == KgeSharing::own) negatives.draws_per_example = 2 * options_.negatives;
  return {negatives};
}

MergePlan KgeTask::merge_plan() const {
  if (options_.optimizer != Optimizer::adagrad) return {};
  // More nodes drift apart sooner, so they merge more often.
  const uint32_t nodes = std::clamp(options_.parallelism.workers, 2U, 16U);
  const float uses_for_one_merge = 1 / std::sqrt(static_cast<float>(nodes));
  // Being drawn as a negative also counts as a use of an entity, but only up to 64 times, because
  // further merges for that reason gain little.
  const float draws_per_set = options_.negatives == 0 ? 1
                                                      : static_cast<float>(options_.negatives) /
                                                            static_cast<float>(data_.entities);
  const size_t negative_sets =
      data_.train.size() / (options_.sharing == KgeSharing::own ? 1 : options_.batch);
  std::vector<float> entities = uses_of_rows(
      kKgeEntities, std::min(64.0F, draws_per_set * static_cast<float>(negative_sets)));
  std::vector<float> relations = uses_of_rows(kKgeRelations);
  return {.rule = MergePlan::Rule::adagrad,
          .rate = 0.4F * options_.rate,
          .examples = uint64_t{std::min(4U, 32 / nodes)} * options_.batch,
          .times = {merges_per_epoch(std::move(entities), uses_for_one_merge),
                    merges_per_epoch(std::move(relations), uses_for_one_merge)}};
}

std::vector<float> KgeTask::uses_of_rows(TableId table, float initial) const {
  const TripleSpans& train = data_.train;
  std::vector<float> uses(table == kKgeEntities ? data_.entities : shape_->relation_rows(),
                          initial);
  for (size_t i = 0; i < train.size(); ++i) {
    if (table == kKgeEntities) {
      ++uses[train.head[i]], ++uses[train.tail[i]];
    } else {
      ++uses[train.relation[i]];
      if (options_.reciprocal) ++uses[data_.relations + train.relation[i]];
    }
  }
  return uses;
}

// This is an estimate, which assumes that the workers take the blocks in order and equally fast.
uint64_t KgeTask::steps_until(const Work& work, uint32_t batch) const {
  const uint32_t workers = options_.parallelism.workers;
  const uint64_t blocks =
      uint64_t{work.epoch} * block_layout().blocks() + work.block / workers * workers;
  return blocks * options_.block + uint64_t{batch + 1} * workers;
}

KgeBlockLayout KgeTask::block_layout() const {
  return {data_.train.size(), options_.batch, options_.block};
}

BlockPlan KgeTask::plan(uint32_t) const {
  BlockPlan plan;
  for (uint32_t b = 0; b < block_layout().blocks(); ++b)
    plan.blocks.push_back({block_layout().triples_of(b)});
  plan.in_order = options_.schedule.has_warmup() || !warmups_.empty();
  return plan;
}

LossSum KgeTask::train(const Work& work, Parameters& params) const {
  HEMIOLA_CHECK(work.block < block_layout().blocks());
  // The trainer is kept between blocks, because allocating its buffers for 2,000 negatives costs as
  // much as a step.
  auto trainer = std::static_pointer_cast<KgeTrainer>(params.scratch);
  if (!trainer && options_.sharing == KgeSharing::own) {
    trainer = std::make_shared<KgeOwnTrainer>(*shape_, options_, kernels_);
  } else if (!trainer) {
    trainer = std::make_shared<KgeSharedTrainer>(*shape_, options_, kernels_);
  }
  params.scratch = trainer;
  KgeBatchCursor cursor(block_layout(), data_.train, *shape_, options_, work, params);
  const float rate = options_.rate *
                     options_.schedule.at(work.epoch, (work.block + 1.0) / block_layout().blocks());
  LossSum loss;
  for (uint32_t i = 0; i < cursor.batches(); ++i) {
    KgeBatch batch;
    batch.triples = cursor.batch(i);
    batch.negatives = cursor.begin(i);
    batch.rate = rate;
    batch.warmups = warmups_;
    batch.step = steps_until(work, i);
    batch.seed = mix(mix(options_.seed, work.epoch), work.block, i);
    loss.sum += trainer->train(batch, params);
    params.step(batch.triples.size());
    loss.examples += static_cast<double>(batch.triples.size());
  }
  require_finite_loss(loss.sum, "kge", work.epoch, options_.rate, options_.parallelism);
  return loss;
}

uint32_t KgeTask::parts_of(const TripleSpans& spans) const {
  return static_cast<uint32_t>((spans.size() + kTriplesPerEvaluationPart - 1) /
                               kTriplesPerEvaluationPart);
}

uint32_t KgeTask::evaluation_parts() const {
  return (options_.evaluate_test ? parts_of(data_.test) : 0) +
         (options_.evaluate_valid ? parts_of(data_.valid) : 0);
}

// The sums for the test set, then those for the validation set.
size_t KgeTask::metric_sums() const { return 2 * KgeQuality::kSums; }

void KgeTask::evaluate(uint32_t part, Parameters& params, std::span<double> sums) const {
  const uint32_t test_parts = options_.evaluate_test ? parts_of(data_.test) : 0;
  const bool valid = part >= test_parts;
  const TripleSpans& spans = valid ? data_.valid : data_.test;
  const size_t begin = size_t{valid ? part - test_parts : part} * kTriplesPerEvaluationPart;
  std::vector<KgeTriple> triples;
  for (size_t i = begin; i < std::min(begin + kTriplesPerEvaluationPart, spans.size()); ++i) {
    triples.push_back({spans.head[i], spans.relation[i], spans.tail[i]});
  }
  if (valid) sums = sums.subspan(KgeQuality::kSums);
  KgeRanking ranking(*shape_, kernels_, *filter_);
  for (const double rank : ranking.ranks(triples, params)) KgeQuality::add(sums, rank);
}

std::vector<Metric> KgeTask::metrics(std::span<const double> sums) const {
  std::vector<Metric> metrics = KgeQuality::metrics(sums);
  const auto valid = KgeQuality::metrics(sums.subspan(KgeQuality::kSums), "valid_");
  metrics.insert(metrics.end(), valid.begin(), valid.end());
  return metrics;
}

}  // namespace hemiola
