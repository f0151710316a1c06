// The supervisor of a job on several hosts may not see the checkpoints, because they are written on
// the host of the leader (the node that coordinates the job), and the hosts need not share a
// folder. It would then restart the job from an outdated checkpoint or from the beginning, and so
// would a later `--resume`.
//
// The leader therefore reports each checkpoint to the supervisor, which keeps the last report in a
// HostCheckpoints object. If the supervisor does not see that checkpoint, a note in its own folder
// of the run names the host (note_checkpoint_host() in storage/run_files.h).
#pragma once

#include <cstdint>
#include <string>

#include "hemiola/config/flags.h"
#include "hemiola/launch.h"

namespace hemiola {

class HostCheckpoints {
 public:
  // `run_folder` and `checkpoint_folder` are the run's folders on the supervisor's machine.
  HostCheckpoints(std::string run_folder, std::string checkpoint_folder);

  // The leader, which runs on `host`, has completed this checkpoint.
  void on_report(const std::string& host, const ResumeFlags& checkpoint);
  bool has_report() const { return checkpoint_.number > 0; }

  // For a restart of all nodes. `resume` is the newest checkpoint on the supervisor's machine, and
  // is replaced if the reported one is newer. The other nodes get the checkpoint from node 0, so
  // the host that has it moves to the front of `options.hosts`. If `may_reorder` is false, only a
  // checkpoint on the first host is used.
  void prepare_restart(ResumeFlags& resume, LaunchOptions& options, bool may_reorder) const;

  // Tells the user where the results are, unless the supervisor sees them. Call it at the end.
  void print_location() const;

 private:
  bool is_out_of_sight() const;

  const std::string run_folder_, checkpoint_folder_;
  uint32_t highest_number_;  // of the checkpoints that were reported, or were here at the start
  std::string host_;         // these two are from the last report
  ResumeFlags checkpoint_;
};

}  // namespace hemiola
