// Authenticates the membership in an external store, to which outsiders may be able to write.
//
// Each value begins with an HMAC-SHA256. Against replays, it also covers the key's name, its
// creation revision and its version, a pair that etcd never repeats (but see folder_key.h). Readers
// can test guesses of the secret against the name and the HMACs, so both are derived with PBKDF2.
#pragma once

#include <array>
#include <cstdint>
#include <optional>
#include <string>

#include "hemiola/net/membership/shared_key.h"

namespace hemiola::net {

class MembershipSigner {
 public:
  // REQUIRES: the secret is not empty.
  MembershipSigner(const std::string& job, const std::string& secret,
                   const std::string& rendezvous);

  // hemiola/JOB/RUN/view, where RUN is a hash that depends on the secret and the rendezvous.
  const std::string& key() const { return key_; }

  // Returns `content` with an HMAC that is valid only as the next write after `replaced`.
  // REQUIRES: the key exists, because its creation revision cannot be known in advance.
  std::string sign(const std::string& content, const KeyEntry& replaced) const;
  // The content of the entry, or nothing if its value lacks the correct HMAC.
  std::optional<std::string> verify(const KeyEntry& entry) const;

 private:
  std::string tag(const std::string& content, int64_t create_revision, int64_t version) const;

  std::array<unsigned char, 32> derived_secret_{};
  std::string key_;
};

}  // namespace hemiola::net
