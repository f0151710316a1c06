// What the parts of a real node are told of the job. Defined in run_node.cc.
#pragma once

#include <memory>
#include <string>

#include "hemiola/net/node.h"
#include "hemiola/net/views/etcd_store.h"
#include "hemiola/net/views/view_store.h"
#include "hemiola/train/run_node.h"

namespace hemiola {

// Throws UserError if this process cannot open the sockets and files that such a node needs.
net::NodeOptions node_options(const Job& job, const NodePlace& place, Progress& progress);
ClusterOptions cluster_options(const Job& job, const Flags& flags, const NodePlace& place,
                               const std::string& address);
// REQUIRES: job.in_etcd().
net::EtcdPlace etcd_place(const Job& job, const NodePlace& place);
std::unique_ptr<net::ViewStore> keeper_of_views(const Job& job, const NodePlace& place);
std::string reached_at(const NodePlace& place, const net::Listener& listener);

}  // namespace hemiola
