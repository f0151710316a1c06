// What threads ask of the file machine: a node for a file, or the machine for the next request of
// another node.
#pragma once

#include <optional>
#include <string>

#include "hemiola/core/memory/bytes.h"
#include "hemiola/core/state_machine.h"

namespace hemiola {

// Whoever asks waits for the answer before it asks again, and repeats a request if the link breaks.
// So each can be done twice.
struct FileRequest {
  enum class What : uint8_t {
    read,    // up to `size` bytes from `offset` on
    create,  // a new file, from its beginning
    write,   // `bytes` at `offset`, where the file ends
    commit,  // the file is whole
    gone     // not a request: the node is gone, and with it what it has not committed
  };
  What what{};
  std::string name;
  uint64_t offset = 0;
  uint32_t size = 0;
  Bytes bytes;

  Bytes encode(uint64_t id) const;
  static std::optional<FileRequest> decode(const Bytes& body, uint64_t& id);
};

struct FileAnswer {
  // As `file_size`: the file does not exist yet, and the request should be repeated later.
  static constexpr uint64_t kNotReady = UINT64_MAX;

  std::string error;       // empty: done
  uint64_t file_size = 0;  // of the file that is read
  Bytes bytes;

  Bytes encode(uint64_t id) const;
  static std::optional<FileAnswer> decode(const Bytes& body, uint64_t& id);
};

struct FileCall : Call {
  enum class Op : uint8_t { ask, next, answer };
  explicit FileCall(Op o) : Call(StateMachineId::files), op(o) {}
  Op op;
};

// Whichever node has a link to this one; at first that is the leader.
inline constexpr NodeId kAnyNode{UINT32_MAX};

// Fails if the other node leaves the job first; for kAnyNode another one is asked then.
struct AskFile : FileCall {
  AskFile() : FileCall(Op::ask) {}
  NodeId to;
  // False: it also fails when the link breaks, and when the membership changes and no answer comes.
  // A worker must not wait longer, because its end is awaited.
  bool patient = true;
  FileRequest request;
  FileAnswer answer;  // result
};

// Waits for a request of any node. Each must be answered, but for `gone`.
struct NextFileRequest : FileCall {
  NextFileRequest() : FileCall(Op::next) {}
  NodeId from;  // results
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
