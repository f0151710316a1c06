#include "hemiola/net/openssl_memory.h"

#include <openssl/crypto.h>

#include "hemiola/net/handshake.h"
#include "hemiola/net/hmac.h"

namespace hemiola::net {

void initialise_openssl() {
  constexpr size_t kAmpleBytes = size_t{2} << 20;
  void* const room = OPENSSL_malloc(kAmpleBytes);
  require_openssl_memory(room != nullptr);
  OPENSSL_free(room);
  const Nonce nonce = random_nonce();
  hmac_sha256(nonce, nonce);
}

}  // namespace hemiola::net
