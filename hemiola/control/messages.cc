#include "hemiola/control/messages.h"

#include <fmt/format.h>

#include <algorithm>

#include "hemiola/core/fields.h"
#include "hemiola/unstable/core/hash.h"

namespace hemiola {

auto fields_of(StoredFile& file) { return std::tie(file.name, file.bytes, file.crc32); }
auto fields_of(WorkItem& item) { return std::tie(item.name, item.detail); }
auto fields_of(NodeOutcome& o) { return std::tie(o.status, o.code, o.reason); }
auto fields_of(ProcessState& p) {
  NodeReport& r = p.report;
  return std::tie(p.instance, p.pid, p.running, p.suspended, p.got_signal, p.killed_by_supervisor,
                  p.signal, p.exit_code, r.joined, r.advanced, r.finishing, r.outcome,
                  r.last_work.items, r.last_work.loop_end, r.last_work.in_collective, r.standby,
                  r.progress, r.awaits_code, r.prepared, r.can_found);
}
auto fields_of(LiveState& s) {
  return std::tie(s.epoch, s.epochs, s.epoch_share, s.loss, s.samples_per_second, s.nodes,
                  s.staleness, s.seconds_left, s.step, s.steps, s.step_seconds);
}

}  // namespace hemiola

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

bool SavedAttempt::Process::is_valid() const {
  const auto is_plain = [](unsigned char c) {
    return std::isalnum(c) || std::string_view("-.@_").contains(static_cast<char>(c));
  };
  return std::ranges::all_of(host + label, is_plain) && !label.starts_with('.');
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
