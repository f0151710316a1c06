// The JSON form of one process's *record*: its performance measurements during a training run, such
// as how its workers have spent their time. This form is an element of `processes` in the run's
// file record.json (docs/reference/record.md), and also how the nodes send records to each other.
//
// A record divides the run into numbered time *intervals* of equal length. The measurements are
// stored as columns: one array for each measured quantity, with a number for each interval. Columns
// that have only zeros are left out, and numbers are rounded to a few digits, which keeps the file
// small.
#pragma once

#include <string>

#include "hemiola/record/record.h"

namespace hemiola::record {

// Leaves out the intervals whose number is below `from_interval`. *Incidents* are the failures,
// departures and arrivals of nodes, and the checkpoints, that the record lists. Incidents are left
// out unless `with_incidents` is set.
Json to_json(const ProcessRecord& process, uint32_t from_interval = 0, bool with_incidents = true);
// Serialises a result of to_json() on one line without spaces.
inline std::string compact_text(const Json& json) { return to_text(json, 0, true); }
// The inverse of to_json(). Throws Error if `json` is not a valid record. The error's message
// includes `place`, which says where the JSON came from, such as the name of a file.
ProcessRecord process_from_json(const Json& json, const std::string& place);

}  // namespace hemiola::record
