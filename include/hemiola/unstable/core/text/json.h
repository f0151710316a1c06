// A JSON value with a strict parser, which is safe for untrusted input. Unsigned 64-bit integers,
// such as hashes and seeds, are kept exactly. The keys of an object keep their order, so the same
// value always gives the same text.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <variant>
#include <vector>

#include "hemiola/unstable/core/variant.h"

namespace hemiola {

class Json {
 public:
  using Array = std::vector<Json>;
  using Object = std::vector<std::pair<std::string, Json>>;

  Json() = default;  // null
  Json(bool v) : value_(v) {}
  Json(double v) : value_(v) {}
  Json(uint64_t v) : value_(v) {}
  Json(uint32_t v) : value_(uint64_t{v}) {}
  Json(std::string v) : value_(std::move(v)) {}
  Json(std::string_view v) : value_(std::string(v)) {}
  Json(const char* v) : value_(std::string(v)) {}
  Json(Array v) : value_(std::move(v)) {}
  Json(Object v) : value_(std::move(v)) {}

  bool is_null() const { return std::holds_alternative<std::monostate>(value_); }
  std::optional<double> number() const;
  // These return null if the value has another type.
  const bool* boolean() const { return std::get_if<bool>(&value_); }
  const std::string* text() const { return std::get_if<std::string>(&value_); }
  const Array* array() const { return std::get_if<Array>(&value_); }
  const Object* object() const { return std::get_if<Object>(&value_); }
  // Returns null if this is not an object or does not have the key.
  const Json* find(std::string_view key) const;
  // Stores the value in `out` and returns true if it is an unsigned integer that was written as
  // one, such as 3 but not 3.0.
  bool whole(uint64_t& out) const;

  // Numbers are compared by value, so 3 equals 3.0.
  bool operator==(const Json& other) const {
    return number() ? number() == other.number() : value_ == other.value_;
  }

 private:
  Variant<std::monostate, bool, double, uint64_t, std::string, Array, Object> value_;
};

// Throws an Error that begins with `place`, usually the file's name. Duplicate keys and nesting
// deeper than 64 levels are errors too.
Json parse_json(std::string_view text, const std::string& place);

// Writes the value on one line, except that each array element or object member in the outermost
// `indent` levels of nesting gets a line of its own. Invalid UTF-8 becomes U+FFFD, and numbers that
// are not finite become null. With `typed`, a double has a decimal point (3.0) or an exponent, and
// no space follows a comma, nor a colon if `indent` is 0.
std::string to_text(const Json& value, unsigned indent = 0, bool typed = false);

}  // namespace hemiola
