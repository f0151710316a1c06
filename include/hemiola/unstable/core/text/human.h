// Formats numbers and untrusted text for messages. The results do not depend on the locale.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

namespace hemiola {

std::string human_count(double count);                 // "12.3 M"
std::string human_bytes(uint64_t bytes);               // "12.3 MB"
std::string human_seconds(double seconds);             // "3.2 s", "4 min 10 s"
std::string human_bandwidth(double bytes_per_second);  // "20 Mbit/s"

// Quotes untrusted text for an error message. The text is cut off after 60 bytes, and unprintable
// bytes are written as escapes such as \x07.
std::string shown(std::string_view text);

}  // namespace hemiola
