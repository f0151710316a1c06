// etcd as the membership store.
//
// The key holds the view in the form of encode_membership(), and is changed by compare-and-swap on
// its revision. It has a lease that the members renew: when all of them have died, the view soon
// disappears, and the job can start anew. After an orderly end the key says so for a day; a new
// first view may replace it.
//
// Values are signed with the job's secret (etcd_signer.h). One that is not authentic counts as a
// missing key, because whoever can write the key can also delete it. In both cases the store
// reports that it holds no view, and the leader stores its view again
// (ClusterStateMachine::keep_again). That repair is a proposal like any other, so of several
// repairs and proposals only one succeeds. A process that may have missed a view reports the loss
// later than the others, so that a node that was removed meanwhile does not repair the key with its
// outdated view while the members are there.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>

#include "hemiola/net/membership/etcd_access.h"
#include "hemiola/net/membership/etcd_signer.h"
#include "hemiola/net/membership/membership_store.h"

namespace hemiola::net {

struct EtcdPlace {
  EtcdAccess access;
  EtcdSigner signer;      // also names the key
  uint64_t instance = 0;  // this process's, as in views
};

// A view disappears so long after its last process has died. Shorter than a new node waits to join.
inline constexpr int kMembershipLeaseSeconds = 40;

// Throws Error as check_etcd_access() does.
std::unique_ptr<MembershipStore> membership_in_etcd(const EtcdPlace& place);

// Asks once. Nothing: no member answers; epoch 0: there is no authentic view.
std::optional<Membership> membership_stored_in(const EtcdPlace& place);

// Waits for an answer. Returns an error message if no member gives one within `within_s`. Throws
// Error if waiting cannot help, because a certificate is rejected.
[[nodiscard]] std::optional<std::string> wait_for_etcd(const EtcdPlace& place, double within_s);

}  // namespace hemiola::net
