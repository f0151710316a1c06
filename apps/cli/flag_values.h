// Parses flag values that have units or several parts. An invalid value throws an Error that names
// `flag`.
#pragma once

#include <cstdint>
#include <string>
#include <utility>

#include "hemiola/core/types.h"

namespace hemiola {

// A duration in seconds or a smaller unit: "50us", "1.5ms", "2s", "40ns".
Duration parse_duration(const std::string& text, const std::string& flag);
// Returns a duration in nanoseconds, and keeps fractions of them, as in "0.4ns".
double parse_nanoseconds(const std::string& text, const std::string& flag);
// Returns bytes per second. Reads bits ("10Gbit", "100Mbit") and bytes ("1.25GB").
double parse_bandwidth(const std::string& text, const std::string& flag);
// "2:100" is node 2 in step 100, counted from 1.
std::pair<uint32_t, uint64_t> parse_throw(const std::string& text, const std::string& flag);
// "3:2s" is node 3 after 2 seconds of training.
std::pair<uint32_t, Duration> parse_node_time(const std::string& text, const std::string& flag);
// "3:6x" or "3:6" makes node 3 six times slower.
std::pair<uint32_t, double> parse_slow_node(const std::string& text, const std::string& flag);

}  // namespace hemiola
