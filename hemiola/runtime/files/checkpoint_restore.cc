#include "hemiola/runtime/files/checkpoint_restore.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>

#include "hemiola/runtime/steps/state_note.h"
#include "hemiola/unstable/core/check.h"
#include "hemiola/unstable/core/text/human.h"

namespace hemiola::runtime {
namespace {

bool same_setting(const Manifest& manifest, const EngineConfig& config, std::string_view key) {
  const auto stored = manifest.settings.find(std::string(key));
  for (const auto& [name, value] : config.values) {
    if (name != key) continue;
    return stored != manifest.settings.end() && config.same_value(name, stored->second, value);
  }
  return stored == manifest.settings.end();
}

std::string counted(uint64_t n, const std::string& what) {
  return std::to_string(n) + " " + what + (n == 1 ? "" : "s");
}

// The position has had a file of its own since 0.5.
void refuse_old_checkpoint(const Manifest& manifest, const std::string& path) {
  if (!manifest.position_file.name.empty()) return;
  const std::string& own_file = manifest.program_file.name;
  throw Error(
      fmt::format(
          "{} was written by a version of Hemiola before 0.5, whose checkpoints cannot be resumed; "
          "finish the run with that version, or {}",
          path,
          own_file.empty()
              ? "stop it there and start a new run from its model with --resume RUN/model"
              : "load the weights in its " + own_file + " before join() and start a new run"),
      ErrorCode::incompatible);
}

void require_same_way_of_training(const Manifest& manifest, const Declarations& declared,
                                  const std::string& path) {
  const bool was_exact = !manifest.program_file.name.empty();
  if (manifest.tables.empty() || declared.tables().empty() ||
      was_exact == declared.has_exact_tables())
    return;
  throw Error(
      fmt::format(
          "{} was written under the scheme {}; resume it with that as sync.scheme, or start "
          "from that run's saved model with --resume RUN/model",
          path, shown(manifest.scheme)),
      ErrorCode::incompatible);
}

void require_same_kind_of_state(const CheckpointReader& checkpoint, const Declarations& declared,
                                uint64_t own_seed, const std::string& path) {
  const bool stored = !checkpoint.manifest().program_file.name.empty();
  const auto& exact = declared.exact_steps();
  const bool is_saved_model = checkpoint.manifest().sequence == 0;
  if (!stored && (!exact || (is_saved_model && declared.has_exact_tables()))) return;
  if (stored && exact &&
      declared.digest_of_exact_model() ==
          decode_state_note(checkpoint.manifest().program_note).model_digest) {
    return;
  }
  if (const uint64_t seed = checkpoint.manifest().seed; stored && exact && seed != own_seed) {
    throw Error(fmt::format("{} was written with the seed {}, but this job has {}; resume with "
                            "join(seed={}) or the setting job.seed={}, or start a new run",
                            path, seed, own_seed, seed, seed),
                ErrorCode::incompatible);
  }
  throw Error(fmt::format("{} was written for another model, optimizer or seed, or other objects "
                          "in state=; resume with the "
                          "program that wrote it, or start a new run",
                          path),
              ErrorCode::incompatible);
}

class ResumedRows final : public RowSource {
 public:
  explicit ResumedRows(const CheckpointReader& checkpoint) : checkpoint_(checkpoint) {}

  std::string open(uint32_t) override { return checkpoint_.path(); }
  bool fill(TableId table, Key key, std::span<float> row) override {
    checkpoint_.row(table, key, row);
    return true;
  }
  void each_in_partition(TableId table, uint32_t partition, const Visit& visit) override {
    checkpoint_.each_in_partition(table, partition, visit);
  }
  std::vector<uint64_t> push_counts(TableId table, uint32_t partition) override {
    return checkpoint_.push_counts(table, partition);
  }

 private:
  const CheckpointReader& checkpoint_;
};

}  // namespace

std::unique_ptr<const Resumed> open_checkpoint(const EngineConfig& config,
                                               const Declarations& declared,
                                               const std::string& path) {
  GoodCheckpoint good{path, read_manifest(path)};
  Manifest& manifest = good.manifest;
  const Description& description = declared.description();
  const bool is_checkpoint = manifest.sequence > 0;
  if (is_checkpoint) refuse_old_checkpoint(manifest, path);
  if (is_checkpoint) require_same_way_of_training(manifest, declared, path);
  const bool other_data = manifest.data != description.data_digest;
  const ResumeChoice choice =
      description.on_resume ? description.on_resume(manifest, other_data) : ResumeChoice{};
  ResumePlan plan = resume_plan(manifest, config, declared.borrows_replicas());
  if (other_data) manifest.progress_log->forget_done_blocks();
  if (choice.start_over) {
    manifest.progress_log->start_over();
    manifest.epochs.clear();
    manifest.position_file = {};
  }
  CheckpointReader checkpoint(std::move(good), declared.job_data());
  require_same_kind_of_state(checkpoint, declared, config.seed, path);
  if (checkpoint.matches_few_rows()) {
    throw Error(
        fmt::format("most of the saved rows of a table do not occur in the new data ({}); train on "
                    "the old and the new data together",
                    checkpoint.changes()));
  }
  if (!checkpoint.same_rows() && plan.scope == RestoreScope::all)
    plan.scope = RestoreScope::replicas;
  std::string text = checkpoint.changes();
  if (text.empty() && other_data && is_checkpoint) text = "different data, but no new rows";
  if (!text.empty()) text = "resuming with " + text + (choice.note.empty() ? "" : "; ");
  return std::make_unique<const Resumed>(std::move(checkpoint), plan, text + choice.note);
}

ResumePlan resume_plan(const Manifest& manifest, const EngineConfig& config,
                       bool borrows_replicas) {
  const uint32_t nodes = config.cluster.nodes, workers = config.cluster.workers;
  const bool is_saved_model = manifest.sequence == 0;  // it does not record the number of nodes
  std::string note = is_saved_model || manifest.nodes == nodes
                         ? ""
                         : counted(manifest.nodes, "node") + " wrote the checkpoint, " +
                               counted(nodes, "node") + (nodes == 1 ? " reads it" : " read it");
  if (!manifest.program_file.name.empty() && !same_setting(manifest, config, "sync.compress")) {
    note += fmt::format(
        "{}sync.compress is now \"{}\", so the result will differ from that of an uninterrupted "
        "run",
        note.empty() ? "" : "; ", config.sync.average.codec.name());
  }
  if (borrows_replicas || manifest.tables.empty()) return {RestoreScope::all, note};
  if (!config.sync.averages()) {
    if (manifest.averages) note = "the mean of its replicas becomes the tables' rows";
    return {RestoreScope::all, note};
  }
  if (!manifest.averages)
    return {RestoreScope::model, "every replica starts from the tables' rows"};
  // Under "merge" all nodes have the whole model at the end of an epoch.
  if (config.sync.scheme->average->merges()) return {RestoreScope::model, note};
  const uint32_t stored_workers = manifest.nodes * manifest.workers,
                 current_workers = nodes * workers;
  if (stored_workers != current_workers) {
    return {RestoreScope::model,
            "the checkpoint has the replicas of " + counted(stored_workers, "worker") +
                ", but now there " + (current_workers == 1 ? "is " : "are ") +
                std::to_string(current_workers) + ": every replica starts from their mean"};
  }
  for (const char* key : {"sync.scheme", "sync.compress", "sync.topology", "sync.outer_rate",
                          "sync.outer_momentum"}) {
    if (same_setting(manifest, config, key)) continue;
    return {RestoreScope::model,
            std::string(key) +
                " has changed: every replica starts from the mean of the saved replicas"};
  }
  if (manifest.nodes != nodes) {
    return {RestoreScope::replicas,
            note + ": replicas are restored, but not the compression residuals"};
  }
  return {RestoreScope::all, ""};
}

std::unique_ptr<RowSource> rows_of(const CheckpointReader& checkpoint) {
  return std::make_unique<ResumedRows>(checkpoint);
}

void restore_tables(const CheckpointReader& checkpoint, TableSet& tables) {
  ResumedRows rows(checkpoint);
  tables.load(rows);
}

void restore_replicas(const CheckpointReader& checkpoint, RestoreScope scope, ReplicaSet& replicas,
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
        if (scope == RestoreScope::model) {
          std::copy(model.begin(), model.end(), row.begin());
        } else {
          checkpoint.replica_row(worker, TableId{t}, Key{k}, row);
        }
      }
    }
  }
  if (scope == RestoreScope::replicas) replicas.set_momentum(checkpoint.momentum());
  std::unique_ptr<StateFields> kept;
  if (scope == RestoreScope::all) kept = checkpoint.scheme_state(place.self.value);
  machine.resume(kept.get());
}

void restore_borrowed(const CheckpointReader& checkpoint, const Declarations& declared) {
  for (const DeclaredReplica& replica : declared.replicas()) {
    if (!replica.table) continue;
    std::vector<float> row(declared.table(*replica.table).length);
    std::span<float> left = replica.memory.values;
    for (Key key{0}; !left.empty(); ++key.value) {
      checkpoint.row(*replica.table, key, row);
      const size_t count = std::min(row.size(), left.size());
      std::copy_n(row.begin(), count, left.begin());
      left = left.subspan(count);
    }
  }
}

}  // namespace hemiola::runtime
