// Lets nodes without a shared file system offer files by name and fetch them from each other, over
// the job's authenticated connections.
//
// A name must stand for the same bytes on every node that offers it, because a transfer whose
// sender fails continues from another node. Include a hash of the content if versions may differ.
//
// Thread safety: any thread other than a worker may call all methods, even after the job has ended.
#pragma once

#include <functional>
#include <string>

namespace hemiola {

class FileExchange {
 public:
  // Returns the local path of the file with this name, or an empty string if this node will have
  // the file later and the peer should wait for it. Throws Error if this node cannot provide it.
  using Locator = std::function<std::string(const std::string& name)>;

  virtual ~FileExchange() = default;

  // Answers the requests of peers with `locate`, which runs in a background thread. An empty
  // `locate` offers nothing. Every node of a job that fetches files must call this, because
  // requests to a node wait until it has done so. Once the call returns, the previous locator is no
  // longer in use.
  virtual void offer(Locator locate) = 0;

  // Asks the peers one after another for a file, and copies it from the first that has it. The file
  // appears at `path` complete or not at all. Throws Error with ErrorCode::unavailable if no peer
  // can send it, DiskError (io/file_store.h) if it cannot be written, and JobEnded (core/check.h)
  // if the job is over.
  virtual void fetch(const std::string& name, const std::string& path) = 0;

  // Like fetch(), but returns the content, which must fit in memory.
  virtual std::string read(const std::string& name) = 0;
};

}  // namespace hemiola
