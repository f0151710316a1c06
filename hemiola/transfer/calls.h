// The messages and calls of the FileStateMachine. A client thread posts AskFile, and a server
// thread alternates between NextFileRequest and AnswerFile.
#pragma once

#include <optional>
#include <string>

#include "hemiola/core/memory/bytes.h"
#include "hemiola/core/state_machine.h"

namespace hemiola {

// A request is resent after a connection breaks, so it must be idempotent.
struct FileRequest {
  enum class Kind : uint8_t {
    read,    // up to `size` bytes from `offset` on
    create,  // start a new file
    write,   // append `bytes`; `offset` is the size so far
    commit,  // the file is complete, so make it visible under its name
    // This is never sent. It tells the server thread to discard a former member's uncommitted
    // files.
    client_left
  };
  Kind kind{};
  std::string name;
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

struct FileCall : Call {
  enum class Op : uint8_t { ask, next, answer };
  explicit FileCall(Op o) : Call(StateMachineId::files), op(o) {}
  Op op;
};

// The leader at the time, or any connected node if the sender is the leader or knows of none.
inline constexpr NodeId kCurrentLeader{UINT32_MAX};

// Sends a request and waits for the answer. The call fails if the other node fails or leaves the
// job first, except that a request to kCurrentLeader is then sent to another node, if there is one.
struct AskFile : FileCall {
  AskFile() : FileCall(Op::ask) {}
  NodeId to;
  // If false, the call also fails when the connection breaks. During a membership change, a call
  // fails after five seconds without an answer, unless it is a `read` and this is true.
  bool waits_for_reconnect = true;
  FileRequest request;
  FileAnswer answer;  // result
};

// Waits for a request from any node. All but `client_left` must be answered with AnswerFile.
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
