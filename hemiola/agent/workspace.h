// The run's folder as the nodes of one machine have it. That is the launcher's if the machine sees
// it. Otherwise it is a folder in runs/.joined, whose results the agent uploads. It stays there if
// they have not arrived, so that the next agent of the machine uploads its checkpoint.
#pragma once

#include <map>
#include <set>

#include "hemiola/control/this_process.h"
#include "hemiola/control/uploads.h"
#include "hemiola/unstable/storage/run_folder.h"

namespace hemiola::fleet {

// A folder in runs/.joined with a checkpoint of another run of this job; empty if there is none.
std::string earlier_copy_of(const Welcome& welcome);

class Workspace {
 public:
  // Throws Error.
  Workspace(const Welcome& welcome, MachineId self);

  const std::string& path() const { return path_; }
  bool is_shared() const { return !own_folder_; }
  MachineId predecessor() const { return predecessor_; }

  // Uploads a program's file or folder. `asker` then gets the first error, if any, and is closed.
  void deliver(const std::string& path, net::Fd asker);
  // Likewise for output that stays in its place: files that the launcher sees or that are older
  // than the agent are not copied, and later changes are uploaded when the leader's process ends.
  void follow(const std::string& path, net::Fd asker);
  // Deletes the launcher's copy of a checkpoint that a framework has rotated out, once a newer
  // one has arrived.
  void withdraw(const std::string& path);
  // Lets the programs continue, as far as they can then delete their files without harm.
  void release_askers();
  // With `as_leader` it also uploads what the program has added to followed folders and the run's.
  void on_process_end(bool as_leader);

  // The next Offer or Chunk.
  std::optional<Message> next_message(Instant now);
  void on(const Answer& answer, Instant now);
  void on_new_channel() {
    if (sending_) sending_->on_new_channel();
  }
  // The launcher is a new one, which has none of the files that were sent so far.
  void forget_uploads();
  void keep(const SavedAttempt& attempt) const;
  bool is_uploading() const { return !queue_.empty() || !withdrawn_.empty(); }
  // For how long this machine has had a checkpoint to upload, without any arriving. Call it often.
  Duration checkpoint_delay(Instant now);

  // For the files that the launcher sends.
  IncomingFiles::Place place_for(const Offer& offer);

  // Deletes what the launcher has got.
  void remove();

 private:
  struct Upload {
    std::string path, name;  // without a path it is a removal
    bool has_manifest = false;
    std::shared_ptr<net::Fd> asker = nullptr;  // shared by all files of one request
    net::Fd kept = {};                         // the program may delete its file without waiting
    bool needs_copy = false;                   // even if the launcher sees the file
  };

  void queue_results();
  void queue_removals();
  Instant earliest_time_of_new_files() const;
  void queue_files(const std::string& path, const std::shared_ptr<net::Fd>& asker,
                   bool with_old_files = false);
  void queue_file(const std::string& path, const std::string& name,
                  const std::shared_ptr<net::Fd>& asker);
  // Sets sending_ unless there is nothing new to send.
  void open(const Upload& upload);
  void finish(const std::string& error);

  std::string path_, lock_path_;
  net::Fd lock_;
  bool works_elsewhere_ = false;  // than in the launcher's working directory
  const Instant began_at_ = steady_now();
  Instant began_on_disk_;  // by the clock of the file system
  MachineId predecessor_ = 0;
  std::optional<RunFolder> own_folder_;

  std::set<std::string> followed_;   // paths
  std::set<std::string> withdrawn_;  // names
  std::deque<Upload> queue_;
  std::optional<OutgoingFiles> sending_;  // the first of the queue
  uint64_t sending_version_ = 0;
  std::map<std::string, uint64_t> sent_versions_;  // by name
  Instant next_scan_, next_try_, next_delay_check_;
  std::optional<Instant> behind_since_;
};

}  // namespace hemiola::fleet
