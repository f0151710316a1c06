// One value that processes on several machines read, and replace by compare-and-swap.
#pragma once

#include <chrono>
#include <cstdint>
#include <optional>
#include <string>

namespace hemiola::net {

// The metadata are as in etcd. Revisions grow, not necessarily by 1, and a missing key has 0.
struct KeyEntry {
  std::string value;
  int64_t revision = 0;  // of its last change
  int64_t lease = 0;     // 0: none
  int64_t create_revision = 0;
  int64_t version = 0;  // the number of writes since the key was created
};

// The calls block. One that fails returns nullopt, and why() gives the reason. Only one thread may
// use the object, except for wake().
class SharedKey {
 public:
  virtual ~SharedKey() = default;

  virtual std::optional<KeyEntry> get() = 0;
  // Writes if the key still has this revision, and returns whether it did.
  virtual std::optional<bool> compare_and_swap(int64_t revision, const std::string& value,
                                               int64_t lease) = 0;

  // Creates a lease and returns its id. A value that is written with this lease expires when nobody
  // has renewed the lease for `duration`. The key is then missing (etcd) or empty (a folder).
  virtual std::optional<int64_t> lease(std::chrono::seconds duration) = 0;
  virtual void renew(int64_t lease) = 0;

  // Blocks until the key has changed, a polling interval has passed, or wake() has been called
  // since the previous wait().
  virtual void wait() = 0;
  virtual void wake() = 0;

  // Where the key is kept, for error messages: "etcd", or the folder.
  virtual std::string name() const = 0;
  virtual std::string why() const = 0;
  // After a failed call, throws Error if retrying is futile, as with a rejected certificate.
  virtual void throw_if_misconfigured() const = 0;
};

}  // namespace hemiola::net
