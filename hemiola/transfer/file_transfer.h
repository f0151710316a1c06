// Copies files between nodes in chunks, over the job's connections. A file appears whole or not at
// all, whichever node fails. All methods block, so the event loop must never call them.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <utility>

#include "hemiola/transfer/calls.h"
#include "hemiola/unstable/io/publish.h"

namespace hemiola {

// Makes a blocking call, as Node::call does.
using CallRunner = std::function<void(Call&)>;

inline constexpr uint32_t kFileChunk = 1 << 20;

// Thread safety: each object is for one thread, but several objects may be used concurrently.
class FileTransfer {
 public:
  // `server` may be kCurrentLeader.
  FileTransfer(CallRunner run_call, NodeId server, const FileStore& store = disk())
      : run_call_(std::move(run_call)), server_(server), store_(store) {}

  // Both throw Error if a disk fails or the server leaves the job, and JobEnded if the job ends.
  void fetch(const std::string& name, const std::string& to_path) const;
  void send(const std::string& path, const std::string& name) const;
  // Returns the content of a file of at most kFileChunk bytes.
  std::string read(const std::string& name) const;
  // Reads up to kFileChunk bytes. See AskFile::waits_for_reconnect.
  FileAnswer read_chunk(const std::string& name, uint64_t offset, bool waits_for_reconnect) const;

 private:
  // Throws Error if the server reports one.
  FileAnswer ask(FileRequest request, bool waits_for_reconnect = true) const;

  const CallRunner run_call_;
  const NodeId server_;
  const FileStore& store_;
};

// Maps a name to a local path, and throws Error if other nodes may not access that file. For reads,
// an empty path makes the server answer FileAnswer::kNotReady.
using PathResolver = std::function<std::string(const std::string& name)>;
// Resolves relative names inside the folder and rejects all others.
PathResolver files_in(std::string folder);

class FileServer {
 public:
  // `fetched` locates downloads, and `sent` uploads, which are refused if it is empty.
  FileServer(CallRunner run_call, PathResolver fetched, PathResolver sent = {},
             const FileStore& store = disk())
      : run_call_(std::move(run_call)),
        fetched_(std::move(fetched)),
        sent_(std::move(sent)),
        store_(store) {}

  // Answers requests until the job ends.
  void serve();

  FileAnswer answer(NodeId from, const FileRequest& request);

 private:
  using Key = std::pair<NodeId, std::string>;  // the uploading node and the file's name
  struct Upload {
    std::unique_ptr<Publisher> file;  // written under a temporary name until commit()
    uint64_t size = 0;
  };

  void write(const Key& key, const FileRequest& request);
  void commit(const Key& key);

  const CallRunner run_call_;
  const PathResolver fetched_;
  const PathResolver sent_;
  const FileStore& store_;
  std::map<Key, Upload> uploads_;
  std::set<Key> committed_;  // finished uploads, so that a repeated commit does nothing
};

}  // namespace hemiola
