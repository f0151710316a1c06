// OpenSSL reports a lack of memory through return values, even in functions that cannot fail for
// any other reason, such as those that compute a digest.
#pragma once

#include <new>

namespace hemiola::net {

inline void require_openssl_memory(bool succeeded) {
  if (!succeeded) throw std::bad_alloc();
}

// OpenSSL initialises itself on first use, and crashes if memory runs out meanwhile. Call this
// before the threads have taken their share of a limited address space. Throws std::bad_alloc.
void initialise_openssl();

}  // namespace hemiola::net
