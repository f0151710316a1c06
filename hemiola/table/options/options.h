// The options of one table. They must be equal on all nodes.
#pragma once

#include <optional>
#include <span>
#include <vector>

#include "hemiola/codec/row_coding.h"
#include "hemiola/core/place.h"
#include "hemiola/core/table_spec.h"
#include "hemiola/table/options/placement.h"
#include "hemiola/table/options/staleness.h"

namespace hemiola {

// Deliberate defects for negative controls.
enum class Sabotage : uint8_t {
  none,
  // Copies and updates:
  refresh_overwrites,  // a row from its owner overwrites the unsent changes of its copy
  replay_skipped,      // on receiving a row, a node does not reapply its pushes in flight
  renewal_skipped,     // a later step keeps its row, although an earlier step gets a newer value
  bound_off_by_one,    // a read accepts a copy that is one step too old
  unsubscribed_late,   // a copy whose subscription has ended counts as refreshed once more
  applied_twice,       // some pushes are applied twice
  acked_but_lost,      // some pushes are acknowledged but not applied
  residual_forgotten,  // the part of an update that lossy compression drops is never sent
  // Leases and rotation:
  recall_skipped,    // the owner sends out a leased row, or leases it again, without recalling it
  write_back_lost,   // a holder gives up a row without sending its changes
  write_back_twice,  // a holder sends the changes of a recalled row twice
  never_released,    // a node keeps unneeded copies for which the owner keeps sending new values
  // Recovery:
  backup_skipped,        // pushes are reported safe without being sent to the backup
  resent_push_repeated,  // an owner applies resent pushes that it already has
  resend_skipped,        // pushes that were not safe are not sent again
  stale_copy_wins,       // after a failure, the least recent version of a partition is restored
  handover_incomplete,   // a partition changes its owner without its last changes
  dropped_too_soon,      // an old backup is dropped before the new one is complete
};

// Keeps a sparse table from storing a row for every key that it has ever seen.
struct GrowthLimits {
  // The largest admit_after. Push counts up to it stay exact when rows are compressed to bf16.
  static constexpr uint32_t kMaxAdmitAfter = 255;

  uint32_t admit_after = 1;  // a row is created (*admitted*) by this many pushes to its key
  // A row may be removed after this many steps without an update; 0: never.
  uint64_t expire_after = 0;

  bool any() const { return admit_after > 1 || expire_after > 0; }
  // The floats that the limits add to the end of each row (store/row_format.h).
  uint32_t columns() const { return any() ? 1 : 0; }
};

struct TableOptions {
  TableSpec spec;
  StalenessRule staleness;
  Placement placement;
  GrowthLimits growth;

  // Without locks, concurrent changes of the same float may be lost (Hogwild).
  bool locks_rows = true;

  // A strict table allows only uncompressed floats.
  RowCoding coding;

  // The least time between two backups of changed rows, unless a worker waits for one.
  Duration sync_interval = milliseconds(10);
  // After a membership change, workers wait until a table of up to this size is balanced and backed
  // up. A larger table is copied while they train.
  size_t large_bytes = size_t{16} << 20;
  Sabotage sabotage = Sabotage::none;

  // Each row of a rotated table holds one whole partition of a table of the model. See
  // in_partitions().
  struct Rotated {
    TableSpec of;              // the table of the model
    RowPartitions partitions;  // the range of its rows that this table holds, and how it is divided
  };
  std::optional<Rotated> rotated = {};

  // The table of the model whose rows this table holds.
  const TableSpec& model() const { return rotated ? rotated->of : spec; }
  // How many rows of the model are in row `key` of this table.
  uint32_t rows_in(Key key) const {
    return rotated ? rotated->partitions.rows_in(static_cast<uint32_t>(key.value)) : 1;
  }

  // Calls f(key in the model's table, floats) for each row of the model that is in row `key`.
  template <class Float, class F>
  void each_in(Key key, Float* row, F&& f) const {
    if (!rotated) return f(key, std::span(row, spec.row_length));
    const uint32_t length = rotated->of.row_length;
    for (uint64_t k = key.value; k < rotated->partitions.rows;
         k += rotated->partitions.count, row += length) {
      f(Key{rotated->partitions.first + k}, std::span(row, length));
    }
  }
  void initialise(Key key, float* row) const {
    each_in(key, row, [&](Key k, std::span<float> one) { initialise_row(model(), k, one); });
  }
};

// Returns the rotated tables that hold the model's table `whole`, one for each element of `ranges`.
// If a range is divided into `count` partitions, its row r (counted from the start of the range) is
// in row r % count of its table, at offset (r / count) * row_length. Throws Error if the ranges do
// not cover each row of `whole` once, or if a partition exceeds 8 GB.
std::vector<TableOptions> in_partitions(const TableOptions& whole,
                                        const std::vector<RowPartitions>& ranges);

}  // namespace hemiola
