// How a process connects to an etcd cluster: the addresses of its members, and the files for TLS.
#pragma once

#include <string>
#include <vector>

namespace hemiola::net {

struct EtcdAccess {
  std::string endpoints;  // "https://a:2379,https://b:2379": members of one cluster

  // Paths of PEM files, which are used only with https:// endpoints.
  std::string ca;    // the authority that signed the members' certificates; empty: the system's
  std::string cert;  // this client's certificate; empty: the client presents none
  std::string key;   // the private key of `cert`
};

// Splits the list at commas and drops trailing slashes. Throws Error if it is malformed.
std::vector<std::string> etcd_endpoints(const std::string& list);

// Throws Error if `endpoints` is malformed, only one of `cert` and `key` is set, a file is given
// together with an http:// endpoint, or a file cannot be loaded. It does not connect to etcd.
void check_etcd_access(const EtcdAccess& access);

}  // namespace hemiola::net
