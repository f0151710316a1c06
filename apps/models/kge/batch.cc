#include "models/kge/batch.h"

namespace hemiola {

KgeTrainer::KgeTrainer(const KgeShape& shape, const KgeOptions& options, const KgeKernels& kernels)
    : shape_(shape), options_(options), kernels_(kernels), questions_(shape, kernels) {}

float KgeTrainer::loss(float* scores, size_t n, float* positive) const {
  const KgeLossStep step{options_.margin, options_.temperature};
  switch (options_.loss) {
    case KgeLoss::softmax:
      return kernels_.softmax(scores, n, positive, step);
    case KgeLoss::logistic:
      return kernels_.logistic(scores, n, positive, step);
    case KgeLoss::self_adversarial:
      return kernels_.self_adversarial(scores, n, positive, step);
  }
  return 0;
}

KgeUpdate KgeTrainer::update_of(TableId table, float rate) const {
  KgeUpdate update;
  update.values = table == kKgeEntities ? shape_.values : shape_.relation_values;
  update.adagrad = options_.optimizer == Optimizer::adagrad;
  update.by_row = options_.state == KgeAdagradState::row;
  update.complex = shape_.complex;
  update.rate = rate;
  // Phases are periodic, so a penalty on their size makes no sense.
  const bool penalised = table == kKgeEntities || shape_.scorer != KgeScorer::rotate;
  update.l2 = penalised ? options_.l2 : 0;
  update.n3 = penalised ? options_.n3 : 0;
  return update;
}

void KgeTrainer::expand_relations(const KgeRows& relations) {
  if (!questions_.needs_expansion()) return;
  expanded_.resize(relations.size() * shape_.expanded_relation_values);
  for (size_t s = 0; s < relations.size(); ++s) {
    questions_.expand_relation(relations[s],
                               expanded_.data() + s * shape_.expanded_relation_values);
  }
}

const float* KgeTrainer::relation(const KgeRows& relations, size_t slot) const {
  return questions_.needs_expansion() ? expanded_.data() + slot * shape_.expanded_relation_values
                                      : relations[slot];
}

void KgeTrainer::update_relations(const KgeRows& relations, const KgeBatch& batch, float* d,
                                  size_t ld, Latches& latches) {
  const KgeUpdate step = update_of(kKgeRelations, batch.rate);
  for (size_t s = 0; s < relations.size(); ++s, d += ld) {
    questions_.relation_row_gradient(relation(relations, s), d, d);
    KgeUpdate update = step;
    update.rate = batch.rate_of(kKgeRelations, relations.keys()[s]);
    update.l2 *= static_cast<float>(relations.uses(s));
    update.n3 *= static_cast<float>(relations.uses(s));
    LatchGuard guard(latches, relations[s]);
    kernels_.update(relations[s], d, update);
  }
}

}  // namespace hemiola
