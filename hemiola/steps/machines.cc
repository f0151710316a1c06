#include "hemiola/steps/machines.h"

#include <algorithm>
#include <utility>

#include "hemiola/steps/messages.h"

namespace hemiola::steps {
namespace {

void send_address(const MemoryAddress& address, Outbox& out) {
  out.send(kLeader, Kind::memory_address, std::move(Writer().put(address)).take());
}

}  // namespace

Machines::Machines(NodeId self, uint32_t nodes, SharedMemory* memory, Sabotage sabotage)
    : self_(self), nodes_(nodes), memory_(memory), sabotage_(sabotage) {
  if (!memory) group(std::vector<MemoryAddress>(nodes));
}

void Machines::start(Outbox& out) {
  if (memory_) send_address(memory_->address(), out);
}

void Machines::on_message(const Envelope& message, Outbox& out) {
  Reader in(message.body);
  std::vector<MemoryAddress> addresses(message.kind == Kind::memory_address ? 1 : nodes_);
  for (MemoryAddress& address : addresses) address = in.get<MemoryAddress>();
  require_well_formed(in.finished() && !are_known());

  if (message.kind == Kind::memory_address) {
    gathered_[message.from] = addresses[0];
    if (gathered_.size() < nodes_) return;
    Writer all;
    for (const auto& [node, address] : std::exchange(gathered_, {})) all.put(address);
    const Bytes body = std::move(all).take();
    for (NodeId to{0}; to.value < nodes_; ++to.value) out.send(to, Kind::memory_addresses, body);
  } else if (std::exchange(is_second_round_, true)) {
    group(addresses);
  } else if (map_neighbours(addresses) || sabotage_ == Sabotage::hides_failed_mapping) {
    send_address(memory_->address(), out);
  } else {
    out.log(Level::info,
            "this node sends its sums through sockets, because it cannot map the memory of another "
            "node of its machine");
    send_address({}, out);
  }
}

bool Machines::map_neighbours(const std::vector<MemoryAddress>& addresses) {
  const uint64_t machine = memory_->address().machine;
  for (NodeId node{0}; machine != 0 && node.value < nodes_; ++node.value) {
    if (node == self_ || addresses[node.value].machine != machine) continue;
    auto segment = memory_->map(addresses[node.value]);
    if (!segment) return false;
    neighbours_[node] = std::move(segment);
  }
  return true;
}

void Machines::group(const std::vector<MemoryAddress>& addresses) {
  std::map<uint64_t, size_t> numbers;
  for (NodeId node{0}; node.value < nodes_; ++node.value) {
    const uint64_t machine = addresses[node.value].machine;
    const size_t number = machine == 0 ? count() : numbers.emplace(machine, count()).first->second;
    if (number == count()) nodes_of_.emplace_back();
    nodes_of_[number].push_back(node);
    if (node == self_) own_ = number;
  }
  std::erase_if(neighbours_, [this](const auto& neighbour) {
    return std::ranges::count(nodes_of_[own_], neighbour.first) == 0;
  });
}

}  // namespace hemiola::steps
