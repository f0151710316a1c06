// Implements Parameters, the interface through which training code gets pointers to the model's
// rows (core/parameters.h describes the methods). This version is for the synchronisation schemes
// that spread rows over the nodes, as a parameter server does. It forwards each call to the
// worker's Client, which reads and updates the distributed tables (matrices of parameters). A key
// is the number of a row.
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
  // Each step() advances the worker's clock, the count of its steps by which staleness is measured.
  // `cost` holds the injected faults of a step and, in a simulated job, its computing time. `port`
  // is the worker's interface to its node, through which it waits for that time or stalls.
  // `after_step` is called with each step's number of examples.
  TableParameters(Client& client, WorkerPort& port, const StepCost& cost,
                  std::function<void(size_t)> after_step);

  // Returns the whole table as one array, or nothing if its rows must be accessed with rows(). The
  // array is available only if this has always been the only node of the job, the table has a fixed
  // number of rows, and updates are added to them without an optimiser.
  std::optional<Direct> direct(TableId table) override { return client_.direct(table); }
  // Sets out[i] to the row of keys[i]. `access` says whether the worker will also change the rows.
  // The pointers are valid until step() or release_rows().
  void rows(TableId table, std::span<const Key> keys, Access access,
            std::span<float*> out) override {
    client_.rows(table, keys, access, out);
  }
  void release_rows() override { client_.release_rows(); }
  // Copies the rows to `out`, one after the other. The number of columns to copy follows from the
  // size of `out`, so the unnamed argument, which also gives that number, is unused.
  void copy_rows(TableId table, std::span<const Key> keys, size_t, std::span<float> out) override {
    client_.pull(table, keys, out);
  }
  // Announces that the steps first .. last - 1, where 0 is the current one, will need these rows.
  void prefetch(TableId table, std::span<const Key> keys, uint32_t first, uint32_t last) override {
    client_.intend(table, keys, from_now(first), from_now(last));
  }
  // Announces that the steps first .. last - 1 will draw `n` random keys, such as negative samples,
  // from the probability distribution with the number `sampler`. To get the keys, pass the return
  // value to sample().
  Samples prepare_sample(uint32_t sampler, uint32_t n, uint32_t first, uint32_t last) override {
    return {client_.prepare_sample(sampler, n, from_now(first), from_now(last)).ticket};
  }
  void sample(Samples samples, std::span<Key> keys) override {
    client_.sample({samples.ticket}, keys);
  }
  // The spin locks that a worker holds while it changes a row.
  Latches& latches(TableId table) override { return client_.latches(table); }
  void step(size_t examples) override;

  // The total time spent in stalls that fault injection has added.
  Duration stalled() const { return cost_injector_.stalled(); }

 private:
  // What the worker's clock will be after `steps` more steps. The cap on `steps` avoids overflow.
  Clock from_now(uint32_t steps) const {
    return client_.clock() + static_cast<int32_t>(std::min<uint32_t>(steps, 1U << 30));
  }

  Client& client_;
  StepCostInjector cost_injector_;  // applies `cost` to each step
};

}  // namespace hemiola::runtime
