// The JSON form of a ProcessRecord, in record.json (docs/reference/record.md) and in messages. Each
// quantity is a column with a rounded number for each interval. Columns of zeros are left out.
#pragma once

#include <string>

#include "hemiola/unstable/record/record.h"

namespace hemiola::record {

Json to_json(const ProcessRecord& process, uint32_t from_interval = 0, bool with_incidents = true);
inline std::string compact_text(const Json& json) { return to_text(json, 0, true); }
// Throws Error, which names `place` as the source, if `json` is not a valid record.
ProcessRecord process_from_json(const Json& json, const std::string& place);

}  // namespace hemiola::record
