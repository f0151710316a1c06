#include "hemiola/unstable/core/text/failure_text.h"

#include <cerrno>
#include <new>
#include <system_error>

namespace hemiola {
namespace {

// Advice to append to the system's message for this errno value.
std::string remedy_for(int error) {
  switch (error) {
    case EMFILE:
      return "; raise `ulimit -n`";
    case ENFILE:
      return "; raise the system's limit, `sysctl fs.file-max`";
    case ENOMEM:
      return "; free some memory, or raise `ulimit -v`";
    default:
      return "";
  }
}

}  // namespace

std::string errno_text(int error) {
  return std::generic_category().message(error) + remedy_for(error);
}

std::string exception_text(const std::exception& error) {
  if (dynamic_cast<const std::bad_alloc*>(&error)) return kOutOfMemory;
  const auto* system = dynamic_cast<const std::system_error*>(&error);
  if (!system) return error.what();
  // This is how std::thread fails. Sockets do not throw.
  if (system->code() == std::errc::resource_unavailable_try_again) {
    return "cannot start a thread, because memory or the number of processes has reached its "
           "limit; raise `ulimit -v` or `ulimit -u`, or use fewer workers";
  }
  return error.what() + remedy_for(system->code().value());
}

}  // namespace hemiola
