#include "hemiola/storage/json_fields.h"

#include <limits>

#include "hemiola/unstable/core/check.h"

namespace hemiola {

void JsonReader::fail(const std::string& what) const { throw Error(error_prefix_ + ": " + what); }

void JsonReader::read_value(const Json& json, const std::string& name, std::string& value) const {
  if (!json.text()) fail("`" + name + "` is not a string");
  value = *json.text();
}

void JsonReader::read_value(const Json& json, const std::string& name, bool& value) const {
  if (!json.boolean()) fail("`" + name + "` is neither true nor false");
  value = *json.boolean();
}

void JsonReader::read_value(const Json& json, const std::string& name, uint64_t& value) const {
  if (!json.whole(value)) fail("`" + name + "` is not a non-negative integer");
}

void JsonReader::read_value(const Json& json, const std::string& name, uint32_t& value) const {
  uint64_t whole = 0;
  read_value(json, name, whole);
  if (whole > UINT32_MAX) fail("`" + name + "` is too large");
  value = static_cast<uint32_t>(whole);
}

void JsonReader::read_value(const Json& json, const std::string& name, double& value) const {
  if (!json.is_null() && !json.number()) fail("`" + name + "` is not a number");
  value = json.number().value_or(std::numeric_limits<double>::quiet_NaN());
}

}  // namespace hemiola
