// Copies files between nodes that have no shared file system, in chunks, over the job's existing
// connections. A node runs a FileServer, and other nodes use a FileTransfer to download files from
// it or upload files to it. A file appears complete or not at all, whichever node fails meanwhile.
//
//   FileServer(run_call, files_in("/data")).serve();              // in a thread of node 0
//   FileTransfer(run_call, NodeId{0}).fetch("a.bin", "/tmp/a");  // in a thread of another node
//
// `run_call` is a CallRunner (see below). All methods block, so call them from background threads,
// never from the thread that handles the node's messages (its event loop).
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <utility>

#include "hemiola/io/publish.h"
#include "hemiola/transfer/calls.h"

namespace hemiola {

// Hands a request (a Call) to the node's event loop and waits until it is complete. Node::call is
// such a function.
using CallRunner = std::function<void(Call&)>;

inline constexpr uint32_t kFileChunk = 1 << 20;

// Thread safety: each object is for one thread, but several objects may be used concurrently.
class FileTransfer {
 public:
  // `server` is the node that runs the FileServer, or kCurrentLeader (calls.h) for whichever node
  // coordinates the job at the time. `store` is the local file system, which tests replace.
  FileTransfer(CallRunner run_call, NodeId server, const FileStore& store = disk())
      : run_call_(std::move(run_call)), server_(server), store_(store) {}

  // fetch() downloads the server's file `name` to `to_path`, and send() uploads the local file
  // `path` as `name`. Both throw Error if a disk fails or the other node leaves the job, and
  // JobEnded if the job ends.
  void fetch(const std::string& name, const std::string& to_path) const;
  void send(const std::string& path, const std::string& name) const;
  // Returns the content of a file of at most kFileChunk bytes.
  std::string read(const std::string& name) const;
  // Reads up to kFileChunk bytes from `offset` on. If `waits_for_reconnect` is set, it waits for
  // the answer without a time limit, and resends the request after a broken connection. Otherwise
  // it fails when the connection breaks, or when it has waited 5 seconds during a change of the
  // job's set of nodes.
  FileAnswer read_chunk(const std::string& name, uint64_t offset, bool waits_for_reconnect) const;

 private:
  // Sends a request to the server and returns its answer. Throws Error if it reports an error.
  FileAnswer ask(FileRequest request, bool waits_for_reconnect = true) const;

  const CallRunner run_call_;
  const NodeId server_;
  const FileStore& store_;
};

// Maps a name to a local path, and throws Error if other nodes may not access that file. For reads,
// an empty path means that the file does not exist yet. The server then answers
// FileAnswer::kNotReady, which tells the other node to ask again later.
using PathResolver = std::function<std::string(const std::string& name)>;
// Resolves relative names inside the folder and rejects all others.
PathResolver files_in(std::string folder);

class FileServer {
 public:
  // `fetched` locates the files that other nodes download, and `sent` the files that they upload.
  // If `sent` is empty, uploads are refused.
  FileServer(CallRunner run_call, PathResolver fetched, PathResolver sent = {},
             const FileStore& store = disk())
      : run_call_(std::move(run_call)),
        fetched_(std::move(fetched)),
        sent_(std::move(sent)),
        store_(store) {}

  // Answers requests until the job ends.
  void serve();

  // Handles one request of the node `from`. serve() calls it for each.
  FileAnswer answer(NodeId from, const FileRequest& request);

 private:
  using Key = std::pair<NodeId, std::string>;  // the uploading node and the file's name
  struct Upload {
    std::unique_ptr<Publisher> file;  // written under a temporary name until commit()
    uint64_t size = 0;
  };

  void write(const Key& key, const FileRequest& request);
  // Completes an upload by giving the file its final name.
  void commit(const Key& key);

  const CallRunner run_call_;
  const PathResolver fetched_;
  const PathResolver sent_;
  const FileStore& store_;
  std::map<Key, Upload> uploads_;
  std::set<Key> committed_;  // finished uploads, so that a repeated commit does nothing
};

}  // namespace hemiola
