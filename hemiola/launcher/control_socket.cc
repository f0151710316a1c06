#include "hemiola/launcher/control_socket.h"

#include <algorithm>
#include <filesystem>
#include <fstream>
#include <sstream>
#include <system_error>

#include "hemiola/unstable/core/check.h"
#include "hemiola/unstable/io/untrusted.h"
#include "hemiola/unstable/storage/run_files.h"
#include "hemiola/unstable/storage/run_folder.h"

namespace hemiola {
namespace {

std::string address_file_in(const std::string& run_folder) { return run_folder + "/launcher"; }

// A symbolic link next to the socket that leads back to the run's folder. A run folder from an
// untrusted source could name any socket, so a request is sent only if this link confirms the pair.
std::string link_to_run(const std::string& socket) { return socket + ".run"; }

constexpr std::string_view kRequestNames[] = {"join", "leave", "status", "json"};

// For example "join 2:", "leave 1:" for any one node, or "leave 1: 3" for node 3. The name of each
// machine has a line of its own.
std::string request_text(const ControlRequest& r) {
  std::string text = std::string(kRequestNames[static_cast<size_t>(r.what)]);
  text += " " + std::to_string(r.count) + ":";
  for (const uint32_t node : r.nodes) text += " " + std::to_string(node);
  for (const std::string& machine : r.machines) text += "\n" + machine;
  return text;
}

std::optional<ControlRequest> parse_request(const std::string& text) {
  std::istringstream lines(text);
  std::string line, what;
  std::getline(lines, line);
  std::istringstream in(line);
  char colon = 0;
  ControlRequest r;
  if (!(in >> what >> r.count >> colon) || colon != ':') return std::nullopt;
  const auto* name = std::ranges::find(kRequestNames, what);
  if (name == std::end(kRequestNames)) return std::nullopt;
  r.what = static_cast<ControlRequest::What>(name - kRequestNames);
  while (std::getline(lines, line)) r.machines.push_back(line);
  for (uint32_t node; in >> node;) r.nodes.push_back(node);
  return r;
}

}  // namespace

ControlSocket::ControlSocket(const std::string& socket, const std::string& run_folder)
    : server_(socket), address_file_(address_file_in(run_folder)) {
  if (has_foreign_launcher_file(run_folder)) {
    refuse_to_overwrite(address_file_, "rename it, or choose another folder with --out");
  }
  std::error_code ignored;
  std::filesystem::create_directories(run_folder, ignored);
  std::filesystem::create_directory_symlink(std::filesystem::absolute(run_folder),
                                            link_to_run(socket), ignored);
  std::ofstream(address_file_) << std::filesystem::absolute(socket).string() << "\n";
}

ControlSocket::~ControlSocket() {
  std::error_code ignored;
  std::filesystem::remove(address_file_, ignored);
}

void ControlSocket::serve(const std::function<ControlResponse(const ControlRequest&)>& answer) {
  server_.serve([&](const std::string& question) -> std::string {
    const auto request = parse_request(question);
    if (!request) return "";
    const ControlResponse response = answer(*request);
    return (response.ok ? "yes\n" : "no\n") + response.text;
  });
}

std::optional<ControlResponse> ask_supervisor(const std::string& run_folder,
                                              const ControlRequest& request) {
  std::string path;
  std::istringstream file(read_regular_file(address_file_in(run_folder)));
  if (!std::getline(file, path) || path.empty()) return std::nullopt;
  std::error_code missing;
  if (path.find('\0') != path.npos ||
      !std::filesystem::is_socket(std::filesystem::symlink_status(path, missing)) ||
      !std::filesystem::equivalent(link_to_run(path), run_folder, missing)) {
    return std::nullopt;
  }
  const auto response = send_request(path, request_text(request));
  if (!response) return std::nullopt;  // a killed supervisor has left the file behind
  const size_t line = response->find('\n');
  if (line == std::string::npos) {
    throw Error("the launcher of " + run_folder + " does not answer");
  }
  return ControlResponse{response->substr(0, line) == "yes", response->substr(line + 1),
                         run_folder};
}

std::optional<ControlResponse> ask_running_job(const std::string& folder,
                                               const ControlRequest& request) {
  for (const std::string& run : runs_in(folder)) {
    if (auto response = ask_supervisor(run, request)) return response;
  }
  return std::nullopt;
}

}  // namespace hemiola
