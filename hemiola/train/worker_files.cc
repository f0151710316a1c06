#include "hemiola/train/worker_files.h"

#include <utility>

#include "hemiola/cluster/block_scheduler.h"
#include "hemiola/cluster/why.h"
#include "hemiola/core/check.h"
#include "hemiola/storage/checkpoint_folder.h"
#include "hemiola/train/epochs.h"

namespace hemiola {
namespace {

// Shorter than any silence for which a node is dropped.
constexpr Duration kSurelyLeads = seconds(1);

std::string error_of(const std::function<void()>& attempt) {
  try {
    attempt();
  } catch (const Error& error) {
    return error.what();
  }
  return "";
}

}  // namespace

void WorkerFiles::warn(const std::string& line) const {
  if (is_first() && share_.listener) share_.listener->warn(line);
}

Checkpoints::Point WorkerFiles::point(bool last) {
  return {.passes = passes_,
          .elapsed = passes_.empty() ? 0 : passes_.back().ended,
          .last = last,
          .tables = share_.tables,
          .replicas = share_.replicas,
          .examples = share_.examples_per_epoch,
          .gather = [this] { gather_finite_model(); },
          .epochs = [this] { return records_of(share_, passes_); },
          .recovered = recovered_};
}

void WorkerFiles::gather_finite_model() {
  state_.gather();
  if (speaks()) state_.require_finite_model();
}

void WorkerFiles::hold() {
  if (!share_.checkpoints) return;
  held_.reset();
  held_ = share_.checkpoints->hold(point(false), port_, sum_);
  held_at_ = passes_.size();
}

void WorkerFiles::checkpoint(bool last, bool within) {
  if (!share_.checkpoints) return;
  Checkpoints::Point now = point(last);
  if (goes_back()) {
    now.held = &*held_;
  } else if (within && is_first() && passes_.size() % 2 == 0) {
    Begin stands;
    port_.call(stands);
    now.elapsed = stands.elapsed.seconds();
    now.blocks = std::move(stands.blocks);
    now.cut = hash_of(*share_.plan);
  }
  share_.checkpoints->at(now, port_, sum_);
}

void WorkerFiles::checkpoint_to_end() {
  do {
    checkpoint(true, true);
  } while (settle() && make_room());
}

bool WorkerFiles::settle() {
  return share_.checkpoints && share_.checkpoints->settle(share_.tables.place(), port_, sum_);
}

bool WorkerFiles::make_room() {
  settle();
  if (any(is_first() && share_.listener && share_.listener->free_reserve())) return true;
  if (!share_.checkpoints) return false;
  const std::string gone = is_first() ? spare_checkpoint(share_.checkpoints->folder()) : "";
  if (!gone.empty()) warn("the disk is full, so " + gone + " is deleted to make room");
  return any(!gone.empty());
}

bool WorkerFiles::has_model_of(uint32_t epoch) {
  return share_.saver && epoch > 0 && any(is_first() && share_.saver->epoch_there() == epoch);
}

// The first worker of each node saves. The others wait, so that nobody changes a row. Returns what
// has failed on this node.
std::string WorkerFiles::try_to_save() {
  if (!share_.saver) return "";
  const auto epoch = static_cast<uint32_t>(passes_.size() / 2);
  ModelSaver& saver = *share_.saver;
  RunListener* listener = is_first() ? share_.listener : nullptr;
  if (speaks() && share_.settings.open) saver.set_epoch(epoch);
  state_.hand_over();
  if (is_first()) saver.fence();
  uint64_t bytes = 0;
  for (const TableSpec& t : share_.task.tables())
    bytes += sizeof(float) * t.rows * (t.row_length + 1);
  if (listener) listener->saving(bytes / share_.tables.place().nodes);
  std::vector<double> sums = sum_({});
  for (uint32_t s = 0; s < ModelSaver::kSteps; ++s) {
    sums = sum_(speaks() ? saver.step(s, sums) : std::vector<double>(saver.length()));
  }
  if (listener) listener->saving(0);
  const std::string error = speaks() ? error_of([&] { saver.finish(sums); }) : "";
  if (!error.empty() || !listener || sums[0] > 0 || saver.bytes() == 0) return error;
  if (share_.settings.open) listener->kept(epoch);
  listener->saved(saver.folder(), saver.bytes());
  return "";
}

// On a full disk it makes room, or waits for it. Other failures get a second try: a node that was
// taken for dead may have been in the way. False: another node has failed, and ends the job.
bool WorkerFiles::insist(const std::function<std::string()>& attempt) {
  const Duration patience = share_.settings.patience;
  const Instant until = port_.now() + patience;
  for (bool again = false, waits = false;; again = true) {
    const std::string error = attempt();
    if (!any(!error.empty())) return true;
    const bool full = any(says_full(error));
    if (full ? !waits && make_room() : !again) continue;
    if (!full || any(port_.now() >= until) || winds_up_) {
      if (!error.empty()) throw Error(error);
      return false;
    }
    if (!std::exchange(waits, true)) {
      warn((error.empty() ? "the disk of another node is full" : error) + "; waiting up to " +
           text_of(patience) + " for room (cluster.patience_s)");
    }
    port_.sleep(seconds(1));
  }
}

void WorkerFiles::conclude(bool saves, Concluded how) {
  if (saves && !insist([this] { return try_to_save(); })) return;
  settle();
  bool again = false;
  const auto publish = [&]() -> std::string {
    std::function<void()> commit;
    std::string error;
    if (is_first() && share_.draft) error = error_of([&] { commit = share_.draft(); });
    // Parts of one sum may have come long ago. Two show that the others still follow this leader.
    // So the next one finds the draft, and deletes it.
    const Instant followed = port_.now();
    sum_({}), sum_({});
    if (commit) error = error_of(commit);
    const bool first_try = !std::exchange(again, true);
    if (!is_first() || !error.empty()) return error;
    // The next leader may have printed the result. Then this one never comes to a second try.
    if (first_try && port_.now() - followed > kSurelyLeads) return "this node was held up";
    if (commit && share_.listener) share_.listener->print_result();
    share_.concluded = how;
    return "";
  };
  if (insist(publish) && speaks()) share_.concluded = how;
}

bool WorkerFiles::was_concluded() {
  const auto knows = [&](Concluded how) { return speaks() && share_.concluded == how ? 1.0 : 0.0; };
  const auto sums = sum_({knows(Concluded::early), knows(Concluded::whole)});
  if (sums[0] + sums[1] == 0) return false;
  if (speaks()) share_.concluded = sums[1] > 0 ? Concluded::whole : Concluded::early;
  return true;
}

}  // namespace hemiola
