#include "hemiola/transfer/node_file_exchange.h"

#include <fmt/format.h>

#include <filesystem>

#include "hemiola/unstable/io/publish.h"

namespace hemiola {
namespace {

constexpr Duration kNotReadyPoll = milliseconds(100);
// The leader may change, so a peer gets a second chance.
constexpr size_t kAttemptsPerPeer = 2;

}  // namespace

NodeFileExchange::NodeFileExchange(WorkerPort& port, NodeId self, uint32_t max_nodes,
                                   bool may_join_late)
    : port_(&port) {
  if (may_join_late) peers_.push_back(transfer::kCurrentLeader);
  for (uint32_t rank = 0; rank < max_nodes; ++rank) {
    if (rank != self.value) peers_.push_back(NodeId{rank});
  }
}

void NodeFileExchange::offer(Locator locator) {
  const std::lock_guard lock(locator_mutex_);
  locator_ = std::move(locator);
}

// A name stands for the same bytes on all nodes, so the id only guards against another size.
Snapshot NodeFileExchange::locate(const std::string& requested) {
  const std::lock_guard lock(locator_mutex_);
  const std::string name = requested.substr(kPrefix.size());
  if (locator_ && !*locator_) throw Error("this node does not offer `" + name + "`");
  const std::string path = locator_ ? (*locator_)(name) : "";
  if (path.empty()) return {};
  std::error_code error;
  const uint64_t size = std::filesystem::file_size(path, error);
  if (error) throw Error("cannot read " + path + ": " + error.message());
  return {.id = size + 1, .parts = {{.name = "file", .size = size, .path = path}}};
}

void NodeFileExchange::fetch(const std::string& name, const std::string& path) {
  Publisher file(path);
  download(name, [&](std::span<const std::byte> bytes) { file.write(bytes.data(), bytes.size()); });
  file.commit();
}

std::string NodeFileExchange::read(const std::string& name) {
  std::string content;
  download(name, [&](std::span<const std::byte> bytes) { content += as_text(bytes); });
  return content;
}

void NodeFileExchange::download(const std::string& name, const Sink& append) {
  const std::lock_guard lock(download_mutex_);
  if (!port_) throw JobEnded("the job is over");
  transfer::Wanted wanted{std::string(kPrefix) + name};
  std::string last_error = "the job has no other node";
  uint64_t offset = 0;
  for (size_t failures = 0; failures < kAttemptsPerPeer * peers_.size();) {
    const uint64_t before = offset;
    if (offset == 0) wanted.id = 0;
    wanted.holders = {peers_[next_peer_]};
    try {
      const Snapshot listing = transfer::fetch(*port_, wanted, transfer::Fetch::Into::listing);
      if (listing.parts.empty()) {
        port_->sleep(kNotReadyPoll);
        continue;
      }
      wanted.id = listing.id;
      return transfer::fetch_bytes(*port_, wanted, offset, listing.size(), append);
    } catch (const Error& error) {
      if (error.code() != ErrorCode::unavailable) throw;
      last_error = error.what();
      failures = offset > before ? 1 : failures + 1;
      next_peer_ = (next_peer_ + 1) % peers_.size();
    }
  }
  throw Error(fmt::format("no other node can send `{}`: {}", name, last_error),
              ErrorCode::unavailable);
}

void NodeFileExchange::close() {
  const std::lock_guard lock(download_mutex_);
  port_ = nullptr;
}

}  // namespace hemiola
