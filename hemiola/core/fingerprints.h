// Compares the fingerprints of two processes, and says what their difference may mean.
#pragma once

#include <string>
#include <vector>

#include "hemiola/core/fields.h"
#include "hemiola/core/fingerprint.h"

namespace hemiola {

using Fingerprints = std::vector<Fingerprint>;

// Its default depends on the device, so a node that differs needs to be told what to pass.
Fingerprint fingerprint_of_sums(bool are_float32);

inline auto fields_of(Fingerprint& f) {
  return std::tie(f.kind, f.name, f.hash, f.values, f.tolerance);
}

// The indices of those of `own` that contradict the reference.
std::vector<size_t> differences(const Fingerprints& own, const Fingerprints& reference);
// The first of them, or null.
const Fingerprint* first_difference(const Fingerprints& own, const Fingerprints& reference);

// `who` has `own`, and `other` has the reference. The sentence ends with the likely cause.
std::string difference_text(const Fingerprint& own, const std::string& who,
                            const std::string& other);

// What follows that sentence in a refusal.
std::string how_to_tolerate(const Fingerprint& own);

}  // namespace hemiola
