// A growable array on the heap or in a memory-mapped file, for data that may exceed the memory.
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

#include "hemiola/unstable/io/file_store.h"
#include "hemiola/unstable/io/page_sums.h"

namespace hemiola {

// The untyped storage of a BigArray. Methods throw DiskError if the file cannot be accessed.
class BigBytes {
 public:
  BigBytes() = default;
  ~BigBytes();
  BigBytes(BigBytes&& o) noexcept { swap(o); }
  BigBytes& operator=(BigBytes&& o) noexcept { return swap(o), *this; }
  // A copy is always stored in memory.
  BigBytes(const BigBytes& o) { append(o.data_, o.size_); }
  BigBytes& operator=(const BigBytes& o) { return *this = BigBytes(o); }

  // Moves the bytes into a new file, in which the array continues to grow.
  void keep_in(const std::string& path);
  // Maps a saved array read-only. The file must not change while it is mapped. An array that grows
  // beyond `size` is first copied into memory; until then, writing to it crashes the process.
  static BigBytes mapped(const std::string& path, uint64_t size);
  // True after mapped() or save(), but not while the array is still being written to its file.
  bool is_mapped() const { return mapped_ && file_ < 0; }
  // Sets the checksums, one for each page of the file (page_sums.h), with which verify() and
  // check() compare a mapped file. Without checksums, they accept every range.
  void expect(std::vector<uint32_t> sums);

  std::byte* data() const { return data_; }
  size_t size() const { return size_; }
  void append(const void* bytes, size_t size);
  // Appends uninitialised bytes and returns their address. REQUIRES: they were reserved.
  std::byte* add(size_t size) { return data_ + std::exchange(size_, size_ + size); }
  void resize(size_t size);  // new bytes are zero
  void reserve(size_t size) {
    if (size > capacity_) grow(size);
  }
  // Writes the bytes to the file `path`, syncs it and maps it read-only.
  void save(const std::string& path);
  // Releases the resident pages of a mapped file. Other threads may keep reading, which loads the
  // pages again.
  void release_pages() const;
  // Turns off the operating system's read-ahead, which often loads megabytes around an accessed
  // byte. Call this before random access, and then call fetch() for each range.
  void disable_read_ahead() const;
  // Starts loading these bytes from disk without waiting for them.
  void fetch(size_t begin, size_t end) const;
  // Returns false if a page in this range does not match its checksum.
  bool verify(size_t begin, size_t end) const {
    return !sums_ || begin == end || sums_->verify({data_, size_}, begin, end);
  }
  // Like verify(), but if the range is damaged it throws DiskError and deletes the file, so that
  // the next start rebuilds it.
  void check(size_t begin, size_t end) const;
  std::string damaged_text() const { return path_ + " is damaged: its checksum is wrong"; }

 private:
  void swap(BigBytes& o) noexcept;
  void grow(size_t wanted);
  void grow_file(size_t capacity);
  [[noreturn]] void fail(const char* what, int error) const;

  std::byte* data_ = nullptr;
  size_t size_ = 0, capacity_ = 0;
  bool mapped_ = false;
  int file_ = -1;     // open only while the array is being written
  std::string path_;  // for errors
  std::shared_ptr<PageSums> sums_;
};

// The subset of std::vector<T> that the parsers of training data need.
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

  // Like the methods of BigBytes, but with element indices.
  void fetch(size_t begin, size_t end) const { bytes_.fetch(begin * sizeof(T), end * sizeof(T)); }
  void check(size_t begin, size_t end) const { bytes_.check(begin * sizeof(T), end * sizeof(T)); }

  BigBytes& bytes() { return bytes_; }
  const BigBytes& bytes() const { return bytes_; }

 private:
  BigBytes bytes_;
};

}  // namespace hemiola
