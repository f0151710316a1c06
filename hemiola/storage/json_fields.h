// Converts structs to JSON objects, and reads them back from untrusted text. A struct lists its
// fields once, for both directions:
//
//   template <class F>
//   void fields(F& f, Shape& s) { f("rows", s.rows), f("columns", s.columns); }
//
// F is JsonWriter or JsonReader, and F::kReads is true for the reader. Fields may be strings,
// numbers, bools, structs, and vectors and maps of these.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <type_traits>
#include <vector>

#include "hemiola/unstable/core/text/json.h"

namespace hemiola {

class JsonWriter {
 public:
  static constexpr bool kReads = false;

  template <class T>
  static Json json_of(const T& value) {
    if constexpr (std::is_constructible_v<Json, const T&>) {
      return Json(value);
    } else {
      JsonWriter f;
      fields(f, const_cast<T&>(value));  // a JsonWriter does not change the value
      return std::move(f.object_);
    }
  }
  template <class T>
  static Json json_of(const std::vector<T>& values) {
    Json::Array array;
    for (const T& value : values) array.push_back(json_of(value));
    return array;
  }
  template <class T>
  static Json json_of(const std::map<std::string, T>& values) {
    Json::Object object;
    for (const auto& [key, value] : values) object.emplace_back(key, json_of(value));
    return object;
  }

  template <class T>
  void operator()(const char* key, const T& value) {
    object_.emplace_back(key, json_of(value));
  }
  template <class T>
  void maybe(const char* key, const T& value, bool is_present) {
    if (is_present) (*this)(key, value);
  }

 private:
  Json::Object object_;
};

// Reads one object. Throws Error, naming the field, if a field is missing or has the wrong type.
class JsonReader {
 public:
  static constexpr bool kReads = true;

  // `error_prefix` names the file, as in "DIR/manifest.json is not a valid manifest".
  JsonReader(std::string error_prefix, const Json& json)
      : error_prefix_(std::move(error_prefix)), json_(json) {}

  [[noreturn]] void fail(const std::string& what) const;

  template <class T>
  void operator()(const char* key, T& value) const {
    const Json* found = json_.find(key);
    if (!found) fail("`" + std::string(key) + "` is missing");
    read_value(*found, key, value);
  }
  // Changes nothing if the field is missing or null.
  template <class T>
  void maybe(const char* key, T& value, bool) const {
    const Json* found = json_.find(key);
    if (found && !found->is_null()) read_value(*found, key, value);
  }

 private:
  // `name` is for error messages.
  void read_value(const Json& json, const std::string& name, std::string& value) const;
  void read_value(const Json& json, const std::string& name, bool& value) const;
  void read_value(const Json& json, const std::string& name, uint64_t& value) const;
  void read_value(const Json& json, const std::string& name, uint32_t& value) const;
  // Reads null as NaN, because non-finite numbers are written as null.
  void read_value(const Json& json, const std::string& name, double& value) const;
  template <class T>
  void read_value(const Json& json, const std::string& name, std::vector<T>& values) const {
    if (!json.array()) fail("`" + name + "` is not a list");
    for (const Json& entry : *json.array()) read_value(entry, name, values.emplace_back());
  }
  template <class T>
  void read_value(const Json& json, const std::string& name,
                  std::map<std::string, T>& values) const {
    if (!json.object()) fail("`" + name + "` is not an object");
    for (const auto& [key, entry] : *json.object())
      read_value(entry, name + "." + key, values[key]);
  }
  template <class T>
  void read_value(const Json& json, const std::string& name, T& value) const {
    if (!json.object()) fail("`" + name + "` is not an object");
    const JsonReader f(error_prefix_, json);
    fields(f, value);
  }

  const std::string error_prefix_;
  const Json& json_;
};

}  // namespace hemiola
