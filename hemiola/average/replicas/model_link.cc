#include "hemiola/average/replicas/model_link.h"

namespace hemiola {

std::optional<uint32_t> ModelLink::step(const Port& port, uint64_t examples, bool may_copy) {
  StepCall first;
  first.examples = examples;
  first.has_rows = !copies_.from_model;
  port(first);
  add(first.updates);
  if (!first.needs_rows) return first.delay;
  if (!may_copy) return std::nullopt;

  fill_rows(port);
  StepCall second;
  second.examples = examples;
  port(second);
  if (second.has_changed_rows) copies_.to_model();
  if (copies_.add_to_model) {
    is_lent_ = true;
    LendCall lend(true);
    port(lend);
    add(lend.updates);
  }
  return second.delay;
}

void ModelLink::idle(const Port& port) {
  fill_rows(port);
  IdleCall call;
  port(call);
  if (copies_.to_model && call.has_changed_rows) copies_.to_model();
}

void ModelLink::take_back(const Port& port) {
  if (!is_lent_) return;
  LendCall call(false);
  port(call);
  is_lent_ = false;
  add(call.updates);
}

void ModelLink::fill_rows(const Port& port) {
  take_back(port);
  if (copies_.from_model) copies_.from_model();
}

void ModelLink::add(std::span<const ValueRange> updates) const {
  for (const auto [first, count] : updates) copies_.add_to_model(first, count);
}

}  // namespace hemiola
