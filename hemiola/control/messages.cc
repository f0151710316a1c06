#include "hemiola/control/messages.h"

#include <fmt/format.h>

#include "hemiola/core/fields.h"
#include "hemiola/unstable/core/hash.h"

namespace hemiola::fleet {
namespace {

template <size_t... Index>
std::optional<Message> empty_message(size_t index, std::index_sequence<Index...>) {
  std::optional<Message> message;
  ((index == Index ? void(message.emplace(std::in_place_index<Index>)) : void()), ...);
  return message;
}

}  // namespace

MachineId machine_with_key(const std::string& public_key) {
  MachineId id = 0;
  public_key.copy(reinterpret_cast<char*>(&id), sizeof id);
  return id;
}

std::string address_of_nodes(const std::string& name, MachineId machine) {
  return fmt::format("{}/{:x}", name, machine);
}

uint64_t domain_of_address(const std::string& address) {
  return hash_bytes(address.substr(address.rfind('/') + 1));
}

Bytes encode_message(const Message& message) {
  Writer out;
  out.put(kWireVersion).put(static_cast<uint8_t>(message.index()));
  std::visit([&](const auto& body) { put_fields(out, body); }, message);
  return std::move(out).take();
}

std::optional<Message> decode_message(const Bytes& bytes) {
  Reader in(bytes);
  in.longest_list = 1 << 16;
  if (in.get<uint16_t>() != kWireVersion) return std::nullopt;
  auto message =
      empty_message(in.get<uint8_t>(), std::make_index_sequence<std::variant_size_v<Message>>());
  if (message) std::visit([&](auto& body) { get_fields(in, body); }, *message);
  if (!in.finished()) message.reset();
  return message;
}

}  // namespace hemiola::fleet
