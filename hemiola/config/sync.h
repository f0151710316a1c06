// The section [sync]. Most of its settings depend on each other and on the model, so they start out
// unset, and complete() chooses those that the user has not given.
#pragma once

#include <functional>
#include <map>
#include <optional>
#include <string>

#include "hemiola/average/replicas/options.h"
#include "hemiola/codec/row_coding.h"
#include "hemiola/config/scheme.h"
#include "hemiola/engine_settings.h"
#include "hemiola/table/options/placement.h"
#include "hemiola/table/options/sampling.h"
#include "hemiola/table/options/staleness.h"
#include "hemiola/unstable/core/text/settings.h"

namespace hemiola {

struct SyncOptions {
  // `lockfree` lets the threads of a node overwrite each other's updates, as in Hogwild.
  enum class Updates : uint8_t { chosen, locked, lockfree };

  // complete() fills in those of the next four fields that are still empty, `chosen` or 0.
  std::optional<Scheme> scheme;
  std::optional<Placement> placement;
  Updates updates = Updates::chosen;
  // The replication factor. It defaults to 2 if nodes may be lost and !averages(), and else to 1.
  uint32_t copies = 0;

  std::optional<SamplingRule> sampling;         // empty: see Sampling::rule_for()
  double cache_mb = 256;                        // per node
  bool strict = false;                          // two runs give the same result bit by bit
  std::map<std::string, StalenessRule> tables;  // by table name: overrides the staleness bound
  std::map<std::string, Placement> placements;  // by table name: overrides the placement
  // Derived from average.codec.
  RowCoding coding;
  // average.codec, the setting sync.compress, also applies to tables.
  AverageOptions average;

  bool averages() const { return scheme->average.has_value(); }
  // If `placements` has entries, this ignores `placement` and says whether any entry is "rotate".
  bool rotates() const;
  size_t cache_bytes() const { return static_cast<size_t>(cache_mb * (1 << 20)); }
  StalenessRule staleness_of(const std::string& table) const;
  Placement placement_of(const std::string& table) const;
};

void declare(Settings& s, SyncOptions& o);

// What complete() has to know about the rest of the job.
struct SyncContext {
  Workload workload;
  uint32_t nodes = 1;
  bool may_lose_nodes = false;  // nodes may be lost or join while the job runs
  // The user has given a setting that applies only to shared tables (see is_table_setting()).
  bool asks_for_tables = false;
  std::function<bool(std::string_view)> is_given = [](std::string_view) { return false; };
};

// Whether the setting applies only to schemes that use tables.
bool is_table_setting(std::string_view key);

// Chooses what the user left open. Throws Error for settings that contradict each other.
void complete(SyncOptions& o, const SyncContext& context);

}  // namespace hemiola
