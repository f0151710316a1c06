// The messages with which nodes that share no file system read and write each other's files, and
// the calls through which threads send and receive them. A *call* is a request that a thread posts
// to its own node's FileStateMachine (state_machine.h), and whose completion it waits for. A client
// thread posts AskFile. A server thread, on the node that has the files, alternates between
// NextFileRequest and AnswerFile.
#pragma once

#include <optional>
#include <string>

#include "hemiola/core/memory/bytes.h"
#include "hemiola/core/state_machine.h"

namespace hemiola {

// A client waits for the answer before it sends its next request, and resends a request after a
// connection breaks. Every request must therefore be idempotent.
struct FileRequest {
  enum class Kind : uint8_t {
    read,    // up to `size` bytes from `offset` on
    create,  // start a new file
    write,   // append `bytes`; `offset` is the size so far
    commit,  // the file is complete, so make it visible under its name
    // Never sent. It tells the server thread to discard the uncommitted files of a node that is no
    // longer in the job.
    client_left
  };
  Kind kind{};
  std::string name;  // of the file
  uint64_t offset = 0;
  uint32_t size = 0;
  Bytes bytes;

  // `id` is the number by which the client matches an answer to its request.
  Bytes encode(uint64_t id) const;
  static std::optional<FileRequest> decode(const Bytes& body, uint64_t& id);
};

struct FileAnswer {
  // As `file_size`: the file does not exist yet, and the request should be repeated later.
  static constexpr uint64_t kNotReady = UINT64_MAX;

  std::string error;       // empty on success
  uint64_t file_size = 0;  // of the file that is read
  Bytes bytes;
  bool is_disk_full = false;  // the cause of `error` is a full disk on the serving node

  Bytes encode(uint64_t id) const;
  static std::optional<FileAnswer> decode(const Bytes& body, uint64_t& id);
};

// The base of the three calls below. `op` says which of them it is.
struct FileCall : Call {
  enum class Op : uint8_t { ask, next, answer };
  explicit FileCall(Op o) : Call(StateMachineId::files), op(o) {}
  Op op;
};

// A destination that stands for the leader (the coordinating node), whichever node that is at the
// time. If the sender is the leader itself or does not know one, it stands for any connected node.
inline constexpr NodeId kCurrentLeader{UINT32_MAX};

// Sends a request and waits for the answer. The call fails if the other node fails or leaves the
// job first, except that a request to kCurrentLeader is then sent to another node, if there is one.
struct AskFile : FileCall {
  AskFile() : FileCall(Op::ask) {}
  NodeId to;
  // If false, the call also fails when the connection breaks, so that the caller can try another
  // node. While the job's set of nodes is changing, a call fails after at most five seconds
  // without an answer, unless it is a `read` and this field is true.
  bool waits_for_reconnect = true;
  FileRequest request;
  FileAnswer answer;  // result
};

// Waits for a request from any node. Every request except `client_left` must be answered with
// AnswerFile.
struct NextFileRequest : FileCall {
  NextFileRequest() : FileCall(Op::next) {}
  NodeId from;  // this and the following fields are results
  uint64_t id = 0;
  FileRequest request;
};

struct AnswerFile : FileCall {
  AnswerFile() : FileCall(Op::answer) {}
  NodeId to;
  uint64_t id = 0;  // of the request
  FileAnswer answer;
};

}  // namespace hemiola
