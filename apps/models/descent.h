// Declares the settings of gradient descent that most models share. They are in the sections
// [train] and [model] of a job's configuration.
#pragma once

#include "hemiola/core/text/settings.h"
#include "models/model.h"
#include "models/optimizer.h"
#include "models/schedule.h"

namespace hemiola {

inline Setting& declare_batch(Settings& s, uint32_t& batch) {
  return s.add("train.batch_size", batch, "examples in a step of a worker; its clock then ticks")
      .from(1, 1e9);
}

inline Setting& declare_rate(Settings& s, float& rate) {
  return s.add("train.learning_rate", rate, "learning rate").from(1e-12, 1e6);
}

inline void declare_lookahead(Settings& s, uint32_t& steps) {
  s.add("train.lookahead", steps, "steps ahead for which rows are requested").from(0, 1e6);
}

// The range of learning rates that the hyperparameter search (`hemiola tune`) tries.
inline SearchRange rates_around(double usual) {
  return {"train.learning_rate", usual / 10, usual * 10};
}

template <class Number>
void declare_l2(Settings& s, Number& l2, std::string_view effect = "weight of the L2 penalty") {
  s.add("model.l2", l2, effect).from(0, 1e300);
}

// `Options` has `optimizer`, `rate` and `schedule`. `more` lists the optimisers that only this
// model has.
template <class Options>
void declare_descent(Settings& s, Options& o, const Words<Optimizer>& more = {}) {
  Words<Optimizer> optimizers = {{"adagrad", Optimizer::adagrad}, {"sgd", Optimizer::sgd}};
  optimizers.insert(optimizers.end(), more.begin(), more.end());
  s.add("train.optimizer", o.optimizer, optimizers, "how a gradient changes a row");
  declare_rate(s, o.rate).automatic();
  s.add("train.decay", o.schedule.decay, parse_decay,
        "factor on the learning rate after each epoch; or \"cosine\": it falls to 0 by the end of "
        "the run; or \"step(30, 0.1)\": a factor after every 30 epochs")
      .or_number();
  s.add("train.warmup", o.schedule.warmup,
        "the learning rate rises from 0 during this part of the run")
      .from(0, 1e6)
      .unit("epochs");
}

}  // namespace hemiola
