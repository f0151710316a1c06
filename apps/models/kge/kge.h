// Knowledge-graph embeddings, which learn vectors for entities and relations such that true triples
// (head, relation, tail) score higher than false ones.
//
// Each triple gives two queries, (h, r, ?) and (?, r, t), which are called its *questions*. A
// question is represented by a vector computed from the two given embeddings, and its answers are
// entities. Training scores the true answer against sampled negatives; evaluation ranks it among
// all entities.
//
// The *scorer* is the formula for the score of a triple. Below, <...> is the sum of the
// element-wise product, o is the element-wise product, and R is the relation's matrix.
//   complex   Re <h, r, conj t>     Trouillon et al., Complex Embeddings (ICML 2016)
//   distmult  <h, r, t>             Yang et al., Embedding Entities and Relations (ICLR 2015)
//   rescal    h^T R t               Nickel et al., A Three-Way Model (ICML 2011)
//   transe    -|h + r - t|          Bordes et al., Translating Embeddings (NIPS 2013)
//   rotate    -|h o r - t|          Sun et al., RotatE (ICLR 2019); each element of r has modulus 1
//
// The parameters are in two *tables* (matrices): table 0, "entities", and table 1, "relations". A
// row holds an embedding, then the optimiser's state. Negatives are drawn uniformly from all
// entities.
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

class KgeFilter;        // the known true answers of questions
struct KgeBlockLayout;  // how an epoch is divided into batches and blocks (runs of batches)
struct KgeKernels;      // the vectorised inner loops
struct KgeShape;        // the sizes of the embeddings, and how they are scored

// Triple i is (head[i], relation[i], tail[i]).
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

// Whether questions share their negative samples. Besides the sampled ones, each question has one
// more negative: the entity that occurs in the question itself (h or t), which would often score
// best but is hardly ever the answer.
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
  // Replaces the question (?, r, t) with (t, r', ?), where the *reciprocal relation* r' is the
  // inverse of r and has an embedding of its own.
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
  float rate = 0;         // the learning rate; 0: default_rate()
  RateSchedule schedule;  // how the learning rate changes during training
  uint32_t batch = 512;   // triples in a step
  // Steps in a block, the unit of work that a worker is assigned. 0 chooses 1/64 of the steps of an
  // epoch, but at least 4 and at most 16.
  uint32_t block = 0;
  // The standard deviation of the normally distributed initial values. 0 chooses a default for the
  // scorer. It does not apply to the relations of rotate, which start as uniformly random angles.
  float init_scale = 0;
  uint32_t lookahead = 4;   // steps ahead that rows and negatives are prefetched; at most a block
  Parallelism parallelism;  // the number of workers, and how they synchronise the model
  uint64_t seed = 1;

  bool evaluate_test = true;    // reports mrr (mean reciprocal rank), hits1, hits3 and hits10
  bool evaluate_valid = false;  // metrics valid_mrr, valid_hits1, ...

  float default_rate() const { return optimizer == Optimizer::adagrad ? 0.1f : 0.01f; }
};

// The model with its data, in the form that the generic training loop runs (models/task.h).
class KgeTask : public Task {
 public:
  // Throws Error for an id out of range or an impossible setting.
  KgeTask(const KgeData& data, const KgeOptions& options);
  ~KgeTask() override;

  std::vector<TableSpec> tables() const override;
  // Which ranges of rows stand for entities, relations and reciprocal relations (r'), so that a
  // resumed run can find the saved rows even if the data have gained entities or relations.
  std::vector<std::vector<RowKind>> row_kinds() const override;
  // The distributions from which negatives are drawn.
  std::vector<SamplerSpec> samplers() const override;
  // Writes the known true triples, those of train, valid and test, which are saved with the model.
  void known(const std::function<void(std::string_view)>& write) const override;
  // A worker is told its next block in advance, so that it can prefetch rows.
  bool looks_ahead() const override { return true; }
  // How the nodes combine their updates under the synchronisation scheme `merge`, a variant of
  // local SGD that synchronises frequently used rows more often than others.
  MergePlan merge_plan() const override;
  // The blocks of an epoch. They are slices of a shuffled order of the triples, which depends only
  // on the seed and the epoch. The argument is not used.
  BlockPlan plan(uint32_t workers) const override;
  // Trains on the block that `work` names; `params` gives access to the tables. Returns the loss,
  // summed over both questions of all triples, without the penalties n3 and l2. Throws Error if
  // that sum is not finite.
  LossSum train(const Work& work, Parameters& params) const override;

  // Ranks the answers to (h, r, ?) and (?, r, t) among all entities except the other true answers
  // in train, valid and test. Entities with equal scores share their mean rank. An evaluation is
  // divided into parts that workers compute separately. Each part adds metric_sums() statistics to
  // `sums`, and metrics() gets their totals.
  uint32_t evaluation_parts() const override;
  size_t metric_sums() const override;
  void evaluate(uint32_t part, Parameters& params, std::span<double> sums) const override;
  std::vector<Metric> metrics(std::span<const double> sums) const override;

 private:
  KgeBlockLayout block_layout() const;  // divides the training triples into blocks and batches
  // For each row of a table: `initial` plus the number of its occurrences in the training triples.
  std::vector<float> uses_of_rows(TableId table, float initial = 0) const;
  // How many steps all workers together have taken when this worker ends batch number `batch` of
  // the block `work`, if all workers are equally fast.
  uint64_t steps_until(const Work& work, uint32_t batch) const;
  uint32_t parts_of(const TripleSpans& spans) const;  // the number of evaluation parts for `spans`

  KgeData data_;
  KgeOptions options_;
  std::unique_ptr<const KgeShape> shape_;
  std::unique_ptr<const KgeFilter> filter_;
  const KgeKernels& kernels_;
  // For each table, factors that lower the early learning rate of frequently used rows. The vector
  // is empty unless several workers add AdaGrad updates to the same tables.
  std::vector<HotRowWarmup> warmups_;
};

}  // namespace hemiola
