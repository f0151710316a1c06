#include "hemiola/train/checkpoint_restore.h"

#include <algorithm>
#include <array>

#include "hemiola/core/check.h"
#include "hemiola/kernels/vec.h"

namespace hemiola {
namespace {

// True for settings that do not change what the job learns. The data's paths may differ too: their
// size is compared once they are read.
bool may_differ(std::string_view key) {
  constexpr std::array kSections = {"cluster.", "checkpoint.", "sync."};
  constexpr std::array kKeys = {"job.name",          "train.epochs",   "train.evaluate_every",
                                "train.evaluate_on", "train.save",     "data.train",
                                "data.valid",        "data.test",      "data.train_labels",
                                "data.test_labels",  "data.analogies", "data.similarity",
                                "data.packed",       "data.memory_mb", "model.l2",
                                "data.vocab",        "train.time"};
  return std::any_of(kSections.begin(), kSections.end(),
                     [&](std::string_view s) { return key.starts_with(s); }) ||
         std::find(kKeys.begin(), kKeys.end(), key) != kKeys.end();
}

// Older versions wrote "auto" for a model's defaults, and numbers with more digits.
bool same_value(const Job& job, const std::string& key, const std::string& then,
                const std::string& now) {
  if (then == now || (then == "auto" && !job.has_named(key))) return true;
  char *then_end = nullptr, *now_end = nullptr;
  const float a = std::strtof(then.c_str(), &then_end), b = std::strtof(now.c_str(), &now_end);
  return !then.empty() && !now.empty() && *then_end == 0 && *now_end == 0 && a == b;
}

bool same_setting(const Manifest& manifest, const Job& job, std::string_view key) {
  const auto then = manifest.settings.find(std::string(key));
  for (const auto& [name, value] : job.values) {
    if (name != key) continue;
    return then != manifest.settings.end() && same_value(job, name, then->second, value);
  }
  return then == manifest.settings.end();
}

std::string count(uint64_t n, const std::string& what) {
  return std::to_string(n) + " " + what + (n == 1 ? "" : "s");
}

}  // namespace

void require_fits(const Manifest& manifest, const Job& job) {
  const auto refuse = [](const std::string& key, const std::string& then, const std::string& now) {
    throw Error("the checkpoint is of a run with " + key + " = " + then + ", but this job has " +
                now + "; resume with the same, or start without --resume");
  };
  if (manifest.model != job.model_name) refuse("model.kind", manifest.model, job.model_name);
  // Before ranking had this setting, only its loss bpr had negatives.
  if (manifest.model == "ranking" && !manifest.settings.contains("model.loss")) {
    const std::string then = manifest.settings.contains("model.negatives") ? "bpr" : "squared";
    if (then != job.text("model.loss")) refuse("model.loss", then, job.text("model.loss"));
  }
  for (const auto& [key, value] : job.values) {
    const auto then = manifest.settings.find(key);
    if (may_differ(key) || then == manifest.settings.end()) continue;
    if (same_value(job, key, then->second, value)) continue;
    if (value == "auto" && job.model->chooses_from_data(key)) continue;
    refuse(key, then->second.empty() ? "\"\"" : then->second, value.empty() ? "\"\"" : value);
  }
}

void require_same_choices(const Manifest& manifest, const Job& job,
                          const std::map<std::string, std::string>& chosen) {
  std::string needed;
  for (const auto& [key, value] : chosen) {
    const auto then = manifest.settings.find(key);
    if (then == manifest.settings.end() || then->second == "auto") continue;
    if (same_value(job, key, then->second, value)) continue;
    needed += " " + key + "=" + then->second;
  }
  if (needed.empty()) return;
  throw Error("the checkpoint has other settings than those chosen for these data; resume with" +
              needed + ", or start without --resume");
}

ResumePlan resume_plan(const Manifest& manifest, const Job& job) {
  const uint32_t nodes = job.cluster.nodes, workers = job.cluster.workers;
  std::string place = manifest.nodes == nodes
                          ? ""
                          : count(manifest.nodes, "node") + " wrote it, " + count(nodes, "node") +
                                (nodes == 1 ? " reads it" : " read it");
  if (!job.sync.averages()) {
    if (manifest.averages) place = "the mean of its replicas becomes the tables' rows";
    return {Resuming::all, place};
  }
  if (!manifest.averages) return {Resuming::model, "every replica starts from the tables' rows"};
  // All nodes have all rows at the end of an epoch.
  if (job.sync.scheme->average->merges()) return {Resuming::model, place};
  const uint32_t then = manifest.nodes * manifest.workers, now = nodes * workers;
  if (then != now) {
    return {Resuming::model, "it has the replicas of " + count(then, "worker") + ", now there " +
                                 (now == 1 ? "is " : "are ") + std::to_string(now) +
                                 ": every replica starts from their mean"};
  }
  for (const char* key : {"sync.scheme", "sync.compress", "sync.topology", "sync.outer_rate",
                          "sync.outer_momentum"}) {
    if (same_setting(manifest, job, key)) continue;
    return {Resuming::model,
            std::string(key) + " has changed: every replica starts from the mean of all"};
  }
  if (manifest.nodes != nodes) {
    return {Resuming::replicas,
            place + ": replicas are restored, but not what codecs had left for later rounds"};
  }
  return {Resuming::all, ""};
}

void restore(const CheckpointReader& checkpoint, TableSet& tables) {
  const NodeId self = tables.place().self;
  for (uint32_t t = 0; t < tables.size(); ++t) {
    const Rows& rows = tables.rows(TableId{t});
    const uint32_t length = rows.row_length();
    const auto fill = [&](Key key, float* row) {
      rows.options().each_in(key, row, [&](Key k, std::span<float> one) {
        checkpoint.row(rows.options().in_model(TableId{t}), k, one);
      });
    };
    if (!rows.adapts()) {
      rows.partition().each_of(self, [&](Key key) { fill(key, rows.owned(key)); });
      continue;
    }
    // Copies that were made in advance have initial values too, so restore them as well.
    for (uint32_t k = 0; k < rows.partition().rows(); ++k) {
      const Copies::Found found = rows.backup_store().look(Key{k});
      if (found.slot == Copies::kNone) continue;
      float* value = rows.backup_store().value(found.slot);
      fill(Key{k}, value);
      if (!found.owned) vec().copy(rows.backup_store().base(found.slot), value, length);
    }
  }
}

void restore(const CheckpointReader& checkpoint, Resuming what, ReplicaSet& replicas,
             AverageStateMachine& machine) {
  const ReplicaLayout& layout = replicas.layout();
  const Place& place = replicas.place();
  for (uint32_t t = 0; t < layout.tables().size(); ++t) {
    const TableSpec& spec = layout.tables()[t];
    const auto at = [&](float* replica, uint32_t k) {
      return replica + layout.table_at(TableId{t}) + k * layout.stride(TableId{t});
    };
    std::vector<float> model(spec.row_length);
    for (uint32_t k = 0; k < spec.rows; ++k) {
      checkpoint.row(TableId{t}, Key{k}, model);
      std::copy_n(model.begin(), layout.width(TableId{t}), at(replicas.mean(), k));
      for (uint32_t w = 0; w < place.workers_per_node; ++w) {
        const WorkerId worker{place.first_worker().value + w};
        const std::span<float> row(at(replicas.of(worker).rows(), k), spec.row_length);
        if (what == Resuming::model) {
          std::copy(model.begin(), model.end(), row.begin());
        } else {
          checkpoint.replica_row(worker, TableId{t}, Key{k}, row);
        }
      }
    }
  }
  if (what == Resuming::replicas) replicas.set_carried(checkpoint.momentum());
  std::unique_ptr<StateFields> kept;
  if (what == Resuming::all) kept = checkpoint.kept(place.self.value);
  machine.resume(kept.get());
}

}  // namespace hemiola
