// Files travel between nodes, in chunks, over the links that the nodes have anyway. One node serves
// files; the others fetch them from it and send files to it.
//
// All functions block, so they belong into threads that are no workers (Node::call). A file appears
// whole or not at all, whoever dies meanwhile.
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

// Posts the call to the node's loop and waits until it is done, as WorkerPort::call and Node::call.
using Ask = std::function<void(Call&)>;

inline constexpr uint32_t kFileChunk = 1 << 20;

// Thread safety: one thread; several carriers may work at the same time.
class FileTransfer {
 public:
  // `server`: the node that serves, or kAnyNode.
  FileTransfer(Ask ask, NodeId server, const FileStore& store = disk())
      : ask_(std::move(ask)), server_(server), store_(store) {}

  // Both throw Error if a disk fails or the other node leaves the job, and JobEnded.
  void fetch(const std::string& name, const std::string& to_path) const;
  void send(const std::string& path, const std::string& name) const;
  // The content of a small file.
  std::string read(const std::string& name) const;
  // Reads up to kFileChunk bytes from `offset` on. See AskFile for `patient`.
  FileAnswer read_chunk(const std::string& name, uint64_t offset, bool patient) const;

 private:
  FileAnswer ask(FileRequest request, bool patient = true) const;

  const Ask ask_;
  const NodeId server_;
  const FileStore& store_;
};

// Maps a name to a local path, and throws Error if other nodes may not access that file. For reads,
// an empty path means that the file is not ready yet (FileAnswer::kNotReady).
using FilePlaces = std::function<std::string(const std::string& name)>;
// All names below the folder.
FilePlaces files_in(std::string folder);

class FileServer {
 public:
  // `sent`: where files go that others send; empty: none are taken.
  FileServer(Ask ask, FilePlaces fetched, FilePlaces sent = {}, const FileStore& store = disk())
      : ask_(std::move(ask)), fetched_(std::move(fetched)), sent_(std::move(sent)), store_(store) {}

  // Answers requests until the job ends.
  void serve();

  FileAnswer answer(NodeId from, const FileRequest& request);

 private:
  using Key = std::pair<NodeId, std::string>;
  struct Growing {
    std::unique_ptr<Publisher> file;
    uint64_t size = 0;
  };

  void write(const Key& key, const FileRequest& request);
  void commit(const Key& key);

  const Ask ask_;
  const FilePlaces fetched_;
  const FilePlaces sent_;
  const FileStore& store_;
  std::map<Key, Growing> growing_;
  std::set<Key> whole_;  // committed
};

}  // namespace hemiola
