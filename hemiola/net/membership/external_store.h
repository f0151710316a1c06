// Implements the membership store (membership_store.h), the service that holds a job's
// *membership*, in etcd or in a shared folder. The membership is the list of the job's current
// nodes, its *members*. This store serves jobs that a system such as Slurm or Kubernetes has
// started, which have no Hemiola launcher process that could hold the membership. Both etcd and the
// folder serve as a key-value store with compare-and-swap and leases (shared_key.h), and all other
// code is the same for both.
//
// One key holds the membership as serialised by encode_membership(). A node *proposes* a new
// membership by a compare-and-swap on the key's revision (version number). The key has a *lease*,
// which deletes it unless somebody renews it in time. The members do that, so when all of them have
// failed, the key soon expires and the job can start afresh. If the job ends without an error, the
// key records this for one day, unless a new run (execution) of the job overwrites it with its
// first membership.
//
// Values are signed with the job's secret, a password that its nodes share (membership_signer.h). A
// value without a valid signature is treated like a missing key, because whoever can write the key
// can also delete it. In both cases the store reports that it holds no membership, and the node
// that coordinates the job stores it again (ClusterStateMachine::restore_membership). That repair
// is a compare-and-swap like any other proposal of a membership, so only one of several competing
// repairs and proposals succeeds.
//
// A process may have missed a change of the membership, for example while it was suspended. Such a
// process waits for two seconds before it reports that the key is gone. This keeps a node that has
// been removed in the meantime from restoring its outdated membership while the members are still
// running.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>

#include "hemiola/net/membership/etcd_access.h"
#include "hemiola/net/membership/membership_signer.h"
#include "hemiola/net/membership/membership_store.h"

namespace hemiola::net {

// Where the store is, and how this process identifies itself to it.
struct ExternalStorePlace {
  EtcdAccess etcd;          // the endpoints (URLs) of etcd, and the paths of the TLS files
  std::string folder;       // used if `etcd` has no endpoints
  MembershipSigner signer;  // signs the values, and also provides the name of the key
  uint64_t instance = 0;    // identifies this process among all that the job has ever had
};

// A membership expires this long after a member has last renewed its lease. This is shorter than
// the default timeout for a node to join (cluster.join_timeout_s).
inline constexpr int kMembershipLeaseSeconds = 40;

// Throws Error if the settings for etcd contradict each other or one of its TLS files cannot be
// used (check_etcd_access()).
std::unique_ptr<MembershipStore> external_membership_store(const ExternalStorePlace& place);

// Reads the key once. Returns nullopt if the store does not answer, and a membership whose
// generation (sequence number) is 0 if there is none with a valid signature.
std::optional<Membership> membership_stored_in(const ExternalStorePlace& place);

// Waits until the store answers. Returns an error message if it does not within `within_s` seconds.
// Throws Error if waiting cannot help, because a certificate is rejected or the folder cannot be
// written.
[[nodiscard]] std::optional<std::string> wait_for_store(const ExternalStorePlace& place,
                                                        double within_s);

}  // namespace hemiola::net
