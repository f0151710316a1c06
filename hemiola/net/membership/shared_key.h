// One value that processes on several machines read, and replace by compare-and-swap. It is kept in
// etcd or in a folder of a shared file system. external_store.h needs only this interface to store
// the list of a job's nodes there.
#pragma once

#include <chrono>
#include <cstdint>
#include <optional>
#include <string>

namespace hemiola::net {

// The value of a key, with metadata as in etcd. A revision is a number that grows with every write
// of the key, not necessarily by 1. A missing key has revision 0.
struct KeyEntry {
  std::string value;
  int64_t revision = 0;  // of its last change
  int64_t lease = 0;  // the id of the lease with which it was written (SharedKey::lease); 0: none
  // The revision at which the key was created.
  int64_t create_revision = 0;
  int64_t version = 0;  // the number of writes since the key was created
};

// The calls block. One that fails returns nullopt, and why() gives the reason. Only one thread may
// use the object, except for wake().
class SharedKey {
 public:
  virtual ~SharedKey() = default;

  virtual std::optional<KeyEntry> get() = 0;
  // Compare-and-swap: writes if the key still has this revision, and returns whether it did. The
  // value is written with `lease`, or without a lease if that is 0.
  virtual std::optional<bool> compare_and_swap(int64_t revision, const std::string& value,
                                               int64_t lease) = 0;

  // Creates a lease and returns its id. A value that is written with this lease expires when nobody
  // has renewed the lease for `duration`. The key is then missing (etcd) or empty (a folder).
  virtual std::optional<int64_t> lease(std::chrono::seconds duration) = 0;
  virtual void renew(int64_t lease) = 0;

  // Blocks until it is time to read the key again, because it has changed or a polling interval has
  // passed. It also returns if wake() has been called since the previous wait().
  virtual void wait() = 0;
  virtual void wake() = 0;

  // Where the key is kept, for error messages: "etcd", or the folder.
  virtual std::string name() const = 0;
  virtual std::string why() const = 0;
  // After a call has failed: throws Error if the cause is a wrong configuration, such as a rejected
  // certificate or a folder that cannot be written to, so that retrying is futile.
  virtual void throw_if_misconfigured() const = 0;
};

}  // namespace hemiola::net
