// What a user's training code (the *program*) declares before it starts: its parameter tables, its
// samplers (which draw random rows), its hooks (functions that run while nobody trains, for example
// to recompute counts), and a description of its model. A node sets up its share of the model, and
// the protocols that synchronise it, from the declarations of its first worker.
//
// A *table* is a matrix of parameters that Hemiola stores, and a *push* is an update to its rows. A
// *replica* is a worker's complete copy of a model. The *scheme* is the method by which workers
// synchronise: either they share tables on a parameter server, or an *averaging scheme* averages
// their replicas. Such a scheme *borrows* a replica if it works directly on the program's array.
// *Exact steps* are synchronous steps that all nodes compute together, with a result that does not
// depend on the number of nodes (step_loops.h).
#pragma once

#include <functional>
#include <memory>
#include <set>
#include <string>
#include <vector>

#include "hemiola/average/replicas/replica.h"
#include "hemiola/config/engine_config.h"
#include "hemiola/core/distribution.h"
#include "hemiola/description.h"
#include "hemiola/steps/options.h"
#include "hemiola/table/options/options.h"

namespace hemiola::runtime {

struct DeclaredTable {
  TableSpec spec;             // its name, size, initial values and optimizer
  TableDetails details = {};  // the names of its rows, and their partitions (see rotates())
  // The floats of a row that the program sees. The row's remaining floats, up to spec.row_length,
  // hold either the state of the table's optimizer or the stamps of an `exact` table (see below).
  // If `growth` sets limits, the last float of a row tracks how long it has not been updated or, in
  // a copy that another node caches, how many pushes are still needed to create the row
  // (table/store/row_format.h).
  uint32_t length = 0;
  // The table applies each push only once, even if work is repeated after a failure. For that its
  // rows carry *stamps*, numbers that identify the work that they already include (row_copies.h).
  // This is unrelated to exact steps.
  bool exact = false;
  // After how many pushes a row is created, and after how many steps without one it may be removed.
  GrowthLimits growth = {};
  std::shared_ptr<const std::vector<float>> initial_values = {};  // spec.init may point into this
};

// A replica that the program keeps as an array of floats in its own memory.
struct DeclaredReplica {
  AveragedValues memory;  // that array, and how many of its values are not trained
  // The table that stores the array, cut into rows. A model trained in exact steps has none.
  std::optional<TableId> table;
};

struct DeclaredHook {
  // `start`: when training starts or resumes, or the set of nodes has changed. `epoch`: after a
  // loop over the data, and in any other collective operation (a call that all workers make
  // together) that follows a push. `save`: before a model or a checkpoint is written.
  Hook::When when{};
  // How many times `action` runs in succession. Each of these rounds sees the previous one's
  // changes.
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
  // Returns the table in which the replica is trained, or nothing if the scheme borrows its memory.
  // The last `statistics` values are not trained by gradients, like the running variance of batch
  // normalisation.
  std::optional<TableId> add_replica(const std::string& name, std::span<float> values,
                                     size_t statistics);
  uint32_t add_sampler(SamplerSpec spec);
  void add_hook(DeclaredHook hook);
  // Declares a model that is trained in exact steps.
  void add_exact_steps(const ExactModel& model);
  // Sets the description of the model, such as its type and settings, which are saved with it.
  void describe(Description description);
  // Throws Error, which names `what`, after close().
  void require_open(const std::string& what) const;
  // Ends the declarations, because the program begins to train or otherwise use the model. Throws
  // Error if they do not fit together. A program without tables gets a placeholder named "none".
  void close();

  const std::vector<DeclaredTable>& tables() const { return tables_; }
  const DeclaredTable& table(TableId id) const { return tables_[id.value]; }
  const std::vector<DeclaredReplica>& replicas() const { return replicas_; }
  const std::vector<SamplerSpec>& samplers() const { return samplers_; }
  const std::vector<DeclaredHook>& hooks() const { return hooks_; }
  const std::optional<steps::Options>& exact_steps() const { return exact_steps_; }
  // A hash of the argument of add_exact_steps().
  uint64_t digest_of_exact_model() const { return digest_of_exact_model_; }
  const Description& description() const { return description_; }
  // The declarations that must be the same in all workers, as lines "key = value".
  const std::string& text() const { return text_; }

  std::vector<TableSpec> specs() const;
  // The tables' descriptions and a hash of the training data, for checkpoints and saved models.
  JobData job_data() const;
  // Whether add_table() or add_replica() has been called. REQUIRES: close() has been called.
  bool has_model() const { return has_model_; }
  // An averaging scheme applies either to replicas that it borrows from the program
  // (program_replicas.h), or else to the tables, of which each worker then has a complete copy.
  bool borrows_replicas() const { return scheme_can_borrow() && !replicas_.empty(); }
  bool averages_tables() const { return config_.sync.averages() && !borrows_replicas(); }
  // Whether a part of the model is trained on the parameter server. If not, the node's tables serve
  // only for saving and for barriers, which the parameter server's protocol implements.
  bool trains_tables() const;
  uint64_t averaged_values() const;  // how many floats of each worker are averaged
  // The larger of averaged_values() and the number of floats that the nodes sum in each exact step.
  uint64_t dense_values() const;
  bool is_replica(const DeclaredTable& table) const;  // the table only stores a borrowed replica
  uint32_t replication_factor() const;                // the number of nodes that store each row
  // Whether the rows of some `exact` table carry stamps, which only a fault-tolerant job needs.
  bool has_stamps() const;
  bool expires_rows() const;  // some table removes rows that are no longer updated
  // Whether partitions (groups of rows) move to the node that needs them. Each whole partition is
  // then stored as one row.
  bool rotates() const;

  // The options of the node's tables. Throws Error if a setting names a table that does not exist.
  std::vector<TableOptions> table_options() const;
  // Creates the node's replicas, or returns nullptr if the scheme does not average. `place` gives
  // the node's rank and the numbers of nodes and workers. `memory` holds the result of
  // borrowed_memory() for each of the node's workers.
  std::unique_ptr<ReplicaSet> make_replicas(const Place& place,
                                            std::vector<BorrowedMemory> memory) const;
  BorrowedMemory borrowed_memory() const;  // the program's arrays that hold this worker's replicas
  // Adds the addresses of the replicas to `claimed`. Throws Error if one is there already, because
  // each worker needs its own memory.
  void claim_replica_memory(std::set<const float*>& claimed) const;

 private:
  TableId add(DeclaredTable table);
  // All averaging schemes can borrow, except for "merge", a variant of local SGD in which the
  // workers of a node share one replica, which therefore cannot be in each worker's own memory.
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
  Description description_;
  std::string text_;
  bool has_model_ = false;
  bool closed_ = false;
};

}  // namespace hemiola::runtime
