#include "hemiola/launch/host_checkpoints.h"

#include <fmt/core.h>

#include <algorithm>
#include <utility>

#include "hemiola/launch/this_process.h"
#include "hemiola/storage/checkpoint_folder.h"
#include "hemiola/storage/run_files.h"

namespace hemiola {
namespace {

// The newest checkpoint, and one in case that is damaged.
constexpr size_t kReportsPerHost = 2;

}  // namespace

HostCheckpoints::HostCheckpoints(std::string run_folder, std::string checkpoint_folder)
    : run_folder_(std::move(run_folder)),
      checkpoint_folder_(std::move(checkpoint_folder)),
      highest_number_(next_sequence(checkpoint_folder_) - 1) {}

bool HostCheckpoints::is_visible(const ResumeFlags& checkpoint) const {
  const std::string path = checkpoint_folder_ + "/" + checkpoint_name(checkpoint.number);
  if (hash_of_manifest_in(path) == checkpoint.manifest_hash) return true;
  // In a shared folder, the checkpoint may have been replaced already by one that was not yet
  // reported. Any other higher number proves nothing, because a new leader with a disk of its own
  // may count from 1 again.
  return has_checkpoint_since(checkpoint_folder_, highest_number_ + 1);
}

void HostCheckpoints::on_report(const std::string& host, const ResumeFlags& checkpoint) {
  highest_number_ = std::max(highest_number_, checkpoint.number);
  // This comes first, so that the note is void if a shared folder shows the checkpoint only later.
  const uint64_t newest_here = hash_of_newest_checkpoint(run_folder_);
  reports_.insert(reports_.begin(), {host, checkpoint, is_visible(checkpoint)});
  size_t of_host = 0;
  std::erase_if(reports_,
                [&](const Report& r) { return r.host == host && ++of_host > kReportsPerHost; });
  if (reports_[0].was_visible) {
    remove_checkpoint_host(run_folder_);
  } else {
    note_checkpoint_host(run_folder_, {host, checkpoint.path}, newest_here);
  }
}

void HostCheckpoints::prepare_restart(Flags& flags, std::vector<std::string>& hosts,
                                      bool may_reorder) const {
  const auto report = std::ranges::find_if(
      reports_, [&](const Report& r) { return may_reorder || r.host == hosts[0]; });
  if (report == reports_.end()) return;
  std::iter_swap(hosts.begin(), std::ranges::find(hosts, report->host));
  if (report->was_visible) return;
  flags.resume = report->checkpoint;
  flags.resume_is_unverified = true;
}

void HostCheckpoints::discard(const std::string& host, const ResumeFlags& checkpoint) {
  std::erase_if(reports_, [&](const Report& r) {
    return r.host == host && r.checkpoint.path == checkpoint.path;
  });
  // If an older report remains, the restarted job notes its host with its next checkpoint.
  if (reports_.empty() || reports_[0].host != host) remove_checkpoint_host(run_folder_);
}

void HostCheckpoints::print_location() const {
  if (!has_report()) return;
  if (const auto newer = newer_checkpoint_elsewhere(run_folder_)) {
    print_notice(fmt::format("the results are not on this machine, but on the host {}, beside {}",
                             newer->host, newer->path));
  }
}

}  // namespace hemiola
