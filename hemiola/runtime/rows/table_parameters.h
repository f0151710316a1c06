// Parameters on a parameter server: forwards each call to the worker's Client.
#pragma once

#include <algorithm>
#include <cstdint>
#include <functional>

#include "hemiola/core/parameters.h"
#include "hemiola/runtime/worker/step_cost.h"
#include "hemiola/table/client.h"

namespace hemiola::runtime {

// Thread safety: belongs to one worker.
class TableParameters : public Parameters {
 public:
  // `after_step` gets each step's number of examples.
  TableParameters(Client& client, WorkerPort& port, const StepCost& cost,
                  std::function<void(size_t)> after_step);

  std::optional<Direct> direct(TableId table) override { return client_.direct(table); }
  void rows(TableId table, std::span<const Key> keys, Access access,
            std::span<float*> out) override {
    client_.rows(table, keys, access, out);
  }
  void release_rows() override { client_.release_rows(); }
  void copy_rows(TableId table, std::span<const Key> keys, size_t, std::span<float> out) override {
    client_.pull(table, keys, out);
  }
  void prefetch(TableId table, std::span<const Key> keys, uint32_t first, uint32_t last) override {
    client_.intend(table, keys, from_now(first), from_now(last));
  }
  Samples prepare_sample(uint32_t sampler, uint32_t n, uint32_t first, uint32_t last) override {
    return {client_.prepare_sample(sampler, n, from_now(first), from_now(last)).ticket};
  }
  void sample(Samples samples, std::span<Key> keys) override {
    client_.sample({samples.ticket}, keys);
  }
  Latches& latches(TableId table) override { return client_.latches(table); }
  void step(size_t examples) override;

  Duration stalled() const { return cost_injector_.stalled(); }

 private:
  // The cap avoids overflow.
  Clock from_now(uint32_t steps) const {
    return client_.clock() + static_cast<int32_t>(std::min<uint32_t>(steps, 1U << 30));
  }

  Client& client_;
  StepCostInjector cost_injector_;
};

}  // namespace hemiola::runtime
