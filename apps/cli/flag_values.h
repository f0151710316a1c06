// Parses the values of command-line flags that have units or several parts.
//
// In all functions, `text` is the value and `flag` is the name of the flag, such as "--time". They
// throw an Error that names the flag if the value is invalid.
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
// Where to inject an exception, to test fault tolerance. "2:100" is node 2 in training step 100;
// steps are counted from 1.
std::pair<uint32_t, uint64_t> parse_throw(const std::string& text, const std::string& flag);
// The node and the time of an injected event, such as the killing of a node. "3:2s" is node 3,
// after 2 seconds of training.
std::pair<uint32_t, Duration> parse_node_time(const std::string& text, const std::string& flag);
// A node to slow down artificially, and the factor. "3:6x" or "3:6" makes node 3 six times slower.
std::pair<uint32_t, double> parse_slow_node(const std::string& text, const std::string& flag);

}  // namespace hemiola
