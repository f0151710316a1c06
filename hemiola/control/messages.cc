#include "hemiola/control/messages.h"

#include <fmt/format.h>

#include "hemiola/core/wire.h"
#include "hemiola/unstable/core/hash.h"

namespace hemiola::fleet {
namespace {

// Bounds the memory that a short message can claim.
constexpr uint32_t kMaxListLength = 1 << 16;

auto fields_of(auto& message) { return message.fields(); }
auto fields_of(WorkItem& item) { return std::tie(item.name, item.detail); }
auto fields_of(StoredFile& file) { return std::tie(file.name, file.bytes, file.crc32); }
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

struct Encoder {
  Writer out{64};

  void operator()(std::string& text) { out.put_text(text); }
  void operator()(Membership& m) { out.put_all(encode_membership(m).span()); }
  template <class T>
  void operator()(std::vector<T>& list) {
    out.put(static_cast<uint32_t>(list.size()));
    for (T& item : list) (*this)(item);
  }
  template <class T>
  void operator()(std::optional<T>& value) {
    out.put(value.has_value());
    if (value) (*this)(*value);
  }
  template <class T>
  void operator()(T& value) {
    if constexpr (std::is_scalar_v<T>) {
      out.put(value);
    } else {
      std::apply([this](auto&... field) { ((*this)(field), ...); }, fields_of(value));
    }
  }
};

struct Decoder {
  Reader in;

  void operator()(std::string& text) { text = in.get_text(); }
  void operator()(ErrorCode& code) {
    code = in.get<ErrorCode>();
    if (code > kLastErrorCode) in.fail();
  }
  void operator()(Membership& m) {
    const auto decoded = decode_membership(Bytes::copy_of(in.get_text()));
    if (!decoded) return in.fail();
    m = *decoded;
  }
  template <class T>
  void operator()(std::vector<T>& list) {
    const auto length = in.get<uint32_t>();
    if (length > kMaxListLength) in.fail();
    while (in.ok() && list.size() < length) (*this)(list.emplace_back());
  }
  template <class T>
  void operator()(std::optional<T>& value) {
    if (in.get<bool>()) (*this)(value.emplace());
  }
  template <class T>
  void operator()(T& value) {
    if constexpr (std::is_scalar_v<T>) {
      value = in.get<T>();
    } else {
      std::apply([this](auto&... field) { ((*this)(field), ...); }, fields_of(value));
    }
  }
};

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

Bytes encode_message(Message message) {
  Encoder encoder;
  encoder.out.put(kWireVersion).put(static_cast<uint8_t>(message.index()));
  std::visit(encoder, message);
  return std::move(encoder.out).take();
}

std::optional<Message> decode_message(const Bytes& bytes) {
  Decoder decoder{Reader(bytes)};
  if (decoder.in.get<uint16_t>() != kWireVersion) return std::nullopt;
  auto message = empty_message(decoder.in.get<uint8_t>(),
                               std::make_index_sequence<std::variant_size_v<Message>>());
  if (message) std::visit(decoder, *message);
  if (!decoder.in.finished()) message.reset();
  return message;
}

}  // namespace hemiola::fleet
