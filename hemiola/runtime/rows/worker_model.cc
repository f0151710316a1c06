#include "hemiola/runtime/rows/worker_model.h"

#include <algorithm>
#include <utility>

namespace hemiola::runtime {

WorkerModel::WorkerModel(const EngineConfig& config, uint32_t worker, const Declarations& declared,
                         WorkerSlot& slot, Variables& variables)
    : stamps(worker, variables),
      access(declared, stamps),
      optimizers(declared),
      reads(config, declared, slot, access),
      pushes(declared, slot, access, stamps, optimizers),
      mirrored(config, declared, access),
      borrowed(declared, access, variables),
      expiry(declared, variables),
      declared_(declared),
      slot_(slot) {}

void WorkerModel::start(bool has_target) {
  slot_.until_done([&](WorkerGeneration& generation) {
    has_target ? mirrored.load(generation) : mirrored.start(generation);
    borrowed.start(generation);
    if (!has_target) borrowed.resume_exchanges(generation);
  });
  if (has_target && declared_.borrows_replicas()) set_replicas_aside();
}

void WorkerModel::load() {
  swap_replicas();
  set_aside_.clear();
  slot_.until_done([&](WorkerGeneration& generation) {
    mirrored.load(generation);
    borrowed.resume_exchanges(generation);
  });
}

// An aborted step is not repeated, because clocks and rounds restart in each generation.
void WorkerModel::step(size_t examples) {
  bool begun = false;
  slot_.until_done([&](WorkerGeneration& generation) {
    reads.push_edits(generation);
    mirrored.push_step(generation);
    const bool has_averaged = borrowed.resume_exchanges(generation);
    if (!std::exchange(begun, true)) {
      generation.state->training().step(examples);
      if (!generation.node.steps && !has_averaged) borrowed.step(generation, examples);
    }
    mirrored.refresh(generation);
  });
}

void WorkerModel::push_together(WorkerGeneration& generation) {
  reads.push_edits(generation);
  mirrored.push_together(generation);
  borrowed.end_exchanges(generation);
}

std::vector<double> WorkerModel::flush(WorkerGeneration& generation) {
  push_together(generation);
  generation.state->barrier();
  std::vector<double> own = optimizers.adam_counts();
  own.push_back(access.has_changed() ? 1 : 0);
  return own;
}

bool WorkerModel::settle(WorkerGeneration& generation, std::span<const double> sums,
                         bool averages) {
  optimizers.share_adam_counts(sums);
  // Local steps keep their own records of training.
  const bool replicas_changed = averages && borrowed.average(generation) && !generation.node.steps;
  const bool anyone_changed = sums.back() > 0 || replicas_changed;
  if (anyone_changed) {
    access.note_change();  // a repeated attempt would find the replicas averaged already
    generation.model_is_evaluated = false;
    generation.state->end_pass();
    generation.state->request_safe_point(true);
  }
  expiry.remove_expired_rows(generation);
  access.note_synchronised();
  return anyone_changed;
}

void WorkerModel::end_training_pass(WorkerGeneration& generation) {
  push_together(generation);
  generation.state->end_pass();
  borrowed.average(generation);
  expiry.remove_expired_rows(generation);
  access.note_synchronised();
}

void WorkerModel::set_replicas_aside() {
  if (declared_.exact_steps()) return;
  if (borrowed.is_lent())
    slot_.until_done([&](WorkerGeneration& generation) { borrowed.take_back(generation); });
  for (const DeclaredReplica& replica : declared_.replicas()) {
    copy_from_model(replica.memory);
    set_aside_.emplace_back(replica.memory.values.begin(), replica.memory.values.end());
  }
}

void WorkerModel::swap_replicas() {
  for (size_t i = 0; i < set_aside_.size(); ++i) {
    const AveragedValues& memory = declared_.replicas()[i].memory;
    copy_from_model(memory);
    if (std::ranges::equal(set_aside_[i], memory.values)) set_aside_[i].clear();
    std::ranges::swap_ranges(set_aside_[i], memory.values);
    if (!set_aside_[i].empty()) copy_to_model(memory);
  }
}

void WorkerModel::with_replicas_set_aside(const std::function<void()>& action) {
  swap_replicas();
  action();
  swap_replicas();
  set_aside_.clear();
}

}  // namespace hemiola::runtime
