// A snapshot brings another node's copy of a partition up to date, with all rows or with the
// changed and new ones. It is applied as a whole, so a copy contains either all or nothing of a
// push.
#pragma once

#include <memory>
#include <optional>
#include <span>

#include "hemiola/core/wire.h"
#include "hemiola/table/node_table.h"

namespace hemiola::table {

// Writes the slots from `first_new` on and the earlier ones in `changed`, or all rows if
// `first_new` is nullopt. Returns the partition's number of rows. Throws NonFiniteValue for a NaN
// or an infinity.
uint32_t write_snapshot(NodeTable& table, uint32_t number, std::optional<uint32_t> first_new,
                        std::span<const uint32_t> changed, Writer& writer);

// Returns the partition's number, or nullopt if the snapshot is malformed.
std::optional<uint32_t> apply_snapshot(NodeTable& table, Reader& reader,
                                       std::shared_ptr<const Watermarks> watermarks);

void write_watermarks(const Watermarks& watermarks, Writer& writer);
std::shared_ptr<const Watermarks> read_watermarks(Reader& reader);

}  // namespace hemiola::table
