// The section [sync] of a job's configuration file: how workers synchronise (the *scheme*, such as
// SSP or local SGD), which nodes hold a row of a parameter table (the *placement*), and how
// messages are compressed. A table is a matrix of parameters whose rows are spread over the nodes.
//
// Most of these settings depend on each other and on the model, so they start out unset. declare()
// registers them under their names (*keys*, such as sync.scheme), so that the user's values can be
// stored in them. complete() then chooses the rest and refuses combinations that cannot work.
#pragma once

#include <functional>
#include <map>
#include <optional>
#include <string>

#include "hemiola/average/replicas/options.h"
#include "hemiola/codec/row_coding.h"
#include "hemiola/config/scheme.h"
#include "hemiola/core/text/settings.h"
#include "hemiola/engine_settings.h"
#include "hemiola/table/options/placement.h"
#include "hemiola/table/options/sampling.h"
#include "hemiola/table/options/staleness.h"

namespace hemiola {

struct SyncOptions {
  // `lockfree` lets the threads of a node overwrite each other's updates, as in Hogwild, and
  // `exact` does not. `chosen` leaves the choice to complete().
  enum class Updates : uint8_t { chosen, exact, lockfree };

  // complete() fills in those of the next five fields that are still empty, `chosen` or 0.
  std::optional<Scheme> scheme;          // how workers synchronise (config/scheme.h)
  std::optional<Placement> placement;    // which nodes hold and cache a row
  std::optional<SamplingRule> sampling;  // how negative samples are drawn
  Updates updates = Updates::chosen;
  // The replication factor of rows. By default it is 2 if a node may be lost and the scheme does
  // not average replicas, and otherwise 1.
  uint32_t copies = 0;

  double cache_mb = 256;  // the memory in which each node caches other nodes' rows
  bool strict = false;    // two runs give the same result bit by bit
  std::map<std::string, StalenessRule> tables;  // by table name: overrides the staleness bound
  std::map<std::string, Placement> placements;  // by table name: overrides the placement
  // How the rows of tables are compressed in messages. It is derived from average.codec.
  RowCoding coding;
  // The options of the schemes that average replicas (complete copies of the model). Their method
  // of compression (average.codec, which is the setting sync.compress) also applies to tables.
  AverageOptions average;

  // Whether the scheme averages replicas instead of sharing rows of tables.
  bool averages() const { return scheme->average.has_value(); }
  // Whether whole partitions (groups of rows) move to the node that works on them next (the
  // placement "rotate"). If `placements` has entries, this function ignores `placement` and returns
  // whether any entry is "rotate". In a model with several tables, other tables may have another
  // placement, which placement_of() returns.
  bool rotates() const;
  size_t cache_bytes() const { return static_cast<size_t>(cache_mb * (1 << 20)); }
  StalenessRule staleness_of(const std::string& table) const;
  Placement placement_of(const std::string& table) const;
};

void declare(Settings& s, SyncOptions& o);

// What complete() has to know about the rest of the job.
struct SyncContext {
  Workload workload;  // properties of the model that decide which schemes fit it
  uint32_t nodes = 1;
  bool may_lose_nodes = false;  // nodes may be lost or join while the job runs
  // The user has given a setting that applies only to shared tables (see is_table_setting()).
  bool asks_for_tables = false;
  // Whether the user has written the setting with this key.
  std::function<bool(std::string_view)> is_given = [](std::string_view) { return false; };
};

// Whether the setting with this key applies only to schemes that share rows of tables instead of
// averaging replicas.
bool is_table_setting(std::string_view key);

// Chooses what the user left open. Throws Error for settings that contradict each other.
void complete(SyncOptions& o, const SyncContext& context);

}  // namespace hemiola
