#include "hemiola/launch/control_socket.h"

#include <filesystem>
#include <fstream>
#include <sstream>
#include <system_error>

#include "hemiola/core/check.h"
#include "hemiola/io/untrusted.h"
#include "hemiola/storage/run_folder.h"

namespace hemiola {
namespace {

std::string note_in(const std::string& run_folder) { return run_folder + "/launcher"; }

// A link beside the socket that leads back to the run's folder. The note in a folder from elsewhere
// may name any socket, so a request is sent only if the socket's side confirms the note.
std::string link_to_run(const std::string& socket) { return socket + ".run"; }

// "join 2:", "leave 1:" (any one), "leave 1: 3" (node 3).
std::string written(const ControlRequest& r) {
  std::string text = r.what == ControlRequest::What::join ? "join " : "leave ";
  text += std::to_string(r.count) + ":";
  for (const uint32_t node : r.nodes) text += " " + std::to_string(node);
  return text;
}

std::optional<ControlRequest> read(const std::string& text) {
  std::istringstream in(text);
  std::string what;
  char colon = 0;
  ControlRequest r;
  if (!(in >> what >> r.count >> colon) || colon != ':') return std::nullopt;
  if (what != "join" && what != "leave") return std::nullopt;
  r.what = what == "join" ? ControlRequest::What::join : ControlRequest::What::leave;
  for (uint32_t node; in >> node;) r.nodes.push_back(node);
  return r;
}

}  // namespace

ControlSocket::ControlSocket(const std::string& socket, const std::string& run_folder)
    : questions_(socket), note_(note_in(run_folder)) {
  std::error_code ignored;
  std::filesystem::create_directories(run_folder, ignored);
  std::filesystem::create_directory_symlink(std::filesystem::absolute(run_folder),
                                            link_to_run(socket), ignored);
  std::ofstream(note_) << socket << "\n";
}

ControlSocket::~ControlSocket() {
  std::error_code ignored;
  std::filesystem::remove(note_, ignored);
}

void ControlSocket::serve(const std::function<ControlResponse(const ControlRequest&)>& answer) {
  questions_.serve([&](const std::string& question) -> std::string {
    const auto request = read(question);
    if (!request) return "";
    const ControlResponse said = answer(*request);
    return (said.ok ? "yes\n" : "no\n") + said.text;
  });
}

std::optional<ControlResponse> ask_supervisor(const std::string& run_folder,
                                              const ControlRequest& request) {
  std::string path;
  std::istringstream note(read_regular_file(note_in(run_folder)));
  if (!std::getline(note, path) || path.empty()) return std::nullopt;
  std::error_code missing;
  if (path.find('\0') != path.npos ||
      !std::filesystem::is_socket(std::filesystem::symlink_status(path, missing)) ||
      !std::filesystem::equivalent(link_to_run(path), run_folder, missing)) {
    return std::nullopt;
  }
  const auto said = net::ask(path, written(request));
  if (!said) return std::nullopt;  // a killed launcher left the file behind
  const size_t line = said->find('\n');
  if (line == std::string::npos) {
    throw Error("the launcher of " + run_folder + " does not answer");
  }
  return ControlResponse{said->substr(0, line) == "yes", said->substr(line + 1)};
}

std::optional<ControlResponse> ask_running_job(const std::string& folder,
                                               const ControlRequest& request) {
  for (const std::string& run : runs_in(folder)) {
    if (auto response = ask_supervisor(run, request)) return response;
  }
  return std::nullopt;
}

}  // namespace hemiola
