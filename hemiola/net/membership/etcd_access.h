// How a process connects to an etcd cluster: the addresses of its members, and the files for TLS.
#pragma once

#include <string>
#include <vector>

namespace hemiola::net {

struct EtcdAccess {
  std::string endpoints;  // "https://a:2379,https://b:2379": members of one cluster

  // PEM files, for https:// only.
  std::string ca;    // has signed the members' certificates; empty: the system's authorities
  std::string cert;  // this client's certificate; empty: it shows none
  std::string key;   // the private key of `cert`
};

// Splits "http://a:2379/, http://b:2379", and drops slashes at the end. Throws Error.
std::vector<std::string> etcd_endpoints(const std::string& list);

// Throws Error if the settings contradict each other or a file cannot be used. It does not
// connect to etcd.
void check_etcd_access(const EtcdAccess& access);

}  // namespace hemiola::net
