// The shape of a table's rows and updates, in memory and in messages, and what an update does.
//
// Under GrowthLimits the last float of each row is its *growth column*:
//
// - In a copy of a row that is not admitted yet, it is minus the number of pushes that the row
//   still needs. The copy thus drops the same updates as the owner.
// - Each update that is applied sets it to 0.
// - A positive value in the owner's row is its date (owner/row_expiry.h).
#pragma once

#include <algorithm>
#include <cstring>

#include "hemiola/codec/row_coding.h"
#include "hemiola/kernels/optimizer.h"
#include "hemiola/table/options/options.h"
#include "hemiola/unstable/kernels/vec.h"

namespace hemiola::table {

enum class UpdateKind : uint32_t {
  delta,        // is added to the whole row
  coded_delta,  // the same, compressed lossily as TableOptions::coding specifies
  // A gradient of the row's parameters, which the table's optimizer applies. Under GrowthLimits a
  // table without an optimizer uses this kind too, and adds the update to the parameters.
  gradient,
  // From the holder of a lease, which has run the optimizer itself: a delta for the parameters, and
  // the optimizer's new state, which replaces the old one.
  write_back,
};

class RowFormat {
 public:
  explicit RowFormat(const TableOptions& options)
      : spec_(options.spec),
        has_growth_column_(options.growth.any()),
        adds_(spec_.optimizer.adds() && !has_growth_column_),
        floats_(spec_.row_length),
        gradient_(spec_.values()),
        coded_(spec_.row_length, spec_.values(), options.coding),
        read_(spec_.row_length, spec_.values(), options.coding.for_fetches()) {}

  // A row has length() floats: values() parameters, followed by the optimizer's state and the
  // growth column, if any.
  uint32_t length() const { return spec_.row_length; }
  uint32_t values() const { return spec_.values(); }
  // The table has neither an optimizer nor GrowthLimits, so updates may be summed or made in place.
  bool adds() const { return adds_; }
  bool is_valid(Key key) const { return spec_.sparse() || key.value < spec_.rows; }

  UpdateKind pushed_kind() const { return adds() ? UpdateKind::delta : UpdateKind::gradient; }
  uint32_t pushed_length() const { return adds() ? length() : values(); }
  bool accepts(UpdateKind kind) const {
    return adds() ? kind == UpdateKind::delta || kind == UpdateKind::coded_delta
                  : kind == UpdateKind::gradient || kind == UpdateKind::write_back;
  }

  const RowForm& float_form() const { return floats_; }
  // The holder of a lease will replace the optimizer's state, so it gets the row uncompressed.
  const RowForm& form_of_copy(bool leased) const { return leased && !adds() ? floats_ : read_; }
  const RowForm& form_of(UpdateKind kind) const {
    if (kind == UpdateKind::gradient) return gradient_;
    return kind == UpdateKind::coded_delta ? coded_ : floats_;
  }

  // The size of a key in messages.
  size_t key_bytes() const { return spec_.sparse() ? 8 : 4; }
  std::byte* put_key(Key key, std::byte* to) const {
    spec_.sparse() ? std::memcpy(to, &key.value, 8) : std::memcpy(to, &key.value, 4);
    return to + key_bytes();
  }
  Key get_key(const std::byte* from) const {
    uint64_t key = 0;
    spec_.sparse() ? std::memcpy(&key, from, 8) : std::memcpy(&key, from, 4);
    return Key{key};
  }

  // `update` is decoded already. The caller holds the row's latch.
  void apply(UpdateKind kind, OptimizerStep step, float* row, const float* update) const {
    if (kind == UpdateKind::gradient) {
      if (has_growth_column_) return apply_if_admitted(step, row, update);
      apply_gradient(spec_.optimizer, step, row, update, values());
    } else if (kind == UpdateKind::write_back) {
      kernels_.add(row, update, values());
      kernels_.copy(row + values(), update + values(), length() - values());
    } else {
      kernels_.add(row, update, length());
    }
  }

  // The same for many rows.
  void apply(UpdateKind kind, OptimizerStep step, std::span<const RowPair> rows) const {
    if (kind == UpdateKind::gradient && !has_growth_column_)
      return apply_gradients(spec_.optimizer, step, rows, values());
    for (const RowPair& row : rows) apply(kind, step, row.to, row.from);
  }

 private:
  void apply_if_admitted(OptimizerStep step, float* row, const float* update) const {
    float& growth = row[length() - 1];
    growth = std::min(growth + 1, 0.0F);
    if (growth < 0) return;
    if (spec_.optimizer.adds()) return kernels_.add(row, update, values());
    apply_gradient(spec_.optimizer, step, row, update, values());
  }

  const TableSpec& spec_;
  const bool has_growth_column_;
  const bool adds_;
  const VecKernels& kernels_ = vec();
  // The encodings of uncompressed rows, gradients, compressed deltas, and rows sent to caches.
  RowForm floats_, gradient_, coded_, read_;
};

}  // namespace hemiola::table
