// The options of one distributed table: its shape, how stale a read may be (staleness.h), where its
// rows live (placement.h), and how they are compressed. All nodes must use the same options.
//
// Under rotation the engine moves whole partitions of a table instead of single rows. It does so by
// storing each partition as one long row of a physical table, and TableOptions::rotated describes
// how such a row maps to the rows of the model.
#pragma once

#include <optional>
#include <span>
#include <vector>

#include "hemiola/codec/row_coding.h"
#include "hemiola/core/place.h"
#include "hemiola/core/table_spec.h"
#include "hemiola/table/rows/placement.h"
#include "hemiola/table/rows/staleness.h"

namespace hemiola {

// Deliberate defects: a test of the protocol must fail when it runs with one of them.
enum class Sabotage : uint8_t {
  none,
  refresh_overwrites,  // a refresh overwrites unsent updates
  bound_off_by_one,    // a read accepts a copy that is one clock too old
  applied_twice,       // some batches are added twice
  acked_but_lost,      // some batches are acknowledged but not added
  rest_forgotten,      // the part of an update that a lossy coding drops is never sent
  // Rows that move:
  moved_without_own_updates,  // the new owner does not add its own updates in flight
  moved_and_added_twice,      // the old owner adds updates that the new one has added already
  lost_when_moved,            // an update that arrives after the row has left is dropped
  two_owners,                 // the old owner still owns the row
  never_released,             // copies that nobody wants are never dropped
  // Recovery after a failure:
  backup_skipped,   // changed rows are not sent to their backup, but reported safe
  units_forgotten,  // rows do not record which updates they contain
  stale_copy_wins,  // of two offers of a row the older value wins
  due_rows_used,    // an owner adds updates to rows that are still due
  freed_too_soon,   // a node frees a slice before the others have done it
};

struct TableOptions {
  TableSpec spec;
  StalenessRule staleness;
  Placement placement;

  // true: a thread latches a row to change it, so no change is lost. false: no latches; when two
  // threads change the same float at once, one change may be lost (Hogwild).
  bool exact = true;

  // How updates and fetched rows are packed. Strict staleness allows floats only.
  RowCoding coding;

  // For placements intent and nups: after two other nodes wanted a row at once, its owner refuses
  // to give it away this many times (0 to 3). Unless 0, each row starts with one refusal; otherwise
  // the node whose workers begin first would get all hot rows and send their changes to everybody.
  uint8_t migration_hysteresis = 0;

  // Least time between rounds of changed rows from an owner to a node (0 with a staleness bound or
  // under static) or to its backup, so that changes by several nodes travel together. Keep it
  // short: nodes that change a hot row without seeing each other's changes overshoot.
  Duration pace = milliseconds(10);

  // When a node fails or leaves, workers do not wait for the rows of a table larger than this to
  // move. The rows then move in slices of a sixteenth of this size per node. Rows of at least a
  // thousandth of this size count as long.
  size_t large_bytes = size_t{16} << 20;

  Sabotage sabotage = Sabotage::none;

  // Set if this table is rotated. Each of its rows then holds one whole partition of a table of the
  // model, that is, many of the model's rows one after the other. A partition is therefore owned,
  // moved and backed up by the same code as any other row. See in_partitions().
  struct Rotated {
    TableSpec of;
    RowPartitions partitions;
  };
  std::optional<Rotated> rotated = {};

  // The table of the model whose rows this table holds.
  const TableSpec& model() const { return rotated ? rotated->of : spec; }
  // How many rows of the model are in row `key` of this table.
  uint32_t rows_in(Key key) const { return rotated ? rotated->partitions.rows_in(key.value) : 1; }

  // Calls f(key in the model, span) for each row of the model that is in row `key` of this table.
  template <class Float, class F>
  void each_in(Key key, Float* row, F&& f) const {
    if (!rotated) return f(key, std::span(row, spec.row_length));
    const uint32_t length = rotated->of.row_length;
    for (uint32_t k = key.value; k < rotated->partitions.rows;
         k += rotated->partitions.count, row += length) {
      f(Key{rotated->partitions.first + k}, std::span(row, length));
    }
  }
  void initialise(Key key, float* row) const {
    each_in(key, row, [&](Key k, std::span<float> one) { initialise_row(model(), k, one); });
  }
};

// Returns the rotated tables that hold the model's table `whole`, one for each element of `ranges`.
// Row r of a range is in row r % count of its table, at offset (r / count) * row_length.
// Throws Error unless the ranges cover each row of `whole` once.
std::vector<TableOptions> in_partitions(const TableOptions& whole,
                                        const std::vector<RowPartitions>& ranges);

}  // namespace hemiola
