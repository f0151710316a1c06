// Which seeds a test runs, and how one of them is run again. A test program that links this has
//
//   NAME_test --seeds=N --first=S    more seeds of each test, or one: --seeds=1 --first=S
//   HEMIOLA_ALL_SEEDS=1 NAME_test    as many as scripts/test.sh --all runs
#pragma once

#include <cstdint>
#include <optional>
#include <ranges>
#include <string>
#include <string_view>

namespace hemiola {

using Seeds = std::ranges::iota_view<uint64_t, uint64_t>;

// From 1 on `some` of them, or `all`, unless the command line says which.
Seeds seeds(uint64_t some, uint64_t all);

// The command that runs the present test with this seed alone. It is printed too when a check of
// the program itself ends the process.
std::string replay(uint64_t seed);

// What the command line says behind `name`, such as "--for=".
std::optional<std::string_view> flag(std::string_view name);

}  // namespace hemiola
