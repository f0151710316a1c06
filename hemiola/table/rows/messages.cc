#include "hemiola/table/rows/messages.h"

namespace hemiola {

std::optional<RowRecords> RowRecords::read(Reader& reader, const RowForm& form) {
  if (!reader.ok()) return std::nullopt;
  RowRecords records(form);
  records.count_ = reader.left() / records.record_;
  records.records_ = reader.skip(records.count_ * records.record_);
  if (!reader.finished()) return std::nullopt;
  return records;
}

Key RowRecords::key(size_t i) const {
  Key key;
  std::memcpy(&key, records_ + i * record_, sizeof(Key));
  return key;
}

std::vector<Key> RowRecords::keys() const {
  std::vector<Key> all(count_);
  for (size_t i = 0; i < count_; ++i) all[i] = key(i);
  return all;
}

const float* RowRecords::row(size_t i) {
  if (!form_.lossy()) return reinterpret_cast<const float*>(encoded(i));
  decoded_.resize(form_.row_length());
  form_.decode(encoded(i), decoded_.data());
  return decoded_.data();
}

}  // namespace hemiola
