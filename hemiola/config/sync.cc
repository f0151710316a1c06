#include "hemiola/config/sync.h"

#include <fmt/format.h>

#include <algorithm>
#include <set>

#include "hemiola/average/graphs/topology.h"
#include "hemiola/average/replicas/strategy.h"
#include "hemiola/codec/codec.h"
#include "hemiola/unstable/core/check.h"

namespace hemiola {
namespace {

CodecRule parse_codec(std::string_view text) { return text; }

using Updates = SyncOptions::Updates;

// A strict table adds up the updates of a row in a fixed order on a fixed node, so rows must not
// move.
void refuse_strict(const StalenessRule& staleness, const Placement& placement,
                   const std::string& where) {
  if (!staleness.strict || !placement.adapts()) return;
  throw Error("`bsp strict`" + where + " needs placement \"static\", but it is \"" +
              placement.name() +
              "\": if rows move or are copied on demand, runs are not bit-identical");
}

void complete_placement(SyncOptions& o) {
  refuse_strict(o.scheme->staleness, *o.placement, "");
  std::set<std::string> overridden_tables;
  for (const auto& [table, staleness] : o.tables) overridden_tables.insert(table);
  for (const auto& [table, placement] : o.placements) overridden_tables.insert(table);
  for (const std::string& table : overridden_tables) {
    refuse_strict(o.staleness_of(table), o.placement_of(table), " of table `" + table + "`");
  }
  if (o.strict && o.sampling && o.sampling->kind == SamplingRule::Kind::local) {
    throw Error("sync.sampling = \"" + o.sampling->name() +
                "\" prefers local rows, so runs under `bsp strict` would not be bit-identical; use "
                "independent or pool");
  }
}

bool any_strict(const SyncOptions& o) {
  return o.strict || std::ranges::any_of(o.tables, [](auto& table) { return table.second.strict; });
}

void complete_compression(SyncOptions& o) {
  const CodecRule& codec = o.average.codec;
  if (codec == CodecRule::Kind::none) return;
  if (o.averages()) return require_codec_fits(*o.scheme->average, codec);
  const std::string compress = codec.name();
  o.coding = parse_row_coding(compress);
  if (any_strict(o)) {
    throw Error("sync.compress = \"" + compress +
                "\" sends a part of each update later, so the result would depend on the "
                "number of nodes, which `bsp strict` does not allow; leave it out, or use bsp");
  }
}

void complete_average(SyncOptions& o, const SyncContext& context) {
  if (!context.workload.can_average) {
    throw Error(context.workload.name + " cannot be averaged, but sync.scheme = \"" +
                o.scheme->name() +
                "\" is an averaging scheme; choose bsp, bsp strict, ssp(S), essp(S) or async");
  }
  if (o.strict && o.scheme->average->merges()) {
    throw Error(
        "`sync.strict` needs a fixed number of steps between averages, but under \"merge\" that "
        "number depends on the fastest node; use sync.scheme = \"local(64)\"");
  }
  o.average.rule = *o.scheme->average;
  if (o.average.rule.kind == AverageRule::Kind::diloco) {
    use_diloco_defaults(o.average, context.is_given);
  }
  o.average.idle_workers_count = context.workload.is_dense;
  if (!o.average.topology.empty()) parse_topology(o.average.topology);
  if (o.updates == Updates::chosen) o.updates = Updates::lockfree;
  o.placement = Placement{};
}

// Where rows move depends on timing, which rules out strict runs. Partitions cannot be compressed.
// `intent` refreshes copies unasked, as essp does, and without a bound it can learn less per epoch.
const char* default_placement(const SyncOptions& o, const SyncContext& context) {
  if (o.scheme->rotate) return "rotate";
  if (context.nodes == 1 || any_strict(o) || !o.placements.empty()) return "static";
  if (context.workload.has_partitions && o.average.codec == CodecRule::Kind::none) return "rotate";
  const bool is_essp = o.scheme->staleness.push && o.scheme->staleness.bounded();
  return is_essp && context.workload.gains_from_intents ? "intent" : "static";
}

void check_rotation(const SyncOptions& o, const SyncContext& context) {
  const auto rotated = [](const auto& table) { return table.second.rotates(); };
  if (!o.placement->rotates() && std::ranges::none_of(o.placements, rotated)) return;
  if (!context.workload.has_partitions) {
    throw Error("\"rotate\" needs blocks of data that each use few partitions of the rows, which " +
                context.workload.name + " does not have");
  }
  if (o.average.codec == CodecRule::Kind::none) return;
  throw Error("\"rotate\" sends partitions uncompressed; remove sync.compress");
}

// One table that depends on timing would make the whole run depend on it.
void make_all_tables_strict(SyncOptions& o) {
  for (auto& [table, staleness] : o.tables) {
    if (staleness.name() == "bsp") staleness.strict = true;
    if (staleness.strict) continue;
    throw Error(
        fmt::format("sync.tables gives `{}` the scheme \"{}\", under which runs are not "
                    "bit-identical as `bsp strict` promises; remove one of the two",
                    table, staleness.name()));
  }
}

void complete_tables(SyncOptions& o, const SyncContext& context) {
  Scheme& scheme = *o.scheme;
  if (scheme.staleness.name() == "bsp") scheme.staleness.strict = o.strict;
  o.strict = o.strict || scheme.staleness.strict;
  if (scheme.staleness.strict) make_all_tables_strict(o);
  if (scheme.shared && context.nodes > 1) {
    throw Error(fmt::format(
        "sync.scheme = \"shared\" supports only one node; with {} nodes choose bsp, bsp "
        "strict, ssp(S), essp(S) or async",
        context.nodes));
  }
  const bool lockfree = (scheme.shared || scheme.rotate) && context.workload.can_average;
  if (o.updates == Updates::chosen) o.updates = lockfree ? Updates::lockfree : Updates::locked;
  if (!o.placement) o.placement = parse_placement(default_placement(o, context));
  check_rotation(o, context);
  complete_placement(o);
}

void refuse_inexact(const SyncOptions& o, const Workload& workload) {
  const bool is_lossy = o.average.codec != CodecRule::Kind::none;
  if (!is_lossy && o.updates == Updates::locked) return;
  throw Error(workload.name + " needs exact counts, but " +
              (is_lossy ? "sync.compress rounds them" : "sync.updates = \"lockfree\" loses some") +
              "; leave it out");
}

}  // namespace

bool SyncOptions::rotates() const {
  if (placements.empty()) return placement->rotates();
  return std::ranges::any_of(placements, [](const auto& table) { return table.second.rotates(); });
}

StalenessRule SyncOptions::staleness_of(const std::string& table) const {
  const auto own = tables.find(table);
  return own != tables.end() ? own->second : scheme->staleness;
}

Placement SyncOptions::placement_of(const std::string& table) const {
  const auto own = placements.find(table);
  return own != placements.end() ? own->second : *placement;
}

void declare(Settings& s, SyncOptions& o) {
  const char* const table_schemes = "sync.scheme=shared|bsp|ssp|essp|async";
  s.add("sync.scheme", o.scheme, parse_scheme,
        "how workers synchronise. Rows in tables: shared (one node), bsp, bsp strict, ssp(S), "
        "essp(S), async. Averaged replicas: merge, allreduce, local(H), outer(H), diloco, "
        "groups(M, S), gossip, consensus, backup_workers. Partitions that move between "
        "nodes: rotate. Exact steps, the default for PyTorch: exact");
  s.add("sync.strict", o.strict, "deterministic mode: two runs give bit-identical results")
      .only("sync.scheme=bsp|allreduce|local|outer");
  s.add("sync.updates", o.updates, {{"locked", Updates::locked}, {"lockfree", Updates::lockfree}},
        "whether every update is kept, or threads of a node may overwrite each other's as in "
        "Hogwild")
      .only(table_schemes);
  s.add("sync.tables", o.tables, parse_staleness,
        "overrides the scheme for individual tables: { factors = \"ssp(2)\" }")
      .only(table_schemes);
  s.add("sync.placement", o.placement, parse_placement,
        "which node owns or copies a row: rotate, static, relocate, replicate, replicate(N), nups, "
        "nups(N), intent")
      .only(table_schemes);
  s.add("sync.placements", o.placements, parse_placement,
        "overrides the placement for individual tables: { relations = \"replicate\" }")
      .only(table_schemes);
  s.add("sync.sampling", o.sampling, parse_sampling,
        "how negative samples are drawn: independent, pool, pool(U, G), local (biased); auto: "
        "a pool if each example draws several and their rows must be fetched")
      .only(table_schemes);
  s.add("sync.copies", o.copies,
        "nodes that store each row: with 2, no row is lost when a node fails; auto: 2 if the job "
        "survives lost nodes and keeps rows in tables")
      .from(1, 2)
      .automatic();
  s.add("sync.cache_mb", o.cache_mb,
        "memory of each node for copies of other nodes' rows; the rows of the current step may "
        "exceed it")
      .from(0, 1e7);
  s.add("sync.compress", o.average.codec, parse_codec,
        "codec for messages between nodes: none, bf16, quantise(2|4|8); for replicas also "
        "topk(SHARE), sign; for exact steps only quantise(4|8)");
  declare(s, o.average);
}

namespace {

constexpr std::string_view kTableKeys[] = {"sync.updates",    "sync.tables",   "sync.placement",
                                           "sync.placements", "sync.sampling", "sync.copies",
                                           "sync.cache_mb"};

// A strict job needs a scheme in which nothing depends on timing.
std::string default_strict_scheme(const SyncContext& context) {
  const Workload& workload = context.workload;
  const bool averages = context.nodes > 1 && !context.asks_for_tables && workload.is_dense &&
                        workload.can_average && workload.replicas_fit;
  return averages ? "local(8)" : "bsp";
}

// Several nodes prefer rotation if the workload has partitions, and otherwise merging. Rotation
// cannot compress, and a dense workload that is compressed needs a fixed number of steps between
// averages.
std::string default_scheme(const SyncOptions& o, const SyncContext& context) {
  if (o.strict) return default_strict_scheme(context);
  if (context.nodes == 1) return "shared";
  if (context.asks_for_tables || !context.workload.can_average) return "essp(3)";
  const bool compresses = o.average.codec != CodecRule::Kind::none;
  if (context.workload.has_partitions) return compresses ? "essp(3)" : "rotate";
  if (!context.workload.replicas_fit) return "essp(3)";
  return context.workload.is_dense && compresses ? "local(8)" : "merge";
}

}  // namespace

bool is_table_setting(std::string_view key) {
  return std::any_of(std::begin(kTableKeys), std::end(kTableKeys), [&](std::string_view name) {
    return key == name || (key.starts_with(name) && key[name.size()] == '.');
  });
}

void complete(SyncOptions& o, const SyncContext& context) {
  if (!o.scheme) o.scheme = parse_scheme(default_scheme(o, context));
  if (o.scheme->exact) {
    throw Error(context.workload.name +
                " takes no exact steps, but sync.scheme = \"exact\"; for runs that are "
                "bit-identical, set sync.strict = true");
  }
  if (o.copies == 0) o.copies = !o.averages() && context.may_lose_nodes ? 2 : 1;
  if (o.averages()) {
    complete_average(o, context);
  } else {
    complete_tables(o, context);
  }
  complete_compression(o);
  if (context.workload.needs_exact_sums) refuse_inexact(o, context.workload);
}

}  // namespace hemiola
