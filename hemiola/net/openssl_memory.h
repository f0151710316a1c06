// OpenSSL reports a lack of memory through return values, even in functions that cannot fail for
// any other reason, such as those that compute a digest.
#pragma once

#include <new>

namespace hemiola::net {

// Throws std::bad_alloc unless the call of such a function has `succeeded`.
inline void require_openssl_memory(bool succeeded) {
  if (!succeeded) throw std::bad_alloc();
}

}  // namespace hemiola::net
