// A snapshot brings another node's copy of a partition up to date. It has either all rows, or those
// that have changed or were created since an earlier version. A snapshot is applied as a whole, so
// a copy always contains either all or nothing of a push.
#pragma once

#include <memory>
#include <optional>
#include <span>

#include "hemiola/core/wire.h"
#include "hemiola/table/node_table.h"

namespace hemiola::table {

// Writes the rows in the slots from `first_new` on, and the earlier ones in `changed`. With
// first_new = nullopt it writes all rows, for a node whose copy is unknown. Returns the number of
// rows that the partition has. Throws NonFiniteValue.
uint32_t write_snapshot(const NodeTable& table, uint32_t number, std::optional<uint32_t> first_new,
                        std::span<const uint32_t> changed, Writer& writer);

// Applies the next snapshot of `reader` to this node's copy, and returns the partition's number.
// nullopt: it is unreadable.
std::optional<uint32_t> apply_snapshot(NodeTable& table, Reader& reader,
                                       std::shared_ptr<const Watermarks> watermarks);

void write_watermarks(const Watermarks& watermarks, Writer& writer);
std::shared_ptr<const Watermarks> read_watermarks(Reader& reader);

}  // namespace hemiola::table
