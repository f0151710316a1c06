// A snapshot brings another node's copy of a partition (a group of a parameter table's rows) up to
// date. It is a message that has either all rows, or those that have changed or were created since
// that copy was last brought up to date. A snapshot is applied as a whole, so a copy always
// contains either all or nothing of a push (one message of updates that a node has sent to the
// rows' owner).
#pragma once

#include <memory>
#include <optional>
#include <span>

#include "hemiola/core/wire.h"
#include "hemiola/table/node_table.h"

namespace hemiola::table {

// Writes a snapshot of partition `number`. It has the rows in the slots (positions in the
// partition) from `first_new` on, and the earlier slots that are listed in `changed`. With
// first_new = nullopt it writes all rows, which is needed when the sender does not know what the
// receiver's copy contains. Returns the number of rows that the partition has. Throws
// NonFiniteValue for a NaN or an infinity.
uint32_t write_snapshot(const NodeTable& table, uint32_t number, std::optional<uint32_t> first_new,
                        std::span<const uint32_t> changed, Writer& writer);

// Applies the next snapshot of `reader` to this node's copy, and returns the partition's number.
// Returns nullopt if the snapshot is malformed. `watermarks` say which pushes the snapshot
// contains.
std::optional<uint32_t> apply_snapshot(NodeTable& table, Reader& reader,
                                       std::shared_ptr<const Watermarks> watermarks);

// Serialise and deserialise watermarks, which say for each node which of its pushes a copy contains
// (store/partition.h).
void write_watermarks(const Watermarks& watermarks, Writer& writer);
std::shared_ptr<const Watermarks> read_watermarks(Reader& reader);

}  // namespace hemiola::table
