#include "hemiola/launch/host_checkpoints.h"

#include <fmt/core.h>

#include <algorithm>
#include <utility>

#include "hemiola/launch/job_result.h"
#include "hemiola/storage/checkpoint_folder.h"
#include "hemiola/storage/run_files.h"

namespace hemiola {

HostCheckpoints::HostCheckpoints(std::string run_folder, std::string checkpoint_folder)
    : run_folder_(std::move(run_folder)),
      checkpoint_folder_(std::move(checkpoint_folder)),
      highest_number_(next_sequence(checkpoint_folder_) - 1) {}

bool HostCheckpoints::is_out_of_sight() const {
  if (!has_report()) return false;
  const std::string path = checkpoint_folder_ + "/" + checkpoint_name(checkpoint_.number);
  if (hash_of_manifest_in(path) == checkpoint_.manifest_hash) return false;
  // In a shared folder, the checkpoint may have been replaced already by one that was not yet
  // reported. Any other higher number proves nothing, because a new leader with a disk of its own
  // may count from 1 again.
  return !has_checkpoint_since(checkpoint_folder_, highest_number_ + 1);
}

void HostCheckpoints::on_report(const std::string& host, const ResumeFlags& checkpoint) {
  host_ = host;
  checkpoint_ = checkpoint;
  highest_number_ = std::max(highest_number_, checkpoint.number);
  if (is_out_of_sight()) {
    note_checkpoint_host(run_folder_, host_, checkpoint_.number, checkpoint_.manifest_hash);
  } else {
    remove_checkpoint_host(run_folder_);
  }
}

void HostCheckpoints::prepare_restart(ResumeFlags& resume, LaunchOptions& options,
                                      bool may_reorder) const {
  const auto host = std::ranges::find(options.hosts, host_);
  if (host == options.hosts.end() || (host != options.hosts.begin() && !may_reorder)) return;
  if (is_out_of_sight()) resume = checkpoint_;
  std::iter_swap(options.hosts.begin(), host);
}

void HostCheckpoints::print_location() const {
  if (!is_out_of_sight()) return;
  print_notice(fmt::format("the results are on the host {}, and not in this machine's {}", host_,
                           run_folder_));
}

}  // namespace hemiola
