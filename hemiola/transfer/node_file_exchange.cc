#include "hemiola/transfer/node_file_exchange.h"

#include <fmt/format.h>
#include <unistd.h>

#include <string_view>
#include <utility>

#include "hemiola/unstable/core/check.h"

namespace hemiola {
namespace {

// Separates the names that applications choose from the other files that a node serves.
constexpr std::string_view kExchangePrefix = "exchange:";
constexpr unsigned kNotReadyPollUs = 100'000;
// A connection may break for a moment, so a peer gets a second chance.
constexpr size_t kAttemptsPerPeer = 2;

}  // namespace

NodeFileExchange::NodeFileExchange(CallRunner run_call, NodeId self, uint32_t max_nodes,
                                   bool may_join_late)
    : run_call_(std::move(run_call)) {
  if (may_join_late) peers_.push_back(kCurrentLeader);
  for (uint32_t rank = 0; rank < max_nodes; ++rank) {
    if (rank != self.value) peers_.push_back(NodeId{rank});
  }
}

void NodeFileExchange::offer(Locator locator) {
  const std::lock_guard lock(locator_mutex_);
  locator_ = std::move(locator);
}

std::string NodeFileExchange::locate(const std::string& requested) {
  const std::lock_guard lock(locator_mutex_);
  if (requested.starts_with(kExchangePrefix)) {
    if (!locator_) return "";
    if (*locator_) return (*locator_)(requested.substr(kExchangePrefix.size()));
  }
  throw Error("this node does not offer `" + requested + "`");
}

void NodeFileExchange::fetch(const std::string& name, const std::string& path) {
  Publisher file(path);
  download(name, [&](const Bytes& chunk) { file.write(chunk.data(), chunk.size()); });
  file.commit();
}

std::string NodeFileExchange::read(const std::string& name) {
  std::string content;
  download(name, [&](const Bytes& chunk) {
    content.append(reinterpret_cast<const char*>(chunk.data()), chunk.size());
  });
  return content;
}

void NodeFileExchange::download(const std::string& name,
                                const std::function<void(const Bytes&)>& append) {
  const std::string requested = std::string(kExchangePrefix) + name;
  std::optional<uint64_t> size;
  std::string last_error = "the job has no other node";
  uint64_t offset = 0;
  size_t peer = last_sender_, failures = 0;  // failures since the last chunk arrived
  while (!size || offset < *size) {
    if (failures == kAttemptsPerPeer * peers_.size()) {
      throw Error(fmt::format("no other node can send `{}`: {}", name, last_error),
                  ErrorCode::unavailable);
    }
    FileAnswer chunk;
    try {
      // The first request waits for the connection, since the peer may still be starting.
      chunk = FileTransfer([this](Call& call) { call_node(call); }, peers_[peer])
                  .read_chunk(requested, offset, /*waits_for_reconnect=*/!size);
      if (chunk.file_size == FileAnswer::kNotReady) {
        ::usleep(kNotReadyPollUs);
        continue;
      }
      if (size && chunk.file_size != *size) throw Error("its size changed during the transfer");
    } catch (const Error& error) {
      last_error = error.what();
      ++failures;
      peer = (peer + 1) % peers_.size();
      continue;
    }
    size = chunk.file_size;
    if (!chunk.bytes.empty()) append(chunk.bytes);
    offset += chunk.bytes.size();
    failures = 0;
    last_sender_ = peer;
  }
}

void NodeFileExchange::call_node(Call& call) {
  const std::shared_lock lock(node_mutex_);
  if (!run_call_) throw JobEnded("the job is over");
  run_call_(call);
}

void NodeFileExchange::close() {
  const std::lock_guard lock(node_mutex_);
  run_call_ = nullptr;
}

}  // namespace hemiola
