// OpenSSL reports a lack of memory through return values, even in functions that cannot fail for
// any other reason, such as those that compute a digest.
#pragma once

#include <new>

namespace hemiola::net {

inline void require_openssl_memory(bool succeeded) {
  if (!succeeded) throw std::bad_alloc();
}

}  // namespace hemiola::net
