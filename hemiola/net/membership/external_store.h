// A MembershipStore in one SharedKey, in etcd or in a shared folder.
//
// A proposal is a compare-and-swap. The members renew the key's lease, so when all have failed it
// expires and the job can start afresh. If the job ends without an error, the key records that for
// a day, or until a new run stores its first membership.
//
// A value without a valid signature counts as missing, because whoever can write the key can also
// delete it. The leader then proposes its membership again. A process that may have missed a change
// waits two seconds before it reports the loss, so that a removed node cannot restore an outdated
// membership while the members still run.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>

#include "hemiola/control/membership_store.h"
#include "hemiola/net/membership/etcd_access.h"
#include "hemiola/net/membership/membership_signer.h"

namespace hemiola::net {

struct ExternalStorePlace {
  EtcdAccess etcd;
  std::string folder;       // used if `etcd` has no endpoints
  MembershipSigner signer;  // signs the values, and also provides the name of the key
  uint64_t instance = 0;    // identifies this process among all that the job has ever had
};

// This is shorter than the default of cluster.join_timeout_s.
inline constexpr int kMembershipLeaseSeconds = 40;

// Throws Error as check_etcd_access() does.
std::unique_ptr<MembershipStore> external_membership_store(const ExternalStorePlace& place);

// Returns nullopt if the store does not answer, and generation 0 if it has no authentic membership.
std::optional<Membership> membership_stored_in(const ExternalStorePlace& place);

// Returns an error message if the store does not answer in time. Throws Error if waiting cannot
// help, because a certificate is rejected or the folder cannot be written.
[[nodiscard]] std::optional<std::string> wait_for_store(const ExternalStorePlace& place,
                                                        double within_s);

}  // namespace hemiola::net
