#include "hemiola/core/text/human.h"

#include <cmath>
#include <cstdio>

namespace hemiola {
namespace {

template <class... Args>
std::string format(const char* pattern, Args... args) {
  char text[64];
  std::snprintf(text, sizeof text, pattern, args...);
  return text;
}

}  // namespace

std::string human_count(double count) {
  if (count >= 1e9) return format("%.3g G", count / 1e9);
  if (count >= 1e6) return format("%.3g M", count / 1e6);
  if (count >= 1e4) return format("%.3g k", count / 1e3);
  return format("%.0f", count);
}

std::string human_bytes(uint64_t bytes) {
  const std::string count = human_count(bytes);
  return count + (count.find(' ') == count.npos ? " B" : "B");
}

std::string human_seconds(double seconds) {
  if (!std::isfinite(seconds) || seconds < 0) return "?";
  if (seconds < 1e-3) return format("%.0f us", seconds * 1e6);
  if (seconds < 1) return format("%.0f ms", seconds * 1e3);
  if (seconds < 100) return format("%.3g s", seconds);
  const auto whole = static_cast<long>(seconds);
  if (seconds < 7200) return format("%ld min %ld s", whole / 60, whole % 60);
  return format("%ld h %ld min", whole / 3600, whole / 60 % 60);
}

std::string shown(std::string_view piece) {
  constexpr size_t kShown = 60;
  constexpr char kHex[] = "0123456789abcdef";
  std::string out = "`";
  for (const char c : piece.substr(0, kShown)) {
    const auto byte = static_cast<unsigned char>(c);
    if (c == '\t') {
      out += ' ';
    } else if (byte >= 0x20 && byte < 0x7F) {
      out += c;
    } else {
      out += {'\\', 'x', kHex[byte >> 4], kHex[byte & 15]};
    }
  }
  if (piece.size() > kShown) out += "...";
  return out + "`";
}

}  // namespace hemiola
