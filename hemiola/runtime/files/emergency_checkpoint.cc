#include "hemiola/runtime/files/emergency_checkpoint.h"

#include <dirent.h>
#include <fmt/format.h>
#include <sys/file.h>

#include <algorithm>
#include <chrono>
#include <cstdio>
#include <thread>
#include <utility>

#include "hemiola/control/run_identity.h"
#include "hemiola/runtime/steps/state_note.h"
#include "hemiola/storage/survivor_rows.h"
#include "hemiola/unstable/core/check.h"
#include "hemiola/unstable/io/publish.h"
#include "hemiola/unstable/storage/checkpoint_folder.h"

namespace hemiola::runtime {
namespace {

constexpr uint64_t kLargestCopiedBytes = 64 << 20;

std::vector<SurvivorTable> survivor_tables_of(const TableSet& tables) {
  std::vector<SurvivorTable> held;
  for (TableId t{0}; t.value < tables.model_table_count(); ++t.value) {
    held.push_back({tables.partition_count(t), tables.partition_copies(t)});
  }
  return held;
}

// A replica may be in the middle of an averaging round, so the model's values are taken from the
// last mean. Only the optimiser state comes from this node's first replica.
std::vector<SurvivorTable> survivor_tables_of(const ReplicaSet& replicas) {
  const ReplicaLayout& layout = replicas.layout();
  const float* own = replicas.of(replicas.place().first_worker()).rows();
  std::vector<SurvivorTable> held;
  for (TableId t{0}; t.value < layout.tables().size(); ++t.value) {
    const TableSpec& spec = layout.tables()[t.value];
    auto rows = std::make_shared<std::vector<float>>(size_t{spec.rows} * spec.row_length);
    const PartitionView view{.rows = spec.rows,
                             .row_length = spec.row_length,
                             .chunks = {rows->data()},
                             .stride = spec.row_length,
                             .key_step = 1,
                             .memory = rows};
    for (uint32_t k = 0; k < spec.rows; ++k) {
      const size_t at = layout.table_at(t) + k * layout.stride(t);
      std::copy_n(own + at, spec.row_length, view.row(k).begin());
      std::copy_n(replicas.mean() + at, spec.values(), view.row(k).begin());
    }
    held.push_back({1, {{.view = view}}});
  }
  return held;
}

Manifest manifest_at(ProgressLog log, const LastBoundary::Copy& boundary,
                     const NodeGeneration& generation, uint64_t examples) {
  Manifest manifest = generation.checkpoints->base_manifest();
  manifest.nodes = generation.tables.place().nodes;
  manifest.workers = generation.tables.place().workers_per_node;
  manifest.examples = examples;
  const Position& position = boundary.position;
  manifest.epochs.assign(position.records.begin(), position.records.end() - position.is_in_epoch());
  const bool is_in_loop =
      position.loop && !position.loop->has_ended() && boundary.pass == log.pass();
  // The last mean may lack the updates of blocks that are logged as done, so they are repeated.
  if (generation.replicas || !is_in_loop) log.forget_done_blocks();
  manifest.progress_log = std::move(log);
  return manifest;
}

void await_files(const std::vector<std::string>& files) {
  const auto until = std::chrono::steady_clock::now() + std::chrono::seconds(60);
  for (const std::string& file : files) {
    for (; !is_there(file); std::this_thread::sleep_for(std::chrono::milliseconds(20))) {
      if (std::chrono::steady_clock::now() > until)
        throw Error("timed out waiting for a node to write " + file);
    }
  }
}

// The lock only avoids a duplicate checkpoint, so a holder that has frozen is not awaited for long.
std::shared_ptr<DIR> try_to_lock(const std::string& folder) {
  DIR* opened = ::opendir(folder.c_str());
  if (!opened) return nullptr;
  for (int attempt = 0; attempt < 600; ++attempt) {
    if (::flock(::dirfd(opened), LOCK_EX | LOCK_NB) == 0 || errno != EWOULDBLOCK) break;
    std::this_thread::sleep_for(std::chrono::milliseconds(100));
  }
  return {opened, ::closedir};
}

// Checkpoints that the run has passed over when it resumed do not count.
bool has_checkpoint_of(uint64_t steps, const std::string& folder, const ResumeFlags& resumed) {
  const auto newest = newest_good(folder, [](const std::string&) {});
  if (!newest) return false;
  const Manifest& manifest = newest->manifest;
  if (manifest.sequence > resumed.number && manifest.sequence <= resumed.last) return false;
  return steps_in_state_note(manifest.program_note) >= steps;
}

}  // namespace

void write_emergency_checkpoint(const Checkpoints& checkpoints, const ResumeFlags& resumed,
                                CheckpointWriter& writer, uint64_t steps, EventStream& events) try {
  const std::string& folder = checkpoints.folder();
  make_folders(folder, disk());
  const auto lock = try_to_lock(folder);
  if (has_checkpoint_of(steps, folder, resumed)) return;
  const std::string path = writer.write_alone(checkpoints, folder);
  events.log(Level::warning,
             fmt::format("an emergency checkpoint after {} steps is in {}", steps, path));
  events.emit(CheckpointSaved{path});
} catch (const std::exception& error) {
  events.log(Level::warning, std::string("cannot write an emergency checkpoint: ") + error.what());
}

// There is no CheckpointSaved, because a listener would take this for the run's newest checkpoint.
void write_doubtful_checkpoint(const Checkpoints& checkpoints, const Member& self,
                               CheckpointWriter& writer, uint64_t steps, EventStream& events) try {
  const std::string name = fmt::format("{}{}", kDoubtfulPrefix, self.node.value);
  const std::string folder = checkpoints.folder() + "/" + name;
  writer.write_alone(checkpoints, folder);
  remove_old(folder, next_sequence(folder) - 1, 1, disk());
  std::string text =
      fmt::format("{} has saved its state after {} steps as {}", self.description(), steps, name);
  // The launcher names the folder of one that is uploaded.
  if (!is_machines_copy(folder_of(checkpoints.folder())))
    text += "; to go on from there, start a new run with --resume " + folder;
  events.log(Level::warning, text);
} catch (const std::exception& error) {
  events.log(Level::warning, std::string("cannot write a doubtful checkpoint: ") + error.what());
}

void EmergencyCheckpoints::write(BlockedJob blocked, const LastBoundary::Copy& boundary,
                                 const NodeGeneration& generation, const Declarations& declared,
                                 EventStream& events) {
  HEMIOLA_CHECK(generation.checkpoints);
  const JobData data = declared.job_data();
  const Place& place = generation.tables.place();
  const std::string folder = generation.checkpoints->folder();
  const auto file_of = [&](uint32_t rank) {
    return folder + "/rescue-" + std::to_string(blocked.membership.members[rank].instance) + "-" +
           std::to_string(blocked.membership.generation.value) + ".safetensors";
  };
  std::vector<std::string> files;
  for (uint32_t rank = 0; rank < place.nodes; ++rank) {
    if (!blocked.lost[rank]) files.push_back(file_of(rank));
  }
  const std::string own = file_of(place.self.value);
  if (generation.replicas) {  // all nodes have the same mean
    if (own != files[0]) return;
    files.resize(1);
  }
  auto held = generation.replicas ? survivor_tables_of(*generation.replicas)
                                  : survivor_tables_of(generation.tables);
  uint64_t bytes = 0;
  for (const SurvivorTable& table : held) bytes += table.bytes();
  auto use = std::make_shared<TableUse>();
  if (!generation.replicas && bytes <= kLargestCopiedBytes) {
    for (SurvivorTable& table : held) table.detach();
  } else if (!generation.replicas) {
    use = in_place_;
  }
  writer_ =
      std::jthread([=, &events, held = std::move(held), earlier = std::move(writer_),
                    position = encode_position(boundary.position),
                    manifest = manifest_at(std::move(blocked.progress_log), boundary, generation,
                                           declared.description().examples)]() mutable {
        if (earlier.joinable()) earlier.join();
        try {
          {
            const std::lock_guard lock(use->mutex);
            write_survivor_rows(own, held, use->cancelled);
          }
          if (own != files[0]) return;
          await_files(files);
          events.log(Level::warning,
                     "an emergency checkpoint of epoch " + std::to_string(manifest.epoch()) +
                         " is in " + merge_survivor_rows(folder, files, manifest, position, data));
        } catch (const std::exception& error) {
          events.log(Level::warning,
                     std::string("cannot write an emergency checkpoint: ") + error.what());
        }
        for (const std::string& file : files) std::remove(file.c_str());
      });
}

void EmergencyCheckpoints::release_tables() {
  const auto use = std::exchange(in_place_, std::make_shared<TableUse>());
  use->cancelled = true;
  const std::lock_guard lock(use->mutex);
}

}  // namespace hemiola::runtime
