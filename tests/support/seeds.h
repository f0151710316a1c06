// Chooses the seeds of a randomised test, and prints how to replay one that fails. A test program
// that links this library accepts:
//
//   NAME_test --seeds=N --first=S    runs each test with N seeds, starting at S
#pragma once

#include <cstdint>
#include <optional>
#include <ranges>
#include <string>
#include <string_view>

namespace hemiola {

using Seeds = std::ranges::iota_view<uint64_t, uint64_t>;

// `some` seeds, or `all` if test::all_seeds(), from test::first_seed(). The command line overrides
// both.
Seeds seeds(uint64_t some, uint64_t all);

// Returns the command that runs the current test with this seed alone. The latest one is also
// printed on a crash, so call this before running the seed.
std::string replay(uint64_t seed);

// Tests with real threads divide their repetitions by this. The thread sanitizer is slow, and needs
// few repetitions because it detects even a race that does no harm.
#ifdef HEMIOLA_SANITIZE_THREAD
inline constexpr uint32_t kLengthDivisor = 3;
#else
inline constexpr uint32_t kLengthDivisor = 1;
#endif

// For the command-line argument --for=60, flag("--for=") returns "60".
std::optional<std::string_view> flag(std::string_view name);

}  // namespace hemiola
