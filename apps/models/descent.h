// Declares the settings of gradient descent that most models share.
#pragma once

#include "hemiola/unstable/core/text/settings.h"
#include "models/model.h"
#include "models/optimizer.h"
#include "models/schedule.h"

namespace hemiola {

inline Setting& declare_batch(Settings& s, uint32_t& batch) {
  return s.add("train.batch_size", batch, "number of examples that a worker processes in one step")
      .from(1, 1e9);
}

inline Setting& declare_rate(Settings& s, float& rate) {
  return s.add("train.learning_rate", rate, "learning rate").from(1e-12, 1e6);
}

inline Setting& declare_lookahead(Settings& s, uint32_t& steps) {
  return s.add("train.lookahead", steps, "how many steps ahead rows are prefetched").from(0, 1e6);
}

template <class Number>
void declare_l2(Settings& s, Number& l2, std::string_view effect = "weight of the L2 penalty") {
  s.add("model.l2", l2, effect).from(0, 1e300);
}

// `more` lists the optimisers that only the calling model has.
template <class Options>
void declare_descent(Settings& s, Options& o, const Words<Optimizer>& more = {}) {
  Words<Optimizer> optimizers = {{"adagrad", Optimizer::adagrad}, {"sgd", Optimizer::sgd}};
  optimizers.insert(optimizers.end(), more.begin(), more.end());
  s.add("train.optimizer", o.optimizer, optimizers, "optimizer that applies the gradients");
  declare_rate(s, o.rate).automatic();
  s.add("train.decay", o.schedule.decay, parse_decay,
        "factor by which the learning rate is multiplied after each epoch; \"cosine\": decay to 0 "
        "by the end of the run; \"step(30, 0.1)\": multiply by 0.1 every 30 epochs")
      .or_number();
  s.add("train.warmup", o.schedule.warmup,
        "the learning rate rises from 0 during this part of the run")
      .from(0, 1e6)
      .unit("epochs");
}

}  // namespace hemiola
