#include "hemiola/control/launcher_files.h"

#include <fcntl.h>
#include <fmt/format.h>
#include <fmt/ranges.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#include <filesystem>

#include "hemiola/control/secret.h"
#include "hemiola/control/this_process.h"
#include "hemiola/net/hmac.h"
#include "hemiola/unstable/io/publish.h"
#include "hemiola/unstable/io/untrusted.h"
#include "hemiola/unstable/storage/checkpoint_folder.h"

namespace hemiola::fleet {
namespace {

// Opens or creates a file, and locks it. The result is empty if that fails.
net::Fd try_to_lock(const std::string& path) {
  net::Fd file(::open(path.c_str(), O_RDWR | O_CREAT | O_NOFOLLOW | O_CLOEXEC, 0600));
  if (file && ::flock(file.get(), LOCK_EX | LOCK_NB) != 0 && errno == EWOULDBLOCK) file.reset();
  return file;
}

}  // namespace

bool has_launcher(const std::string& run_folder) {
  return has_open_attempt(run_folder) && !try_to_lock(fleet_folder_in(run_folder) + "/lock");
}

bool sees_launcher_files(const std::string& run_folder, const std::string& mark) {
  return has_open_attempt(run_folder) &&
         read_regular_file(fleet_folder_in(run_folder) + "/mark") == mark;
}

std::pair<std::string, net::Fd> lock_numbered_folder(const std::string& parent,
                                                     const std::function<std::string(int)>& name) {
  make_folders(parent, disk());
  for (int n = 0;; ++n) {
    const std::string path = parent + "/" + name(n);
    if (net::Fd lock = try_to_lock(path + ".lock")) return {path, std::move(lock)};
    if (!is_there(path + ".lock"))
      throw Error("cannot write into " + parent + "; join from a writable folder");
  }
}

// It needs no sync, because it is of use only while the nodes run.
void write_attempt_of_copy(const net::Fd& lock, const SavedAttempt& attempt) {
  const Bytes bytes = encode_message(attempt);
  const ssize_t written = ::pwrite(lock.get(), bytes.data(), bytes.size(), sizeof(MachineId));
  std::ignore = ::ftruncate(lock.get(), ssize_t{sizeof(MachineId)} + std::max<ssize_t>(written, 0));
}

SavedAttempt attempt_of_copy(const std::string& folder) {
  std::string text =
      read_regular_file(std::filesystem::weakly_canonical(folder).string() + ".lock");
  return decode_as<SavedAttempt>(text.erase(0, sizeof(MachineId))).value_or(SavedAttempt{});
}

LauncherFiles::LauncherFiles(const std::string& run_folder)
    : folder_(fleet_folder_in(run_folder)), mark_(std::to_string(random_id())) {
  if (!was_made_here(folder_)) {
    std::filesystem::remove_all(folder_);
    ::mkdir(folder_.c_str(), S_IRWXU);
    mark_as_made_here(folder_);
  }
  lock_ = try_to_lock(folder_ + "/lock");
  if (!lock_)
    throw Error("the run in " + run_folder +
                " is still running: wait until it has ended, or stop it");
  publish_file(folder_ + "/mark", mark_);
  if (!is_there(folder_ + "/key")) publish_file(folder_ + "/key", random_token());
}

net::SigningKey LauncherFiles::key() const {
  const std::string path = folder_ + "/key";
  ::chmod(path.c_str(), S_IRUSR | S_IWUSR);
  return net::SigningKey(read_secret_file(path));
}

std::string LauncherFiles::choose_token(const std::string& given) const {
  const std::string path = token_file(), hash_file = folder_ + "/token-hash";
  ::chmod(path.c_str(), S_IRUSR | S_IWUSR);
  const std::string stored = is_there(path) ? read_secret_file(path) : "";
  std::string token = given.empty() ? stored : given;
  if (token.empty()) token = random_token();

  const std::string hash = fmt::format(
      "{:02x}",
      fmt::join(net::hmac_sha256(net::bytes_of_text(token), net::bytes_of_text("hemiola run")),
                ""));
  if (hash != read_regular_file(hash_file)) {
    if (!load().processes.empty()) {
      throw Error(
          fmt::format("nodes of this run may still be training with another token; resume with "
                      "that one and stop the job before you change it, or end all of its `hemiola "
                      "join` processes and delete {}/attempt",
                      folder_));
    }
    publish_file(hash_file, hash);
  }
  if (token == stored) return token;
  ::unlink(path.c_str());
  if (given.empty()) publish_file(path, token + "\n");
  ::chmod(path.c_str(), S_IRUSR | S_IWUSR);
  return token;
}

bool LauncherFiles::is_faulty(const std::string& lasting_name) const {
  const std::string lines = "\n" + read_regular_file(faulty_file()) + "\n";
  const std::string end = as_one_line(lasting_name) + "\n";
  return lines.contains(": " + end) || lines.contains("\n" + end);  // as version 0.4 wrote it
}

void LauncherFiles::add_faulty(const std::string& name, const std::string& lasting_name) const try {
  publish_file(faulty_file(),
               read_regular_file(faulty_file()) + as_one_line(name + ": " + lasting_name) + "\n");
} catch (const Error& error) {
  print_notice(fmt::format("{}; {} may be able to join again", error.what(), name));
}

SavedAttempt LauncherFiles::load() const {
  return decode_as<SavedAttempt>(read_regular_file(folder_ + "/attempt")).value_or(SavedAttempt{});
}

bool LauncherFiles::save(const SavedAttempt& attempt) try {
  const std::string text = as_text(encode_message(attempt));
  if (std::exchange(saved_, text) == text) return false;
  publish_file(folder_ + "/attempt", text);
  return true;
} catch (const Error& error) {
  print_notice(fmt::format("{}; a restarted launcher may have to restart the nodes", error.what()));
  return true;
}

void LauncherFiles::close(bool is_finished) {
  std::error_code ignored;
  std::filesystem::remove(pack_file(), ignored);
  std::filesystem::remove_all(is_finished ? folder_ : folder_ + "/attempt", ignored);
}

}  // namespace hemiola::fleet
