// What the parts of a real node are told of the job. Defined in run_node.cc.
#pragma once

#include <memory>
#include <string>

#include "hemiola/net/membership/etcd_store.h"
#include "hemiola/net/membership/membership_store.h"
#include "hemiola/net/node.h"
#include "hemiola/train/run_node.h"

namespace hemiola {

// Throws Error if this process cannot open the sockets and files that such a node needs.
net::NodeOptions node_options(const Job& job, const NodePlace& place, Progress& progress);
ClusterOptions cluster_options(const Job& job, const Flags& flags, const NodePlace& place,
                               const std::string& address);
// REQUIRES: job.in_etcd().
net::EtcdPlace etcd_place(const Job& job, const NodePlace& place);
std::unique_ptr<net::MembershipStore> membership_store_for(const Job& job, const NodePlace& place);
std::string reached_at(const NodePlace& place, const net::Listener& listener);

}  // namespace hemiola
