// The shape of one table's rows and updates, in memory and in messages, and what an update does to
// a row. A table is a matrix of parameters whose rows are addressed by keys. Each row is stored by
// one node, its *owner*, and other nodes may cache copies of it. Workers change a row by sending
// (*pushing*) updates to its owner.
//
// A table with GrowthLimits (options that limit its number of rows) may *admit* (create) a row only
// after a number of pushes to its key, dropping the earlier ones, and may remove rows that have not
// been updated for a configured number of training steps. The last float of each row, its *growth
// column*, serves both purposes:
//
// - It is negative in a cached copy of a row that is not admitted yet, where it is minus the number
//   of pushes that the row still needs. The copy thus drops the same updates as the owner, and a
//   worker sees its own pushes in the copy, beginning with the push that admits the row.
// - Each update that is applied sets it to 0.
// - A positive value in the owner's row is the number of a training step. The row has had no update
//   since that step (owner/row_expiry.h).
#pragma once

#include <algorithm>
#include <cstring>

#include "hemiola/codec/row_coding.h"
#include "hemiola/kernels/optimizer.h"
#include "hemiola/kernels/vec.h"
#include "hemiola/table/options/options.h"

namespace hemiola::table {

enum class UpdateKind : uint32_t {
  delta,        // is added to the whole row
  coded_delta,  // the same, compressed lossily as TableOptions::coding specifies
  // A gradient of the row's parameters, which the table's optimizer applies. Under GrowthLimits a
  // table without an optimizer uses this kind too, and adds the update to the parameters.
  gradient,
  // From the holder of a lease (the right to update a row locally), which has run the optimizer
  // itself: a delta for the parameters, and the optimizer's new state, which replaces the old one.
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
  // The table has neither an optimizer nor GrowthLimits, so updates are simply added to rows.
  // Several updates may then be summed into one, and a worker may change a row, or its node's copy
  // of it, in place instead of pushing an update.
  bool adds() const { return adds_; }
  // A *sparse* table accepts any 64-bit key, and a *dense* one the keys 0 to rows - 1.
  bool is_valid(Key key) const { return spec_.sparse() || key.value < spec_.rows; }

  // The kind and the length of the updates that workers push.
  UpdateKind pushed_kind() const { return adds() ? UpdateKind::delta : UpdateKind::gradient; }
  uint32_t pushed_length() const { return adds() ? length() : values(); }
  bool accepts(UpdateKind kind) const {
    return adds() ? kind == UpdateKind::delta || kind == UpdateKind::coded_delta
                  : kind == UpdateKind::gradient || kind == UpdateKind::write_back;
  }

  // A RowForm is the encoding of a row in messages. This one is uncompressed.
  const RowForm& float_form() const { return floats_; }
  // The encoding of a row that is sent to another node's cache. If that node gets a lease
  // (`leased`), it will replace the optimizer's state, so it gets the row uncompressed.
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

  // Applies `update`, which is decoded already, to `row`. `step` holds the optimizer's learning
  // rate. The caller holds the row's lock.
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
  const VecKernels& kernels_ = vec();  // the vector operations that suit this processor
  // The encodings of uncompressed rows, gradients, compressed deltas, and rows sent to caches.
  RowForm floats_, gradient_, coded_, read_;
};

}  // namespace hemiola::table
