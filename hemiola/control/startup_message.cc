#include "hemiola/control/startup_message.h"

#include <unistd.h>

#include <cerrno>

#include "hemiola/control/run_identity.h"
#include "hemiola/control/this_process.h"
#include "hemiola/control/user_command.h"
#include "hemiola/core/wire.h"
#include "hemiola/error.h"

namespace hemiola {
namespace {

constexpr uint32_t kMaxMessageBytes = 1 << 24;
constexpr const char* kMalformedMessage =
    "the launcher's start-up message is malformed; the launcher and this program must have the "
    "same version of Hemiola";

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

StartupMessage common_startup_message(const EngineConfig& config, const Flags& flags,
                                      const LaunchOptions& options) {
  StartupMessage common{config.named, flags, {}, config.cluster.nodes, !options.command.empty()};
  std::erase_if(common.settings, [](const auto& s) { return s.key == "cluster.secret_file"; });
  common.place.on_one_machine = options.is_local();
  if (common.user_program && runs_python(options.command)) {
    const char* threads = std::getenv(kThreadCountVariable);
    common.thread_count = threads ? threads : "1";
  }
  return common;
}

StartupMessage startup_message_for(StartupMessage startup, const NodePlace& place,
                                   uint32_t restarts) {
  startup.place.self = place.self;
  startup.place.joins_later = place.joins_later;
  startup.place.precedes_job = place.precedes_job;
  startup.place.instance = random_id();
  if (place.joins_later) startup.flags.faults.throwing_step = 0;
  startup.restarts = restarts;
  return startup;
}

Bytes encode(const StartupMessage& startup) {
  Writer w;
  w.put(static_cast<uint32_t>(startup.settings.size()));
  for (const auto& s : startup.settings) w.put_text(s.key).put_text(s.text).put_text(s.where);
  const Flags& f = startup.flags;
  w.put_text(encode_run_identity(f)).put(f.next_checkpoint);
  w.put(f.json).put(f.quiet).put(f.verbose).put(f.terminal).put(f.colour);
  w.put_text(f.events_file);
  w.put(f.faults).put(f.paused_seconds).put(f.resumes_own_checkpoint);
  const NodePlace& p = startup.place;
  w.put(p.self).put_text(p.listen).put_text(p.address).put_text(p.rendezvous).put_text(p.secret);
  w.put_text(p.agent)
      .put_text(p.store_socket)
      .put(p.on_one_machine)
      .put(p.is_launchers)
      .put(p.joins_later)
      .put(p.precedes_job)
      .put(p.instance)
      .put_text(p.refusals_file);
  w.put(startup.nodes).put(startup.user_program).put(startup.restarts);
  w.put_text(startup.thread_count);
  return std::move(w).take();
}

StartupMessage decode_startup_message(const Bytes& bytes) {
  StartupMessage startup;
  Reader r(bytes);
  for (auto left = r.get<uint32_t>(); left > 0 && r.ok(); --left) {
    EngineConfig::Named& setting = startup.settings.emplace_back();
    setting.key = r.get_text();
    setting.text = r.get_text();
    setting.where = r.get_text();
  }
  Flags& f = startup.flags;
  const bool has_run = decode_run_identity(r.get_text(), f);
  f.next_checkpoint = r.get<uint32_t>();
  f.json = r.get<bool>();
  f.quiet = r.get<bool>();
  f.verbose = r.get<bool>();
  f.terminal = r.get<bool>();
  f.colour = r.get<bool>();
  f.events_file = r.get_text();
  f.faults = r.get<Faults>();
  f.paused_seconds = r.get<double>();
  f.resumes_own_checkpoint = r.get<bool>();
  startup.place.self = r.get<NodeId>();
  startup.place.listen = r.get_text();
  startup.place.address = r.get_text();
  startup.place.rendezvous = r.get_text();
  startup.place.secret = r.get_text();
  startup.place.agent = r.get_text();
  startup.place.store_socket = r.get_text();
  startup.place.on_one_machine = r.get<bool>();
  startup.place.is_launchers = r.get<bool>();
  startup.place.joins_later = r.get<bool>();
  startup.place.precedes_job = r.get<bool>();
  startup.place.instance = r.get<uint64_t>();
  startup.place.refusals_file = r.get_text();
  startup.nodes = r.get<uint32_t>();
  startup.user_program = r.get<bool>();
  startup.restarts = r.get<uint32_t>();
  startup.thread_count = r.get_text();
  if (!has_run || !r.finished()) throw Error(kMalformedMessage);
  return startup;
}

StartupMessage receive_startup_message(int fd) {
  uint32_t size = 0;
  read_exactly(fd, &size, sizeof size);
  if (size > kMaxMessageBytes) throw Error(kMalformedMessage);
  MutableBytes bytes(size);
  read_exactly(fd, bytes.data(), size);
  return decode_startup_message(std::move(bytes).freeze());
}

}  // namespace hemiola
