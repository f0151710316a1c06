// libcurl, loaded when it is first used: only etcd needs it, and it brings 25 other libraries.
#pragma once

#include <curl/curl.h>
#include <dlfcn.h>

#include <string>

#include "hemiola/core/check.h"

namespace hemiola::net {

// Throws UserError if this machine has no libcurl.
inline void* curl_function(const char* name) {
  static void* const library = [] {
    void* usual = ::dlopen("libcurl.so.4", RTLD_NOW | RTLD_LOCAL);
    return usual ? usual : ::dlopen("libcurl-gnutls.so.4", RTLD_NOW | RTLD_LOCAL);
  }();
  if (void* function = library ? ::dlsym(library, name) : nullptr) return function;
  throw UserError("cluster.etcd needs libcurl 7.68 or newer, and this machine has no " +
                  std::string(name) + "; install it (on Debian: libcurl4)");
}

}  // namespace hemiola::net

// HEMIOLA_CURL(easy_init)() calls curl_easy_init().
#define HEMIOLA_CURL(name) \
  reinterpret_cast<decltype(&::curl_##name)>(::hemiola::net::curl_function("curl_" #name))
