// Knowledge-graph embeddings (KGE). Each triple gives two *questions*, (h, r, ?) and (?, r, t),
// each represented by a vector computed from the two given embeddings. Training scores the true
// answer against uniformly drawn negatives; evaluation ranks it among all entities.
//
// These are the scorers, where o is the element-wise product and <...> its sum:
//   complex   Re <h, r, conj t>     Trouillon et al., Complex Embeddings (ICML 2016)
//   distmult  <h, r, t>             Yang et al., Embedding Entities and Relations (ICLR 2015)
//   rescal    h^T R t               Nickel et al., A Three-Way Model (ICML 2011)
//   transe    -|h + r - t|          Bordes et al., Translating Embeddings (NIPS 2013)
//   rotate    -|h o r - t|          Sun et al., RotatE (ICLR 2019); each element of r has modulus 1
//
// A row of the tables "entities" and "relations" holds an embedding, then the optimiser's state.
#pragma once

#include <cstdint>
#include <memory>
#include <span>
#include <vector>

#include "models/hot_row_warmup.h"
#include "models/optimizer.h"
#include "models/schedule.h"
#include "models/step_scaling.h"
#include "models/task.h"

namespace hemiola {

class KgeFilter;
struct KgeBlockLayout;
struct KgeKernels;
struct KgeShape;

struct TripleSpans {
  std::span<const uint32_t> head, relation, tail;

  size_t size() const { return head.size(); }
};

struct KgeData {
  TripleSpans train, valid, test;  // the arrays must outlive the KgeTask
  uint32_t entities = 0;
  uint32_t relations = 0;
  bool test_is_from_train = false;  // `test` was split off from the file of training triples
};

enum class KgeScorer : uint8_t { complex, distmult, transe, rotate, rescal };

enum class KgeLoss : uint8_t {
  softmax,          // -log of the softmax of the true answer among the negatives and itself
  logistic,         // log(1 + exp(-score)), and the mean of log(1 + exp(score)) of the negatives
  self_adversarial  // logistic with a margin; hard negatives weigh more (Sun et al. 2019, eq. 5)
};

// Besides the sampled negatives, each question has one more: its own entity (h or t), which would
// often score best but is hardly ever the answer.
enum class KgeSharing : uint8_t {
  shared,  // one set of negatives for all questions of a batch: allows matrix products
  own      // a set for each question
};

// What AdaGrad stores. `value`: a sum of squared gradients for each parameter. `row`: only the mean
// of these sums for each row, which needs half the memory and traffic.
enum class KgeAdagradState : uint8_t { value, row };

struct KgeOptions {
  static constexpr uint32_t kMaxDim = 8192;

  KgeScorer scorer = KgeScorer::complex;
  // The length of an embedding: in floats, or for the scorers complex and rotate in complex numbers
  // of 2 floats. A relation of rescal has dim * dim floats.
  uint32_t dim = 128;
  uint32_t norm = 1;  // transe, rotate: the L1 norm (1) or the L2 norm (2)
  // Replaces (?, r, t) with (t, r', ?), where the inverse relation r' has its own embedding.
  bool reciprocal = false;

  KgeLoss loss = KgeLoss::softmax;
  float margin = 9;           // self_adversarial: added to every score
  float temperature = 1;      // self_adversarial: 0 makes all negatives weigh the same
  uint32_t negatives = 1000;  // for each of the two questions of a triple; 0: all entities
  KgeSharing sharing = KgeSharing::shared;

  float n3 = 0;       // weight of a penalty on the cubed absolute values in a triple's embeddings
  float l2 = 0;       // weight of a penalty on the squares of the same values
  float dropout = 0;  // probability that a value of a question's vector is set to 0

  Optimizer optimizer = Optimizer::adagrad;
  KgeAdagradState state = KgeAdagradState::value;
  float rate = 0;  // the learning rate; 0: default_rate()
  RateSchedule schedule;
  uint32_t batch = 512;  // triples in a step
  // Steps in a block. 0 chooses 1/64 of an epoch, but at least 4 and at most 16.
  uint32_t block = 0;
  // The standard deviation of the normally distributed initial values. 0 chooses a default for the
  // scorer. It does not apply to the relations of rotate, which start as uniformly random angles.
  float init_scale = 0;
  uint32_t lookahead = 4;  // steps ahead that rows and negatives are prefetched; at most a block
  Parallelism parallelism;
  uint64_t seed = 1;

  bool evaluate_test = true;    // metrics mrr, hits1, hits3 and hits10
  bool evaluate_valid = false;  // metrics valid_mrr, valid_hits1, ...

  float default_rate() const { return optimizer == Optimizer::adagrad ? 0.1f : 0.01f; }
};

class KgeTask : public Task {
 public:
  // Throws Error for an id out of range or an impossible setting.
  KgeTask(const KgeData& data, const KgeOptions& options);
  ~KgeTask() override;

  std::vector<TableSpec> tables() const override;
  std::vector<std::vector<RowKind>> row_kinds() const override;
  std::vector<SamplerSpec> samplers() const override;
  void known(const std::function<void(std::string_view)>& write) const override;
  bool looks_ahead() const override { return true; }
  MergePlan merge_plan() const override;
  // Blocks are slices of a shuffled order that depends only on the seed and the epoch.
  BlockPlan plan(uint32_t workers) const override;
  // The loss is summed over both questions, without penalties. Throws Error if it is not finite.
  LossSum train(const Work& work, Parameters& params) const override;

  // Filtered ranking of heads and tails (rank.h).
  uint32_t evaluation_parts() const override;
  size_t metric_sums() const override;
  void evaluate(uint32_t part, Parameters& params, std::span<double> sums) const override;
  std::vector<Metric> metrics(std::span<const double> sums) const override;

 private:
  KgeBlockLayout block_layout() const;
  // For each row of a table: `initial` plus the number of its occurrences in the training triples.
  std::vector<float> uses_of_rows(TableId table, float initial = 0) const;
  // The steps of all workers together when this worker ends batch number `batch` of `work`.
  uint64_t steps_until(const Work& work, uint32_t batch) const;
  uint32_t parts_of(const TripleSpans& spans) const;  // the number of evaluation parts for `spans`

  KgeData data_;
  KgeOptions options_;
  std::unique_ptr<const KgeShape> shape_;
  std::unique_ptr<const KgeFilter> filter_;
  const KgeKernels& kernels_;
  // By table. Empty unless several workers add AdaGrad updates to the same tables.
  std::vector<HotRowWarmup> warmups_;
};

}  // namespace hemiola
