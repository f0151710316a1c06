#include "hemiola/control/secret.h"

#include <fmt/format.h>
#include <fmt/ranges.h>
#include <sys/random.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cerrno>
#include <cstdlib>

#include "hemiola/net/hmac.h"
#include "hemiola/net/socket.h"
#include "hemiola/unstable/core/check.h"
#include "hemiola/unstable/core/text/failure_text.h"
#include "hemiola/unstable/io/file_store.h"

namespace hemiola {
namespace {

constexpr size_t kSecretBytes = 32;
// 128 bits in hexadecimal. Whoever has seen a handshake can test guesses offline.
constexpr size_t kMinTokenLength = 32;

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
  struct stat info{};
  if (::stat(file.c_str(), &info) != 0) {
    throw Error("cannot open the secret file " + file + ": " + errno_text(errno));
  }
  if ((info.st_mode & (S_IRWXG | S_IRWXO)) != 0) {
    throw Error("other users can access the secret file " + file + "; run chmod 600 on it");
  }
  return checked_secret(text_in(file), file);
}

std::string random_token() {
  return fmt::format("{:02x}", fmt::join(net::bytes_of_text(random_secret()), ""));
}

// Linking is atomic also on a network file system, and fails if another task was first.
std::string token_in_home(const std::string& home) {
  const std::string folder = home + "/.hemiola", file = folder + "/token";
  if (!is_there(file)) {
    ::mkdir(folder.c_str(), S_IRWXU);
    std::string draft = file + ".XXXXXX";
    const net::Fd out(home.empty() ? -1 : ::mkstemp(draft.data()));
    const std::string token = random_token() + "\n";
    const bool is_made =
        out && ::write(out.get(), token.data(), token.size()) == std::ssize(token) &&
        ::fsync(out.get()) == 0 && (::link(draft.c_str(), file.c_str()) == 0 || errno == EEXIST);
    if (out) ::unlink(draft.c_str());
    if (!is_made) {
      throw Error("cannot keep the job's token in " + file +
                  "; set HEMIOLA_TOKEN for all tasks to a result of `openssl rand -hex 32`");
    }
  }
  return read_secret_file(file);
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
