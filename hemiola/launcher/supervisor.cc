#include "hemiola/launcher/supervisor.h"

#include <cstdio>

#include "hemiola/control/output.h"
#include "hemiola/control/private_folder.h"
#include "hemiola/control/this_process.h"
#include "hemiola/launcher/control_socket.h"

namespace hemiola {
namespace {

int run_job(const Flags& flags, fleet::Fleet& fleet) {
  // This is not an EventStream, whose terminal listener may start a thread.
  const EventListener listener =
      flags.events_file.empty() ? [](const RunEvent&) {} : json_lines_listener(flags.events_file);
  InterceptedSignals signals;
  const PrivateFolder folder;
  std::optional<ControlSocket> control;  // requests find a job by its folder
  if (!flags.run_folder.empty()) control.emplace(folder.path() + "/control", flags.run_folder);
  const auto answer = [&](const ControlRequest& request) -> ControlResponse {
    if (request.what == ControlRequest::What::status) return {true, status_text(fleet.status())};
    if (request.what == ControlRequest::What::status_as_json)
      return {true, status_json(fleet.status())};
    return fleet.job().resize(request, steady_now());
  };
  for (;;) {
    const fleet::Job::Effects effects = fleet.update();
    for (const std::string& notice : effects.notices) print_notice(notice);
    for (const RunEvent& event : effects.events) {
      listener(event);
      if (const auto* failed = std::get_if<RunFailed>(&event)) print_notice(failed->text);
    }
    fleet::print_safely(STDERR_FILENO, effects.exit_table);
    if (effects.exit_code) return *effects.exit_code;
    if (control) control->serve(answer);
    fleet.wait({{signals.fd(), POLLIN, 0}, {control ? control->fd() : -1, POLLIN, 0}});
    if (signals.update()) {
      std::fputs(
          "\nhemiola: shutting down gracefully and saving progress; send a second signal to stop "
          "immediately\n",
          stderr);
      listener(StopRequested{});
      fleet.job().on_signal(signals.first(), steady_now());
    }
    if (signals.has_second()) fleet.job().on_second_signal();
  }
}

}  // namespace

int supervise(const Flags& flags, fleet::Fleet& fleet) try {
  const int code = run_job(flags, fleet);
  fleet.close(code);
  return code;
} catch (const std::exception& error) {
  fleet.close(exit_code(code_of(error)));
  throw;
}

}  // namespace hemiola
