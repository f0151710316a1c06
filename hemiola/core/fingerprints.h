// Compares the fingerprints of two processes, and says what their difference may mean.
#pragma once

#include <string>
#include <vector>

#include "hemiola/core/fingerprint.h"
#include "hemiola/core/wire.h"

namespace hemiola {

using Fingerprints = std::vector<Fingerprint>;

void write(Writer& out, const Fingerprints& fingerprints);
Fingerprints read_fingerprints(Reader& in);

// The first of `own` that contradicts the reference, or null.
const Fingerprint* first_difference(const Fingerprints& own, const Fingerprints& reference);

// `who` has `own`, and `other` has the reference. The sentence ends with the likely cause.
std::string difference_text(const Fingerprint& own, const std::string& who,
                            const std::string& other);

inline constexpr const char* kHowToTolerate = " (if it is harmless, set cluster.on_mismatch=warn)";

}  // namespace hemiola
