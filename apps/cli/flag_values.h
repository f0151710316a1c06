// Parses the values of command-line flags that have units or several parts.
#pragma once

#include <cstdint>
#include <string>
#include <utility>

#include "hemiola/core/types.h"

namespace hemiola {

// "50us", "1.5ms", "2s", "40ns". Throws Error that names the flag.
Duration parse_duration(const std::string& text, const std::string& flag);
// A longer duration, in seconds, minutes or hours: "30s", "10m", "2h".
Duration parse_wait(const std::string& text, const std::string& flag);
// Returns a duration in nanoseconds, and keeps fractions of them, as in "0.4ns".
double parse_nanoseconds(const std::string& text, const std::string& flag);
// Returns bytes per second. Reads bits ("10Gbit", "100Mbit") and bytes ("1.25GB").
double parse_bandwidth(const std::string& text, const std::string& flag);
// Where to inject an exception. "2:100" is node 2 in step 100; steps are counted from 1.
std::pair<uint32_t, uint64_t> parse_throw(const std::string& text, const std::string& flag);
// "3:2s": node 3, after 2 seconds.
std::pair<uint32_t, Duration> parse_node_time(const std::string& text, const std::string& flag);
// "3:6x" or "3:6": node 3 is 6 times slower.
std::pair<uint32_t, double> parse_slow_node(const std::string& text, const std::string& flag);

}  // namespace hemiola
