#include "hemiola/control/secret.h"

#include <fcntl.h>
#include <fmt/core.h>
#include <sys/file.h>
#include <sys/random.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cerrno>
#include <cstdlib>

#include "hemiola/net/socket.h"
#include "hemiola/unstable/core/check.h"
#include "hemiola/unstable/core/text/failure_text.h"
#include "hemiola/unstable/io/file_store.h"

namespace hemiola {
namespace {

constexpr size_t kSecretBytes = 32;
// 128 bits in hexadecimal. Whoever has seen a handshake can test guesses offline.
constexpr size_t kMinTokenLength = 32;

[[noreturn]] void refuse(const std::string& what) {
  throw Error(what + "; give every node the same `cluster.secret_file` instead");
}

// Refuses a symbolic link or a folder that others can access, because they could know the secret.
net::Fd private_folder(const std::string& path) {
  if (::mkdir(path.c_str(), 0700) != 0 && errno != EEXIST) {
    refuse("cannot make the folder " + path + " for the job's secret: " + errno_text(errno));
  }
  net::Fd folder(::open(path.c_str(), O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC));
  struct stat info {};
  const bool is_private = folder && ::fstat(folder.get(), &info) == 0 &&
                          info.st_uid == ::geteuid() && (info.st_mode & (S_IRWXG | S_IRWXO)) == 0;
  if (!is_private) refuse(path + ", the folder for the job's secret, is not private to this user");
  return folder;
}

std::string checked_secret(std::string secret, const std::string& source) {
  while (!secret.empty() && (secret.back() == '\n' || secret.back() == '\r')) secret.pop_back();
  if (secret.size() < kMinTokenLength) {
    throw Error(
        fmt::format("the token in {} has fewer than {} characters, so it could be guessed; copy "
                    "that of the job, or make one with `openssl rand -hex 32`",
                    source, kMinTokenLength));
  }
  return secret;
}

}  // namespace

std::string random_secret() {
  std::string secret(kSecretBytes, '\0');
  if (::getrandom(secret.data(), kSecretBytes, 0) == ssize_t{kSecretBytes}) return secret;
  throw Error("cannot generate a secret for the job: " + errno_text(errno));
}

std::string read_secret_file(const std::string& file) {
  struct stat info {};
  if (::stat(file.c_str(), &info) != 0) {
    throw Error("cannot open the secret file " + file + ": " + errno_text(errno));
  }
  if ((info.st_mode & (S_IRWXG | S_IRWXO)) != 0) {
    throw Error("other users can access the secret file " + file + "; run chmod 600 on it");
  }
  return checked_secret(text_in(file), file);
}

std::string secret_of_user(const std::string& folder) {
  const net::Fd folder_fd = private_folder(folder);
  const net::Fd file(
      ::openat(folder_fd.get(), "secret", O_RDWR | O_CREAT | O_NOFOLLOW | O_CLOEXEC, 0600));
  // We hold the lock, so a file that is too short is either new or its writer has crashed.
  if (file && ::flock(file.get(), LOCK_EX) == 0) {
    std::string secret(kSecretBytes, '\0');
    if (::pread(file.get(), secret.data(), kSecretBytes, 0) == ssize_t{kSecretBytes}) return secret;
    secret = random_secret();
    if (::pwrite(file.get(), secret.data(), kSecretBytes, 0) == ssize_t{kSecretBytes})
      return secret;
  }
  refuse("cannot keep the job's secret in " + folder + ": " + errno_text(errno));
}

std::string secret_of_user() { return secret_of_user(folder_of_user()); }

std::string folder_of_user() {
  const std::string path = "/tmp/hemiola-" + std::to_string(::geteuid());
  private_folder(path);
  return path;
}

std::string take_token(const std::string& file) {
  constexpr const char* kVariable = "HEMIOLA_TOKEN";
  const char* value = std::getenv(kVariable);
  std::string token = value ? checked_secret(value, kVariable) : "";
  ::unsetenv(kVariable);
  if (file.empty()) return token;
  if (!token.empty() && token != read_secret_file(file))
    throw Error(fmt::format("{} and {} have different tokens; give only one", kVariable, file));
  return read_secret_file(file);
}

}  // namespace hemiola
