#include "hemiola/net/membership/etcd_access.h"

#include <openssl/err.h>
#include <openssl/ssl.h>
#include <unistd.h>

#include <cerrno>
#include <memory>
#include <sstream>

#include "hemiola/net/openssl_memory.h"
#include "hemiola/net/socket.h"
#include "hemiola/unstable/core/check.h"
#include "hemiola/unstable/core/text/failure_text.h"

namespace hemiola::net {
namespace {

void require_file(bool loaded, const std::string& setting, const std::string& path,
                  const std::string& expected) {
  ERR_clear_error();
  if (loaded) return;
  if (::access(path.c_str(), R_OK) != 0) {
    throw Error("cannot open the `" + setting + "` " + path + ": " + errno_text(errno));
  }
  throw Error("the `" + setting + "` " + path + " should be a PEM file with " + expected);
}

// libcurl would read the files only when it connects, where a bad one looks like an outage of etcd.
void check_files(const EtcdAccess& access) {
  const std::unique_ptr<SSL_CTX, decltype(&SSL_CTX_free)> owner(SSL_CTX_new(TLS_client_method()),
                                                                &SSL_CTX_free);
  SSL_CTX* context = owner.get();
  require_openssl_memory(context != nullptr);
  // By default OpenSSL asks on the terminal for the password of an encrypted key.
  SSL_CTX_set_default_passwd_cb(context, [](char*, int, int, void*) { return 0; });
  if (!access.ca.empty()) {
    require_file(SSL_CTX_load_verify_locations(context, access.ca.c_str(), nullptr) == 1,
                 "cluster.etcd_ca", access.ca, "a CA certificate");
  }
  if (access.cert.empty()) return;
  require_file(SSL_CTX_use_certificate_chain_file(context, access.cert.c_str()) == 1,
               "cluster.etcd_cert", access.cert, "a certificate");
  require_file(SSL_CTX_use_PrivateKey_file(context, access.key.c_str(), SSL_FILETYPE_PEM) == 1 &&
                   SSL_CTX_check_private_key(context) == 1,
               "cluster.etcd_key", access.key, "the unencrypted private key of " + access.cert);
}

}  // namespace

std::vector<std::string> etcd_endpoints(const std::string& list) {
  std::vector<std::string> endpoints;
  std::istringstream parts(list);
  for (std::string part; std::getline(parts, part, ',');) {
    part.erase(0, part.find_first_not_of(' '));
    part.erase(part.find_last_not_of("/ ") + 1);
    const size_t scheme = part.starts_with("http://") ? 7 : part.starts_with("https://") ? 8 : 0;
    if (scheme == 0 || part.size() == scheme || part.find('/', scheme) != std::string::npos) {
      throw Error(
          "`cluster.etcd` is \"" + list +
          "\" but must be a URL such as http://HOST:2379, or a comma-separated list of such URLs");
    }
    endpoints.push_back(part);
  }
  if (endpoints.empty()) throw Error("`cluster.etcd` names no address");
  return endpoints;
}

void check_etcd_access(const EtcdAccess& access) {
  const std::vector<std::string> endpoints = etcd_endpoints(access.endpoints);
  if (access.cert.empty() != access.key.empty()) {
    throw Error("`cluster.etcd_cert` and `cluster.etcd_key` must be set together");
  }
  if (access.ca.empty() && access.cert.empty()) return;
  for (const std::string& endpoint : endpoints) {
    if (endpoint.starts_with("https://")) continue;
    throw Error(std::string("`cluster.etcd_") + (access.ca.empty() ? "cert" : "ca") +
                "` is for TLS, but `cluster.etcd` names " + endpoint + "; write https://");
  }
  check_files(access);
}

}  // namespace hemiola::net
