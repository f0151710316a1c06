#include "hemiola/launch/node_order.h"

#include <unistd.h>

#include <cerrno>

#include "hemiola/core/wire.h"
#include "hemiola/error.h"
#include "hemiola/launch/run_identity.h"

namespace hemiola {
namespace {

constexpr uint32_t kMaxOrderBytes = 1 << 24;
constexpr const char* kMalformedOrder = "the launcher's start-up message is malformed";

void read_exactly(int fd, void* into, size_t size) {
  char* at = static_cast<char*>(into);
  while (size > 0) {
    const ssize_t n = ::read(fd, at, size);
    if (n < 0 && errno == EINTR) continue;
    if (n <= 0) throw Error("the launcher did not send its start-up message");
    at += n;
    size -= static_cast<size_t>(n);
  }
}

}  // namespace

Bytes encode(const NodeOrder& order) {
  Writer w;
  w.put(static_cast<uint32_t>(order.settings.size()));
  for (const auto& s : order.settings) w.put_text(s.key).put_text(s.text).put_text(s.where);
  const Flags& f = order.flags;
  w.put_text(encode_run_identity(f));
  w.put(f.json).put(f.quiet).put(f.verbose).put(f.terminal).put(f.colour);
  w.put_text(f.events_file);
  w.put(f.faults);
  const NodePlace& p = order.place;
  w.put(p.self).put_text(p.listen).put_text(p.host).put_text(p.rendezvous).put_text(p.secret);
  w.put_text(p.store_socket).put(p.joins_later).put(p.instance);
  w.put_text(order.name).put(order.nodes).put(order.user_program);
  w.put(static_cast<uint32_t>(order.environment.size()));
  for (const auto& [name, value] : order.environment) w.put_text(name).put_text(value);
  return std::move(w).take();
}

NodeOrder decode_order(const Bytes& bytes) {
  NodeOrder order;
  Reader r(bytes);
  for (auto left = r.get<uint32_t>(); left > 0 && r.ok(); --left) {
    EngineConfig::Named& setting = order.settings.emplace_back();
    setting.key = r.get_text();
    setting.text = r.get_text();
    setting.where = r.get_text();
  }
  Flags& f = order.flags;
  const bool has_run = decode_run_identity(r.get_text(), f);
  f.json = r.get<bool>();
  f.quiet = r.get<bool>();
  f.verbose = r.get<bool>();
  f.terminal = r.get<bool>();
  f.colour = r.get<bool>();
  f.events_file = r.get_text();
  f.faults = r.get<Faults>();
  order.place.self = r.get<NodeId>();
  order.place.listen = r.get_text();
  order.place.host = r.get_text();
  order.place.rendezvous = r.get_text();
  order.place.secret = r.get_text();
  order.place.store_socket = r.get_text();
  order.place.joins_later = r.get<bool>();
  order.place.instance = r.get<uint64_t>();
  order.name = r.get_text();
  order.nodes = r.get<uint32_t>();
  order.user_program = r.get<bool>();
  for (auto left = r.get<uint32_t>(); left > 0 && r.ok(); --left) {
    const std::string name = r.get_text();
    order.environment[name] = r.get_text();
  }
  if (!has_run || !r.finished()) throw Error(kMalformedOrder);
  return order;
}

NodeOrder receive_order(int fd) {
  uint32_t size = 0;
  read_exactly(fd, &size, sizeof size);
  if (size > kMaxOrderBytes) throw Error(kMalformedOrder);
  MutableBytes bytes(size);
  read_exactly(fd, bytes.data(), size);
  return decode_order(std::move(bytes).freeze());
}

}  // namespace hemiola
