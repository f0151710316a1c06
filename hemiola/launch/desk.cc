#include "hemiola/launch/desk.h"

#include <filesystem>
#include <fstream>
#include <sstream>
#include <system_error>

#include "hemiola/core/check.h"
#include "hemiola/data/files/untrusted.h"

namespace hemiola {
namespace {

std::string note_in(const std::string& run_folder) { return run_folder + "/launcher"; }

// A link beside the socket that leads back to the run's folder. The note in a folder from elsewhere
// may name any socket, so a request is sent only if the socket's side confirms the note.
std::string link_to_run(const std::string& socket) { return socket + ".run"; }

// "join 2:", "leave 1:" (any one), "leave 1: 3" (node 3).
std::string written(const DeskRequest& r) {
  std::string text = r.what == DeskRequest::What::join ? "join " : "leave ";
  text += std::to_string(r.count) + ":";
  for (const uint32_t node : r.nodes) text += " " + std::to_string(node);
  return text;
}

std::optional<DeskRequest> read(const std::string& text) {
  std::istringstream in(text);
  std::string what;
  char colon = 0;
  DeskRequest r;
  if (!(in >> what >> r.count >> colon) || colon != ':') return std::nullopt;
  if (what != "join" && what != "leave") return std::nullopt;
  r.what = what == "join" ? DeskRequest::What::join : DeskRequest::What::leave;
  for (uint32_t node; in >> node;) r.nodes.push_back(node);
  return r;
}

}  // namespace

LaunchDesk::LaunchDesk(const std::string& socket, const std::string& run_folder)
    : questions_(socket), note_(note_in(run_folder)) {
  std::error_code ignored;
  std::filesystem::create_directories(run_folder, ignored);
  std::filesystem::create_directory_symlink(std::filesystem::absolute(run_folder),
                                            link_to_run(socket), ignored);
  std::ofstream(note_) << socket << "\n";
}

LaunchDesk::~LaunchDesk() {
  std::error_code ignored;
  std::filesystem::remove(note_, ignored);
}

void LaunchDesk::serve(const std::function<DeskAnswer(const DeskRequest&)>& answer) {
  questions_.serve([&](const std::string& question) -> std::string {
    const auto request = read(question);
    if (!request) return "";
    const DeskAnswer said = answer(*request);
    return (said.ok ? "yes\n" : "no\n") + said.text;
  });
}

std::optional<DeskAnswer> ask_desk(const std::string& run_folder, const DeskRequest& request) {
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
    throw UserError("the launcher of " + run_folder + " does not answer");
  }
  return DeskAnswer{said->substr(0, line) == "yes", said->substr(line + 1)};
}

}  // namespace hemiola
