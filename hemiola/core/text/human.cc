#include "hemiola/unstable/core/text/human.h"

#include <fmt/format.h>

#include <cmath>

namespace hemiola {

std::string human_count(double count) {
  // Three digits are shown, so a count of 999.5 or more of one unit is rounded to 1 of the next.
  if (count >= 999.5e9) return fmt::format("{:.3g} T", count / 1e12);
  if (count >= 999.5e6) return fmt::format("{:.3g} G", count / 1e9);
  if (count >= 999.5e3) return fmt::format("{:.3g} M", count / 1e6);
  if (count >= 1e4) return fmt::format("{:.3g} k", count / 1e3);
  return fmt::format("{:.0f}", count);
}

std::string human_bytes(uint64_t bytes) {
  const std::string count = human_count(bytes);
  return count + (count.find(' ') == count.npos ? " B" : "B");
}

std::string human_bandwidth(double bytes_per_second) {
  const double megabits = bytes_per_second / 125e3;
  if (megabits >= 995) return fmt::format("{:.1f} Gbit/s", megabits / 1000);
  return fmt::format("{:.{}f} Mbit/s", megabits, megabits < 10 ? 1 : 0);
}

std::string human_seconds(double seconds) {
  if (!std::isfinite(seconds) || seconds < 0) return "?";
  if (seconds < 1e-3) return fmt::format("{:.0f} us", seconds * 1e6);
  if (seconds < 1) return fmt::format("{:.0f} ms", seconds * 1e3);
  if (seconds < 100) return fmt::format("{:.3g} s", seconds);
  const auto whole = static_cast<long>(seconds);
  if (seconds < 7200) return fmt::format("{} min {} s", whole / 60, whole % 60);
  return fmt::format("{} h {} min", whole / 3600, whole / 60 % 60);
}

std::string shown(std::string_view text) {
  constexpr size_t kShown = 60;
  constexpr char kHex[] = "0123456789abcdef";
  std::string out = "`";
  for (const char c : text.substr(0, kShown)) {
    const auto byte = static_cast<unsigned char>(c);
    if (c == '\t') {
      out += ' ';
    } else if (byte >= 0x20 && byte < 0x7F) {
      out += c;
    } else {
      out += {'\\', 'x', kHex[byte >> 4], kHex[byte & 15]};
    }
  }
  if (text.size() > kShown) out += "...";
  return out + "`";
}

}  // namespace hemiola
