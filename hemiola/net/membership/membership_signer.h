// Authenticates the membership (the list of a job's nodes), which the job stores as the value of
// one key in etcd or in a shared folder.
//
// Processes outside the job may be able to write to that key, and a membership that they write
// could end the job or remove its nodes. Each value therefore begins with an HMAC-SHA256 that only
// processes with the job's secret (a password that its nodes share) can compute.
//
// An HMAC of the content alone would still let an attacker write back an authentic old value, such
// as "the job is over" from an earlier run (execution) of the same job. So the HMAC also covers the
// key's name and the two numbers with which etcd identifies a write: the revision that created the
// key, and the key's version, which counts the writes since then. Clients cannot choose these
// numbers and etcd never repeats a pair, so a value is authentic only as the one write for which it
// was signed. In a folder, an attacker who can delete and restore its files can make a pair repeat,
// and so bring back an old value (folder_key.h).
//
// Whoever reads the key's name or a value can test guesses of the secret against it. The name and
// the HMACs are therefore computed from the secret by way of PBKDF2, which is deliberately slow. A
// guess then costs far more than a guess against the plain HMACs that two nodes exchange to
// authenticate their connection (net/handshake.h).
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

  // The name of the key, hemiola/JOB/RUN/view, where JOB is the job's name and "view" is a fixed
  // word for the membership. RUN is a hash that differs between runs that differ in their secret or
  // in their rendezvous, the address at which node 0 listens.
  const std::string& key() const { return key_; }

  // Returns `content` with its HMAC, which is valid only as the next write after `replaced`, the
  // key's current value and revision numbers. REQUIRES: the key exists, because the revision that
  // will create a missing key cannot be known in advance.
  std::string sign(const std::string& content, const KeyEntry& replaced) const;
  // The content of the entry, or nothing if its value lacks the correct HMAC.
  std::optional<std::string> verify(const KeyEntry& entry) const;

 private:
  // The HMAC.
  std::string tag(const std::string& content, int64_t create_revision, int64_t version) const;

  std::array<unsigned char, 32> derived_secret_{};
  std::string key_;
};

}  // namespace hemiola::net
