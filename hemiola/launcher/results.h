// Decides which of the machines' files enter the run's folder, and which a resume sends back.
//
// A checkpoint is taken from anyone if it is further in training than the newest one here. All
// other files are the leader's, so an earlier leader can only add those that are missing. The
// launcher's own machine, which has the writer, counts as the leader's.
#pragma once

#include <array>
#include <filesystem>
#include <set>

#include "hemiola/config/engine_config.h"
#include "hemiola/config/flags.h"
#include "hemiola/control/messages.h"
#include "hemiola/control/uploads.h"
#include "hemiola/unstable/storage/checkpoint_folder.h"

namespace hemiola::fleet {

enum class Role : uint8_t { other, earlier_leader, leader };

// How far a checkpoint is in training. It may throw Error.
using ProgressOf = std::function<std::array<uint64_t, 4>(const Manifest&)>;

class Results {
 public:
  Results(const EngineConfig& config, const Flags& flags, ProgressOf progress_of);

  // `has_concluded`: the job has finished or stopped, so the summary here may be its final one.
  IncomingFiles::Place place_for(const Offer& offer, Role sender, bool has_concluded);
  // Whether the latest checkpoint whose upload has begun in this attempt is further in training
  // than any that is here.
  bool lacks_checkpoint() const;
  // Whether the run has no summary, or still the one from before this attempt.
  bool lacks_summary() const;
  void begin_attempt();
  uint32_t next_checkpoint() const;
  bool has_checkpoint_since(uint32_t number) const {
    return hemiola::has_checkpoint_since(checkpoints_, number);
  }
  std::optional<double> age_of_checkpoint() const;  // of the newest, in seconds
  // Exempts it from rotation, and returns its new path. Returns "" if there is none, or if one has
  // been kept already.
  std::string keep_oldest_checkpoint() const;
  void add_machine(const Status& status) {
    folders_.insert({status.working_directory, status.home});
  }
  // Whether a node of this machine is a member, and thus the writer.
  void set_writer_is_here(bool is_here);
  // Describes a file of this machine that could pass for a result, because it has the path at which
  // another machine has saved a newer one. Empty if there is none.
  std::string find_outdated_file() const;
  // What node 0 needs on its machine. Throws Error.
  std::deque<OutgoingFiles> files_to_resume(const ResumeFlags& resume) const;

 private:
  IncomingFiles::Place place_for_checkpoint(Manifest manifest, bool keeps_report);
  IncomingFiles::Place place_for_doubtful(const std::string& name, Manifest manifest) const;
  std::optional<Manifest> newest_checkpoint() const;
  std::vector<std::filesystem::path> paths_meant_by(const std::filesystem::path& name) const;

  const std::string run_, checkpoints_;
  const uint32_t keep_;
  const NumberRange damaged_;
  const ProgressOf progress_of_;
  std::optional<Manifest> latest_offered_;
  uint64_t earlier_summary_ = 0;                           // its version
  std::set<std::pair<std::string, std::string>> folders_;  // working and home, of the machines
  std::optional<std::filesystem::file_time_type> writer_here_since_;
};

}  // namespace hemiola::fleet
