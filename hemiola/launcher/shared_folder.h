// The launcher's side of --share: a copy of its working folder, as a pack (Listing). Other
// machines thus get the same files whenever they join, even if the user has gone on editing.
#pragma once

#include <deque>

#include "hemiola/control/messages.h"
#include "hemiola/net/socket.h"

namespace hemiola::fleet {

// For the user. The reminder ends a message about a machine's failure; it is empty if nothing was
// left out.
struct PackNotices {
  std::string summary, reminder;
};

// Packs choose_shared_files(), except for those with a private key or with `token`. A launcher that
// `continues` a run keeps to the paths of the previous pack, because the job has written its own
// output into the folder since. Throws Error.
PackNotices pack_working_folder(const std::string& pack, const std::vector<std::string>& included,
                                const std::string& token, bool continues);

// For a machine that replaces the launcher, whose job has changed the folder since it arrived.
// Returns nothing unless the working folder is a FolderCopy.
std::optional<PackNotices> adopt_pack_of_copy(const std::string& pack);

class SharedFolder {
 public:
  // Throws Error.
  SharedFolder(const std::string& pack, const std::vector<std::string>& command);

  const SharedJob& job() const { return job_; }
  const Listing& listing() const { return listing_; }
  // Takes the next bytes from the first range. Returns nothing if that is not in the pack.
  std::optional<Chunk> next_chunk(std::deque<PackRange>& ranges) const;

 private:
  std::optional<std::string> read(PackRange range) const;

  const net::Fd pack_;
  SharedJob job_;
  Listing listing_;
};

}  // namespace hemiola::fleet
