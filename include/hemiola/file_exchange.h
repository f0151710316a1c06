// The nodes of a job do not always share a file system, so the training data may exist on only some
// of them. A FileExchange lets a node offer files by name and fetch the files that its peers offer.
// It uses the job's own connections, so it serves only nodes that have authenticated themselves
// with the job's shared secret.
//
//   if (has_data) {
//     files.offer([](const std::string& name) -> std::string {
//       if (name != "corpus") throw Error("there is no file `" + name + "`");
//       return "/data/corpus.bin";
//     });
//   } else {
//     files.offer({});
//     files.fetch("corpus", "/tmp/corpus.bin");
//   }
//
// A name must stand for the same bytes on every node that offers it, because a transfer whose
// sender fails continues from another node. Include a hash of the content in the name if nodes may
// have different versions.
//
// Thread safety: all methods may be called from any thread other than a worker (a training thread).
// They stay safe after the job has ended, so a thread that is still loading data does not need to
// be stopped.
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
