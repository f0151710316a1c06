#include "hemiola/runtime/rows/table_pushes.h"

#include <fmt/format.h>

#include <algorithm>

#include "hemiola/unstable/kernels/vec.h"

namespace hemiola::runtime {

void TablePushes::check_push(const TablePart& part) const {
  const auto& [table, keys, updates] = part;
  const DeclaredTable& declared = declared_.table(table);
  if (updates.size() != keys.size() * declared.length) {
    throw Error(fmt::format("cannot push {} floats to {} rows of table `{}`: each row needs {}",
                            updates.size(), keys.size(), declared.spec.name, declared.length));
  }
  if (declared.exactly_once && !stamps_.is_in_block()) {
    throw Error(fmt::format("`{}` is exactly_once, so push to it only in blocks() or in once()",
                            declared.spec.name));
  }
  if (declared_.has_exact_tables() && (!gradients_ || declared.spec.optimizer.adds())) {
    throw Error(fmt::format("`{}` takes exact steps, so {}", declared.spec.name,
                            gradients_
                                ? "it needs an optimizer for a push, such as sgd(0.1)"
                                : "push to it only in a micro-batch, before its contribution"));
  }
}

void TablePushes::collect(const TablePart& part) {
  steps::RowGradient& gradient =
      gradients_->emplace_back(part.table, optimizers_.learning_rate(part.table));
  gradient.set_to_sum(access_.batch_of(part.keys), {&part.updates, 1},
                      declared_.table(part.table).length);
}

void TablePushes::push(std::span<const TablePart> parts) {
  check_parts(declared_, parts);
  for (const TablePart& part : parts) check_push(part);
  if (declared_.has_exact_tables()) {
    for (const TablePart& part : parts) collect(part);
    return;
  }
  steps_.clear();
  for (const TablePart& part : parts) steps_.push_back(optimizers_.next_step(part.table));
  size_t parts_done = 0;  // a repeated attempt must not add these parts again
  slot_.until_done([&](WorkerGeneration& generation) {
    Client* const client = access_.client_of(generation);
    pushes_.clear();
    for (size_t i = 0; i < parts.size(); parts_done = std::max(parts_done, ++i)) {
      const auto& [table, keys, updates] = parts[i];
      if (client && !declared_.table(table).exactly_once) {
        if (!keys.empty()) pushes_.push_back({table, keys, updates, steps_[i]});
      } else if (i >= parts_done) {
        // These tables are changed in place, and their changes travel together when the step ends.
        access_.add(generation, table, keys, updates, nullptr);
      }
    }
    if (pushes_.empty()) return;
    client->push(pushes_);
    access_.note_change();
  });
}

}  // namespace hemiola::runtime
