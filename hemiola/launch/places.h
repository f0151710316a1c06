// Where the nodes of a launched job run, listen and meet.
#pragma once

#include <cstdint>
#include <map>
#include <string>

#include "hemiola/launch/launch.h"
#include "hemiola/launch/node_order.h"
#include "hemiola/launch/process.h"
#include "hemiola/net/socket.h"

namespace hemiola {

// A folder that only this user can read; removed by the destructor. If this process is killed, the
// next one of the user that makes such a folder removes it.
class PrivateFolder {
 public:
  // `in`: a folder that processes of this machine share.
  explicit PrivateFolder(const std::string& in = "/tmp");
  ~PrivateFolder();
  PrivateFolder(const PrivateFolder&) = delete;
  PrivateFolder& operator=(const PrivateFolder&) = delete;
  const std::string& path() const { return path_; }

 private:
  std::string path_;
  net::Fd alive_;  // locked, on a file in the folder
};

class LaunchPlaces {
 public:
  // Throws Error if a host is not known.
  LaunchPlaces(const Job& job, const Flags& flags, const LaunchOptions& options);

  const std::string& folder() const { return folder_.path(); }
  // Where the launcher's membership store listens; empty: the job needs none.
  const std::string& views() const { return common_.place.views; }
  // What that store or etcd holds; epoch 0: no membership. Nothing: it is not known.
  std::optional<Membership> stored_membership() const;
  bool job_has_begun() const;
  Whereabouts where(uint32_t node) const;
  // Each process of a node gets another address, because the old process may still use its own.
  NodeOrder order_for(uint32_t node, bool later);

 private:
  std::string host(uint32_t node) const { return hosts_[node % hosts_.size()]; }
  bool by_tcp() const;
  std::string unix_address(uint32_t node);

  const PrivateFolder folder_;
  const std::string program_, ssh_;
  const std::vector<std::string> hosts_;
  bool hosts_are_here_ = true;
  NodeOrder common_;  // the part that is the same for all nodes
  std::map<uint32_t, uint32_t> listened_;
};

}  // namespace hemiola
