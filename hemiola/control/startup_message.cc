#include "hemiola/control/startup_message.h"

#include <unistd.h>

#include <cerrno>

#include "hemiola/control/run_identity.h"
#include "hemiola/control/this_process.h"
#include "hemiola/control/user_command.h"
#include "hemiola/core/wire.h"
#include "hemiola/error.h"
#include "hemiola/unstable/core/text/number_text.h"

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

uint32_t StartupMessage::number(std::string_view key) const {
  uint32_t value = 0;
  for (const NamedSetting& setting : settings) {
    if (setting.key == key && !parse_all(setting.text, value)) value = 0;
  }
  return value;
}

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

StartupMessage decode_startup_message(const Bytes& bytes) {
  if (auto startup = try_decode<StartupMessage>(bytes)) return std::move(*startup);
  throw Error(kMalformedMessage);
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
