// The JSON form of one process's record. It is an element of `processes` in record.json
// (docs/reference/record.md), and also what the nodes send to each other.
//
// The intervals are stored as columns: one array of numbers for each quantity. Columns that have
// only zeros are left out, and numbers are rounded to a few digits, which keeps the file small.
#pragma once

#include <string>

#include "hemiola/record/record.h"

namespace hemiola::record {

// Leaves out the intervals whose number is below `from_interval`.
Json to_json(const ProcessRecord& process, uint32_t from_interval = 0, bool with_incidents = true);
// The shortest text of such a value.
inline std::string compact_text(const Json& json) { return to_text(json, 0, true); }
// Throws Error, which names `place`, if `json` is not such a record.
ProcessRecord process_from_json(const Json& json, const std::string& place);

}  // namespace hemiola::record
