// The shape of one table's rows and updates, in memory and in messages, and what an update does to
// a row.
#pragma once

#include <cstring>

#include "hemiola/codec/row_coding.h"
#include "hemiola/kernels/optimizer.h"
#include "hemiola/kernels/vec.h"
#include "hemiola/table/options/options.h"

namespace hemiola::table {

enum class UpdateKind : uint32_t {
  delta,        // is added to the whole row
  coded_delta,  // the same with the table's lossy compression
  gradient,     // of the row's values, for the table's optimizer
  // From the holder of a lease (the right to update a row locally), which has run the optimizer
  // itself: a delta for the values, and the optimizer's new state, which replaces the old one.
  write_back,
};

class RowFormat {
 public:
  explicit RowFormat(const TableOptions& options)
      : spec_(options.spec),
        floats_(spec_.row_length),
        gradient_(spec_.values()),
        coded_(spec_.row_length, spec_.values(), options.coding),
        read_(spec_.row_length, spec_.values(), options.coding.of_reads()) {}

  // A row has length() floats: values() parameters, followed by the optimizer's state.
  uint32_t length() const { return spec_.row_length; }
  uint32_t values() const { return spec_.values(); }
  // The table has no optimizer, so updates are simply added to rows.
  bool adds() const { return spec_.optimizer.adds(); }
  bool is_valid(Key key) const { return spec_.sparse() || key.value < spec_.rows; }

  // What Client::push() takes.
  UpdateKind pushed_kind() const { return adds() ? UpdateKind::delta : UpdateKind::gradient; }
  uint32_t pushed_length() const { return adds() ? length() : values(); }
  bool accepts(UpdateKind kind) const {
    return adds() ? kind == UpdateKind::delta || kind == UpdateKind::coded_delta
                  : kind == UpdateKind::gradient || kind == UpdateKind::write_back;
  }

  // A RowForm is the encoding of a row in messages. This one is uncompressed.
  const RowForm& float_form() const { return floats_; }
  // The holder of a lease will replace the optimizer's state, so it gets that without rounding.
  const RowForm& form_of_copy(bool leased) const { return leased && !adds() ? floats_ : read_; }
  const RowForm& form_of(UpdateKind kind) const {
    if (kind == UpdateKind::gradient) return gradient_;
    return kind == UpdateKind::coded_delta ? coded_ : floats_;
  }

  // Keys of dense tables take 4 bytes in messages.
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

  // `update` is decoded already. The caller holds the row's latch (its lock).
  void apply(UpdateKind kind, OptimizerStep step, float* row, const float* update) const {
    if (kind == UpdateKind::gradient) {
      apply_gradient(spec_.optimizer, step, row, update, values());
    } else if (kind == UpdateKind::write_back) {
      kernels_.add(row, update, values());
      kernels_.copy(row + values(), update + values(), length() - values());
    } else {
      kernels_.add(row, update, length());
    }
  }

 private:
  const TableSpec& spec_;
  const VecKernels& kernels_ = vec();
  RowForm floats_, gradient_, coded_, read_;
};

}  // namespace hemiola::table
