#include "cli/flag_values.h"

#include <algorithm>
#include <charconv>
#include <span>
#include <string_view>

#include "hemiola/unstable/core/check.h"

namespace hemiola {
namespace {

// Longer durations are capped at this one, about 30 years, so that they fit into a Duration.
constexpr double kMaxSeconds = 1e9;

struct Unit {
  std::string_view name;
  double factor;
};

// Throws Error unless the text is a non-negative number followed by one of the units.
double parse_quantity(const std::string& text, const std::string& flag, std::span<const Unit> units,
                      const std::string& example) {
  double number = 0;
  const char* end = text.data() + text.size();
  const auto [at, error] = std::from_chars(text.data(), end, number);
  if (error == std::errc() && number >= 0 && number < 1e18) {
    const std::string_view rest(at, static_cast<size_t>(end - at));
    for (const Unit& unit : units) {
      if (rest == unit.name) return number * unit.factor;
    }
  }
  throw Error("`" + text + "` is not a valid value for " + flag + "; expected a value such as " +
              example);
}

}  // namespace

double parse_nanoseconds(const std::string& text, const std::string& flag) {
  static constexpr Unit kUnits[] = {{"ns", 1}, {"us", 1e3}, {"ms", 1e6}, {"s", 1e9}};
  return parse_quantity(text, flag, kUnits, "50us");
}

Duration parse_duration(const std::string& text, const std::string& flag) {
  const double ns = std::min(parse_nanoseconds(text, flag), 1e9 * kMaxSeconds);
  return nanoseconds(static_cast<int64_t>(ns));
}

double parse_bandwidth(const std::string& text, const std::string& flag) {
  static constexpr Unit kUnits[] = {{"Gbit", 1e9 / 8}, {"Mbit", 1e6 / 8}, {"kbit", 1e3 / 8},
                                    {"GB", 1e9},       {"MB", 1e6},       {"kB", 1e3}};
  const double bytes_per_second = parse_quantity(text, flag, kUnits, "10Gbit");
  if (bytes_per_second == 0) throw Error(flag + " must be greater than 0");
  return bytes_per_second;
}

std::pair<uint32_t, uint64_t> parse_throw(const std::string& text, const std::string& flag) {
  const auto read = [](const char*& at, const char* end, auto& number) {
    const auto [after, error] = std::from_chars(at, end, number);
    at = after;
    return error == std::errc();
  };
  const char* at = text.data();
  const char* const end = at + text.size();
  std::pair<uint32_t, uint64_t> where{};
  const bool valid = read(at, end, where.first) && at != end && *at++ == ':' &&
                     read(at, end, where.second) && at == end && where.second > 0;
  if (!valid)
    throw Error("`" + text + "` is not a valid value for " + flag +
                "; expected a value such as 2:100");
  return where;
}

std::pair<uint32_t, Duration> parse_node_time(const std::string& text, const std::string& flag) {
  uint32_t node = 0;
  const auto [at, error] = std::from_chars(text.data(), text.data() + text.size(), node);
  if (error != std::errc() || *at != ':') {
    throw Error("`" + text + "` is not a valid value for " + flag +
                "; expected a value such as 3:2s");
  }
  return {node, parse_duration(at + 1, flag)};
}

std::pair<uint32_t, double> parse_slow_node(const std::string& text, const std::string& flag) {
  const size_t colon = text.find(':');
  uint32_t node = 0;
  const auto [at, error] = std::from_chars(text.data(), text.data() + text.size(), node);
  if (colon == std::string::npos || error != std::errc() || at != text.data() + colon) {
    throw Error("`" + text + "` is not a valid value for " + flag +
                "; expected a value such as 3:6x");
  }
  static constexpr Unit kUnits[] = {{"x", 1}, {"", 1}};
  const double slowdown = parse_quantity(text.substr(colon + 1), flag, kUnits, "3:6x");
  if (slowdown <= 0) throw Error("the factor of " + flag + " must be greater than 0");
  if (slowdown > 1e6) throw Error("the factor of " + flag + " must be at most 1000000");
  return {node, slowdown};
}

}  // namespace hemiola
