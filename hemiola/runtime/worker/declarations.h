// What a program declares before it trains: tables, replicas, steps, samplers, hooks and the
// model's description. A node is set up from the declarations of its first worker.
#pragma once

#include <functional>
#include <memory>
#include <set>
#include <string>
#include <vector>

#include "hemiola/average/replicas/replica.h"
#include "hemiola/config/engine_config.h"
#include "hemiola/core/distribution.h"
#include "hemiola/core/fingerprints.h"
#include "hemiola/description.h"
#include "hemiola/steps/options.h"
#include "hemiola/table/options/options.h"

namespace hemiola::runtime {

struct DeclaredTable {
  TableSpec spec;
  TableDetails details = {};  // the names of its rows, and their partitions (see rotates())
  // The floats of a row that the program sees. The rest, up to spec.row_length, hold optimizer
  // state, stamps or the counter for `growth` (table/store/row_format.h).
  uint32_t length = 0;
  // Applies each push once, even if work is repeated (rows/stamps.h).
  bool exactly_once = false;
  GrowthLimits growth = {};
  std::shared_ptr<const std::vector<float>> initial_values = {};  // spec.init may point into this
};

// These copy all values between the array and a model that is kept elsewhere, if there is one.
inline void copy_from_model(const AveragedValues& memory) {
  if (memory.copy_from_model) memory.copy_from_model(0, memory.values.size());
}
inline void copy_to_model(const AveragedValues& memory) {
  if (memory.copy_to_model) memory.copy_to_model(0, memory.values.size());
}

struct DeclaredReplica {
  AveragedValues memory;
  // Stores the array, cut into rows. A model of exact steps has none, unless it has other tables.
  std::optional<TableId> table;
};

struct DeclaredHook {
  Hook::When when{};
  // Each round sees the previous one's changes.
  uint32_t rounds = 0;
  std::function<void(const Hook&, Parameters&)> action;
};

class Declarations {
 public:
  // `config` must outlive this.
  explicit Declarations(const EngineConfig& config) : config_(config) {}

  // These throw Error for an impossible declaration, and after close().
  TableId add_table(const std::string& name, const TableShape& shape);
  TableId add_table(TableSpec spec, TableDetails details);
  // Returns the table in which the replica is trained, or nullopt if the scheme borrows its memory.
  std::optional<TableId> add_replica(const std::string& name, const AveragedValues& memory);
  uint32_t add_sampler(SamplerSpec spec);
  void add_hook(DeclaredHook hook);
  void add_exact_steps(const ExactModel& model);
  void describe(Description description);
  void add_fingerprints(const Fingerprints& more) {
    fingerprints_.insert(fingerprints_.end(), more.begin(), more.end());
  }
  void require_open(const std::string& what) const;
  // Throws Error if the declarations do not fit together.
  void close();

  const std::vector<DeclaredTable>& tables() const { return tables_; }
  const DeclaredTable& table(TableId id) const { return tables_[id.value]; }
  const std::vector<DeclaredReplica>& replicas() const { return replicas_; }
  const std::vector<SamplerSpec>& samplers() const { return samplers_; }
  const std::vector<DeclaredHook>& hooks() const { return hooks_; }
  const std::optional<steps::Options>& exact_steps() const { return exact_steps_; }
  uint64_t digest_of_exact_model() const { return digest_of_exact_model_; }
  const Fingerprints& fingerprints() const { return fingerprints_; }
  const Description& description() const { return description_; }
  // The declarations that must be the same in all workers, as lines "key = value".
  const std::string& text() const { return text_; }

  std::vector<TableSpec> specs() const;
  JobData job_data() const;
  // Whether the job can never have another worker.
  bool is_alone() const { return config_.max_nodes() * config_.cluster.workers == 1; }
  // An averaging scheme works either on the program's own arrays, or on copies of the tables.
  bool borrows_replicas() const { return scheme_can_borrow() && !replicas_.empty(); }
  // Whether a scheme that borrows the replica may also use it while the program computes.
  bool lends_replica() const { return replicas_.size() == 1 && replicas_[0].memory.add_to_model; }
  bool averages_tables() const {
    return config_.sync.averages() && !borrows_replicas() && !tables_.empty();
  }
  // For ClusterOptions::state_machines: those of tables, transfers and any replicas.
  uint32_t state_machines() const { return borrows_replicas() || averages_tables() ? 3 : 2; }
  // If so, the rows belong to the steps (steps/rows/), and the node's TableSet is empty.
  bool has_exact_tables() const { return exact_steps_ && !tables_.empty(); }
  // If not, the node's TableSet serves only for saving and barriers.
  bool trains_tables() const;
  uint64_t averaged_values() const;  // how many floats of each worker are averaged
  // The larger of averaged_values() and the floats summed in an exact step.
  uint64_t dense_values() const;
  // About what a new one of that many nodes receives. The size of sparse tables is not known.
  double state_bytes(uint32_t nodes) const;
  bool is_replica(const DeclaredTable& table) const;  // the table only stores a borrowed replica
  uint32_t replication_factor() const;
  // Exactly-once tables need stamps only in a fault-tolerant job.
  bool has_stamps() const;
  bool expires_rows() const;
  // If so, each partition is stored as one row.
  bool rotates() const;

  // Throws Error if a setting names an unknown table.
  std::vector<TableOptions> table_options() const;
  // Null if nothing is averaged. `memory` has each local worker's borrowed_memory().
  std::unique_ptr<ReplicaSet> make_replicas(const Place& place,
                                            std::vector<BorrowedMemory> memory) const;
  BorrowedMemory borrowed_memory() const;  // the program's arrays that hold this worker's replicas
  // Adds the addresses of the replicas to `claimed`. Throws Error if one is there already, because
  // each worker needs its own memory.
  void claim_replica_memory(std::set<const float*>& claimed) const;

 private:
  TableId add(DeclaredTable table);
  void close_exact_tables();
  // Under "merge" a node's workers share one replica, so it cannot be in each one's own memory.
  bool scheme_can_borrow() const {
    return config_.sync.averages() && !config_.sync.average.rule.merges();
  }

  const EngineConfig& config_;
  std::vector<DeclaredTable> tables_;
  std::vector<DeclaredReplica> replicas_;
  std::vector<SamplerSpec> samplers_;
  std::vector<DeclaredHook> hooks_;
  std::optional<steps::Options> exact_steps_;
  uint64_t digest_of_exact_model_ = 0;
  AveragedValues exact_weights_;
  Description description_;
  Fingerprints fingerprints_;
  std::string text_;
  bool closed_ = false;
};

}  // namespace hemiola::runtime
