// etcd as the membership store.
//
// The key holds the view in the form of encode_view(), and is changed by compare-and-swap on its
// revision. It has a lease that the members renew: when all of them have died, the view soon
// disappears, and the job can start anew. After an orderly end the key says so for a day; a new
// first view may replace it.
#pragma once

#include <cstdint>
#include <memory>
#include <string>

#include "hemiola/net/views/view_store.h"

namespace hemiola::net {

struct EtcdPlace {
  std::string endpoints;  // members of one etcd cluster
  std::string key;
  uint64_t instance = 0;  // this process's, as in views
};

// A view disappears so long after its last process has died. Shorter than a new node waits to join.
inline constexpr int kViewLeaseSeconds = 40;

// hemiola/JOB/RUN/view. RUN is a hash of what all nodes of a run know, so it differs between runs
// of a job; it does not reveal the secret.
std::string etcd_key(const std::string& job, const std::string& secret,
                     const std::string& rendezvous);

// Throws UserError if the endpoints are no such addresses.
std::unique_ptr<ViewStore> views_in_etcd(const EtcdPlace& place);

// Asks once. Nothing: no member answers; epoch 0: there is no view.
std::optional<View> view_kept_in(const EtcdPlace& place);

// Waits for an answer; throws UserError if no member gives one within `within_s`.
void etcd_must_answer(const EtcdPlace& place, double within_s);

}  // namespace hemiola::net
