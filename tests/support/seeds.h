// Chooses the seeds of a randomised test, and prints how to replay one that fails. A test program
// that links this library accepts:
//
//   NAME_test --seeds=N --first=S    runs each test with N seeds, starting at S HEMIOLA_ALL_SEEDS=1
//   NAME_test    as many seeds as scripts/test.sh --all runs
#pragma once

#include <cstdint>
#include <optional>
#include <ranges>
#include <string>
#include <string_view>

namespace hemiola {

using Seeds = std::ranges::iota_view<uint64_t, uint64_t>;

// The seeds from 1 to `some`, or to `all` under HEMIOLA_ALL_SEEDS. The command line overrides both.
Seeds seeds(uint64_t some, uint64_t all);

// The command that runs the present test with this seed alone. It is printed too when a failed
// HEMIOLA_CHECK aborts the process.
std::string replay(uint64_t seed);

// A test with real threads divides its number of repetitions by this. The thread sanitizer makes
// such a test many times slower, and needs few repetitions, because it detects a race even if the
// race does no harm. The same test runs at full length without it.
#ifdef HEMIOLA_SANITIZE_THREAD
inline constexpr uint32_t kLengthDivisor = 3;
#else
inline constexpr uint32_t kLengthDivisor = 1;
#endif

// The value of the command-line flag `name`, such as "--for=".
std::optional<std::string_view> flag(std::string_view name);

}  // namespace hemiola
