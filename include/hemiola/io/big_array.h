// An array that grows, for data that may be larger than the memory. It lies in memory, or in a file
// that is mapped: then the system keeps only pages in memory that are in use.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <cstring>
#include <initializer_list>
#include <memory>
#include <span>
#include <string>
#include <type_traits>
#include <utility>
#include <vector>

#include "hemiola/io/file_store.h"
#include "hemiola/io/page_sums.h"

namespace hemiola {

// The bytes of an array. Functions throw DiskError.
class BigBytes {
 public:
  BigBytes() = default;
  ~BigBytes();
  BigBytes(BigBytes&& o) noexcept { swap(o); }
  BigBytes& operator=(BigBytes&& o) noexcept { return swap(o), *this; }
  // The copy lies in memory.
  BigBytes(const BigBytes& o) { append(o.data_, o.size_); }
  BigBytes& operator=(const BigBytes& o) { return *this = BigBytes(o); }

  // Moves the bytes into a new file; from here on the array lives there.
  void keep_in(const std::string& path);
  // The file of an array, which must not change while it is mapped. The bytes can only be read,
  // until the array grows: then they are copied into memory.
  static BigBytes mapped(const std::string& path, uint64_t size);
  bool is_mapped() const { return mapped_ && file_ < 0; }
  // Of a mapped file: what fits() and check() compare its pages with.
  void expect(std::vector<uint32_t> sums);

  std::byte* data() const { return data_; }
  size_t size() const { return size_; }
  void append(const void* bytes, size_t size);
  // The place of new bytes, which are not set. REQUIRES: they were reserved.
  std::byte* add(size_t size) { return data_ + std::exchange(size_, size_ + size); }
  void resize(size_t size);  // new bytes are zero
  void reserve(size_t size) {
    if (size > room_) grow(size);
  }
  // Puts the bytes on the disk, in this file, and maps it.
  void save(const std::string& path);
  // Gives the memory of a mapped file back until the bytes are read again. Others may read
  // meanwhile.
  void rest() const;
  // The system reads what lies around a byte that is used, often megabytes. Call this before bytes
  // here and there are read, and fetch() for each piece.
  void only_fetched() const;
  // Has these bytes read from the disk, and does not wait for them.
  void fetch(size_t begin, size_t end) const;
  // False: the disk has damaged some of these bytes.
  bool fits(size_t begin, size_t end) const {
    return !sums_ || begin == end || sums_->fit({data_, size_}, begin, end);
  }
  // Call this before these bytes are read, where nobody has called fits(). Removes a damaged file,
  // so that it is made anew, and throws DiskError.
  void check(size_t begin, size_t end) const;
  std::string damaged_text() const { return path_ + " is damaged: its checksum is wrong"; }

 private:
  void swap(BigBytes& o) noexcept;
  void grow(size_t wanted);
  void grow_file(size_t room);
  [[noreturn]] void fail(const char* what, int error) const;

  std::byte* data_ = nullptr;
  size_t size_ = 0, room_ = 0;
  bool mapped_ = false;
  int file_ = -1;     // of an array that is being written
  std::string path_;  // for errors
  std::shared_ptr<PageSums> sums_;
};

// Like a std::vector<T>, as far as readers of data need one.
template <class T>
class BigArray {
  static_assert(std::is_trivially_copyable_v<T>);

 public:
  using value_type = T;

  BigArray() = default;
  BigArray(std::initializer_list<T> values) { append(std::span(values.begin(), values.size())); }
  BigArray(const std::vector<T>& values) { append(values); }

  T* data() const { return reinterpret_cast<T*>(bytes_.data()); }
  size_t size() const { return bytes_.size() / sizeof(T); }
  bool empty() const { return bytes_.size() == 0; }
  T& operator[](size_t i) const { return data()[i]; }
  T& back() const { return data()[size() - 1]; }
  T* begin() const { return data(); }
  T* end() const { return data() + size(); }

  void push_back(T value) {
    bytes_.reserve(bytes_.size() + sizeof(T));
    std::memcpy(bytes_.add(sizeof(T)), &value, sizeof(T));
  }
  void append(std::span<const T> values) { bytes_.append(values.data(), values.size_bytes()); }
  void resize(size_t size) { bytes_.resize(size * sizeof(T)); }
  void reserve(size_t size) { bytes_.reserve(size * sizeof(T)); }
  void clear() { bytes_.resize(0); }

  bool operator==(const BigArray& o) const {
    return std::equal(begin(), end(), o.begin(), o.end());
  }

  // As for BigBytes, of elements.
  void fetch(size_t begin, size_t end) const { bytes_.fetch(begin * sizeof(T), end * sizeof(T)); }
  void check(size_t begin, size_t end) const { bytes_.check(begin * sizeof(T), end * sizeof(T)); }

  BigBytes& bytes() { return bytes_; }
  const BigBytes& bytes() const { return bytes_; }

 private:
  BigBytes bytes_;
};

}  // namespace hemiola
