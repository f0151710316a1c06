// Loads libcurl on first use, because it depends on 25 other libraries and only etcd needs it.
#pragma once

#include <curl/curl.h>
#include <dlfcn.h>

#include <string>

#include "hemiola/net/membership/etcd_access.h"
#include "hemiola/unstable/core/check.h"

namespace hemiola::net {

inline void* curl_function(const char* name) {
  static void* const library = [] {
    void* usual = ::dlopen("libcurl.so.4", RTLD_NOW | RTLD_LOCAL);
    return usual ? usual : ::dlopen("libcurl-gnutls.so.4", RTLD_NOW | RTLD_LOCAL);
  }();
  if (void* function = library ? ::dlsym(library, name) : nullptr) return function;
  throw Error("cluster.etcd needs libcurl 7.68 or newer, and this machine has no " +
              std::string(name) + "; install it (on Debian: libcurl4)");
}

}  // namespace hemiola::net

// HEMIOLA_CURL(easy_init)() calls curl_easy_init().
#define HEMIOLA_CURL(name) \
  reinterpret_cast<decltype(&::curl_##name)>(::hemiola::net::curl_function("curl_" #name))

namespace hemiola::net {

inline void set_connection_options(CURL* curl, const EtcdAccess& access) {
  constexpr long kConnectMs = 1000;
  const auto set = HEMIOLA_CURL(easy_setopt);
  set(curl, CURLOPT_NOSIGNAL, 1L);
  set(curl, CURLOPT_NOPROXY, "*");
  set(curl, CURLOPT_PROTOCOLS_STR, "http,https");
  set(curl, CURLOPT_CONNECTTIMEOUT_MS, kConnectMs);
  // Under HTTP/2 a request that times out would leave its dead connection for the next one.
  set(curl, CURLOPT_HTTP_VERSION, long{CURL_HTTP_VERSION_1_1});
  if (!access.ca.empty()) {
    set(curl, CURLOPT_CAINFO, access.ca.c_str());
    set(curl, CURLOPT_CAPATH, nullptr);  // do not trust the system's authorities as well
  }
  if (!access.cert.empty()) {
    set(curl, CURLOPT_SSLCERT, access.cert.c_str());
    set(curl, CURLOPT_SSLKEY, access.key.c_str());
  }
}

}  // namespace hemiola::net
