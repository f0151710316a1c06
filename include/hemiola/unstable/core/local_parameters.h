// Implements Parameters on plain arrays in this process, for replicas, tests and benchmarks. No
// call waits for another node.
#pragma once

#include <deque>
#include <memory>
#include <span>
#include <vector>

#include "hemiola/core/distribution.h"
#include "hemiola/core/parameters.h"
#include "hemiola/unstable/core/memory/arena.h"

namespace hemiola {

// The rows of all tables. Any number of LocalParameters can share them.
class LocalTables {
 public:
  // Allocates and initialises the rows. Pass `latched` if several threads will change them and no
  // update may be lost.
  LocalTables(std::span<const TableSpec> specs, bool latched);
  // Uses the caller's memory, one array for each table, which must outlive this object. These
  // tables have no latches.
  LocalTables(std::span<const TableSpec> specs, std::span<const Parameters::Direct> rows);

  size_t size() const { return tables_.size(); }
  // The address of the table's first row, and the distance between rows in floats.
  Parameters::Direct all(TableId table) const;
  std::span<float> row(TableId table, Key key) const;
  Latches& latches(TableId table) const { return *tables_[table.value].latches; }
  uint32_t row_count(TableId table) const { return tables_[table.value].spec.rows; }

 private:
  struct Table {
    TableSpec spec;
    Parameters::Direct rows;
    Arena<float> own;  // the memory of the rows; empty if it is the caller's
    std::unique_ptr<Latches> latches;
  };
  std::vector<Table> tables_;
};

// One worker's access to LocalTables. With `by_pointer`, direct() returns nothing, so that the
// training code must call rows(), as it must when rows are on other nodes.
class LocalParameters : public Parameters {
 public:
  explicit LocalParameters(LocalTables& tables, bool by_pointer = false)
      : tables_(tables), by_pointer_(by_pointer) {}
  // With samplers, which draw each key independently.
  LocalParameters(LocalTables& tables, std::span<const SamplerSpec> samplers, uint64_t seed,
                  bool by_pointer = false)
      : tables_(tables),
        by_pointer_(by_pointer),
        samplers_(samplers.begin(), samplers.end()),
        random_(seed) {}

  // From now on the keys that are drawn depend only on `seed`.
  void reseed(uint64_t seed) { random_ = Random(seed); }

  std::optional<Direct> direct(TableId table) override;
  // Sets out[i] to the row of keys[i].
  void rows(TableId table, std::span<const Key> keys, Access access,
            std::span<float*> out) override;
  // Only counts the keys.
  void prefetch(TableId, std::span<const Key> keys, uint32_t, uint32_t) override {
    prefetched_ += keys.size();
  }
  // Ignores `first` and `last`.
  Samples prepare_sample(uint32_t sampler, uint32_t n, uint32_t first, uint32_t last) override;
  void sample(Samples samples, std::span<Key> keys) override;
  Latches& latches(TableId table) override { return tables_.latches(table); }
  // Ends a training step that has processed this many examples.
  void step(size_t examples) override;

  // Totals of the calls so far, for tests and benchmarks.
  size_t steps() const { return steps_; }
  size_t examples() const { return examples_; }
  size_t fetched() const { return fetched_; }        // keys passed to rows()
  size_t prefetched() const { return prefetched_; }  // keys passed to prefetch()

 private:
  struct SampleRequest {
    uint32_t sampler = 0;
    uint32_t left = 0;  // keys that have not been drawn yet
  };

  LocalTables& tables_;
  bool by_pointer_;
  std::vector<Distribution> samplers_;
  // The ticket of requests_[i] is first_ticket_ + i.
  std::deque<SampleRequest> requests_;
  uint32_t first_ticket_ = 0;
  Random random_{1};
  size_t steps_ = 0;
  size_t examples_ = 0;
  size_t fetched_ = 0;
  size_t prefetched_ = 0;
};

}  // namespace hemiola
