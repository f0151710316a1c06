#include "trainer/shared_inheritance.h"

#include <fmt/format.h>
#include <sys/mman.h>
#include <unistd.h>

#include <bit>
#include <cerrno>
#include <cstdint>
#include <cstring>
#include <string_view>
#include <system_error>
#include <utility>

#include "hemiola/error.h"
#include "hemiola/unstable/core/hash.h"
#include "hemiola/unstable/io/file_store.h"

namespace hemiola {
namespace {

// The encoded state is a sequence of 8-byte numbers, and of texts that follow their length. It ends
// with a hash of all that, because a download that changes its sender could mix two files.
class StateEncoder {
 public:
  void number(uint64_t value) {
    bytes_.append(reinterpret_cast<const char*>(&value), sizeof value);
  }
  void text(std::string_view value) {
    number(value.size());
    bytes_ += value;
  }
  void names(const Dictionary& dictionary) {
    number(dictionary.size());
    for (uint32_t id = 0; id < dictionary.size(); ++id) text(dictionary.name(id));
  }
  std::string finish() && {
    number(hash_bytes(bytes_));
    return std::move(bytes_);
  }

 private:
  std::string bytes_;
};

class StateDecoder {
 public:
  explicit StateDecoder(std::string_view bytes) : rest_(bytes) {
    if (bytes.size() < sizeof(uint64_t)) throw_damaged();
    const std::string_view content = take(bytes.size() - sizeof(uint64_t));
    if (number() != hash_bytes(content)) throw_damaged();
    rest_ = content;
  }

  uint64_t number() {
    uint64_t value = 0;
    std::memcpy(&value, take(sizeof value).data(), sizeof value);
    return value;
  }
  std::string_view text() { return take(number()); }
  Dictionary names() {
    Dictionary dictionary;
    for (uint64_t left = number(); left > 0; --left) dictionary.add(text());
    return dictionary;
  }

 private:
  [[noreturn]] static void throw_damaged() {
    throw Error("the data about the resumed checkpoint that another node has sent are damaged");
  }
  std::string_view take(uint64_t size) {
    if (size > rest_.size()) throw_damaged();
    const std::string_view taken = rest_.substr(0, size);
    rest_.remove_prefix(size);
    return taken;
  }

  std::string_view rest_;
};

// Leaves out InheritedState::model_folder, which means nothing on another machine.
std::string encode(const InheritedState& state) {
  StateEncoder out;
  out.number(state.names.size());
  for (const Dictionary& names : state.names) out.names(names);
  out.number(state.facts.size());
  for (const auto& [name, value] : state.facts) {
    out.text(name);
    out.number(std::bit_cast<uint64_t>(value));
  }
  out.number(state.settings.size());
  for (const auto& [key, value] : state.settings) {
    out.text(key);
    out.text(value);
  }
  out.names(state.pairs.names);
  out.number(state.pairs.users);
  out.text(state.pairs.known);
  out.number(state.pairs.has_kept_rows ? 1 : 0);
  return std::move(out).finish();
}

InheritedState decode(std::string_view bytes) {
  StateDecoder in(bytes);
  InheritedState state;
  for (uint64_t left = in.number(); left > 0; --left) state.names.push_back(in.names());
  for (uint64_t left = in.number(); left > 0; --left) {
    const std::string name(in.text());
    state.facts[name] = std::bit_cast<double>(in.number());
  }
  for (uint64_t left = in.number(); left > 0; --left) {
    const std::string key(in.text());
    state.settings[key] = in.text();
  }
  state.pairs.names = in.names();
  state.pairs.users = static_cast<uint32_t>(in.number());
  state.pairs.known = in.text();
  state.pairs.has_kept_rows = in.number() != 0;
  return state;
}

}  // namespace

SharedInheritance::SharedInheritance(const Preparation& node,
                                     std::function<InheritedState()> read_from_disk)
    : files_(node.files),
      reads_disk_(node.first_node || node.resumed_from.empty()),
      precedes_job_(node.precedes_job),
      read_from_disk_(std::move(read_from_disk)) {}

SharedInheritance::~SharedInheritance() {
  if (copy_ >= 0) ::close(copy_);
}

InheritedState SharedInheritance::get() {
  if (has_copy_) return decode(text_in(path_of_copy()));
  InheritedState state = reads_disk_ ? read_from_disk_() : download();
  keep_copy(state);
  return state;
}

std::string SharedInheritance::path_for_peers() const {
  if (has_copy_) return path_of_copy();
  // A node that downloads the state never asks a peer to wait, because two such nodes would wait
  // for each other forever.
  if (reads_disk_) return "";
  throw Error("this node has not received it either");
}

InheritedState SharedInheritance::download() const {
  try {
    return decode(files_->read(kName));
  } catch (const Error& error) {
    if (error.code() != ErrorCode::unavailable) throw;
    // This node's disk is no substitute, because it may have the checkpoint but not the saved
    // model. If node 0 was lost before the job began, the job has to start again.
    throw Error(
        fmt::format("cannot get what the job has inherited from the run that it resumes: {}",
                    error.what()),
        precedes_job_ ? ErrorCode::state_lost : ErrorCode::unavailable);
  }
}

void SharedInheritance::keep_copy(const InheritedState& state) {
  const std::string bytes = encode(state);
  copy_ = ::memfd_create(kName, MFD_CLOEXEC);
  for (std::string_view rest = bytes; !rest.empty();) {
    const ssize_t written = copy_ < 0 ? -1 : ::write(copy_, rest.data(), rest.size());
    if (written < 0) {
      throw Error("cannot keep the data about the resumed checkpoint in memory: " +
                  std::generic_category().message(errno));
    }
    rest.remove_prefix(static_cast<size_t>(written));
  }
  has_copy_ = true;
}

std::string SharedInheritance::path_of_copy() const {
  return fmt::format("/proc/self/fd/{}", copy_);
}

}  // namespace hemiola
