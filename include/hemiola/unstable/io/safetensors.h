// A streaming writer and a validating reader for safetensors (github.com/huggingface/safetensors):
//
//   8 bytes   length of the header, little-endian
//   header    JSON: {"name": {"dtype": "F32", "shape": [2, 3], "data_offsets": [0, 24]}, ...,
//             "__metadata__": {"key": "text"}}, padded with spaces
//   data      the tensors, row by row, little-endian; offsets count from here, without gaps
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "hemiola/unstable/io/publish.h"

namespace hemiola {

enum class DType : uint8_t { f32, u32, u64, i64 };

struct TensorInfo {
  std::string name;
  DType dtype = DType::f32;
  std::vector<uint64_t> shape;

  uint64_t bytes() const;  // REQUIRES: the size fits in 64 bits, as SafetensorsFile checks
};

using TextPairs = std::map<std::string, std::string>;

// All of a file that precedes the tensors' data.
std::string safetensors_header(const std::vector<TensorInfo>& tensors, const TextPairs& metadata);

// Writes tensors incrementally, so that they need not be in memory at once. The file appears
// atomically on commit(), and not at all without it. All methods throw Error if the disk fails.
class SafetensorsWriter {
 public:
  // REQUIRES: all names differ, and none is "__metadata__".
  SafetensorsWriter(std::string path, const std::vector<TensorInfo>& tensors,
                    const TextPairs& metadata = {}, const FileStore& store = disk());

  // Appends data. The tensors follow each other in the order in which they were declared.
  void write(std::span<const float> values) { write(std::as_bytes(values)); }
  void write(std::span<const uint32_t> values) { write(std::as_bytes(values)); }
  void write(std::span<const std::byte> data);

  // Flushes the file to disk under its temporary name. REQUIRES: all data have been written.
  void finish();
  // Renames the file to its final path, after calling finish() if necessary.
  void commit();

  // The size and the checksum of the file. REQUIRES: finish() or commit() has been called.
  uint64_t bytes() const { return bytes_; }
  uint32_t crc32() const { return crc_; }

 private:
  void drain();  // writes the buffer to the file

  Publisher file_;
  std::vector<std::byte> buffer_;
  uint64_t expected_ = 0;  // size of the whole file
  uint64_t bytes_ = 0;     // written so far, including those in the buffer
  uint32_t crc_ = 0;       // of the bytes that have left the buffer
  bool finished_ = false;
};

// A memory-mapped file whose header has been validated against the file's size. Throws Error,
// naming the path, if the file is invalid. Tensors of the format's other common types, such as F16,
// are tolerated but cannot be read.
class SafetensorsFile {
 public:
  explicit SafetensorsFile(std::string path);
  ~SafetensorsFile();
  SafetensorsFile(const SafetensorsFile&) = delete;
  SafetensorsFile& operator=(const SafetensorsFile&) = delete;

  // The tensors of supported types, in the order of the header.
  const std::vector<TensorInfo>& tensors() const { return tensors_; }
  const TextPairs& metadata() const { return metadata_; }
  uint64_t bytes() const { return size_; }
  uint32_t crc32() const;  // of the whole file, as in zlib, gzip and zip

  // Returns nullptr if no tensor has this name.
  const TensorInfo* find(std::string_view name) const;
  // Throws Error if the tensor is missing, or has a different type or number of dimensions.
  const TensorInfo& tensor(std::string_view name, DType dtype, size_t dimensions) const;
  // Returns the tensor's bytes, which may be unaligned. REQUIRES: `tensor` is from this file.
  std::span<const std::byte> data(const TensorInfo& tensor) const;
  // Gives back the memory of the pages that were read so far, so that a file of any size can be
  // read in bounded memory. All data stay valid, and are read again when they are used.
  void release_pages() const;

 private:
  [[noreturn]] void fail(const std::string& what) const;
  void map();
  void read_header();

  std::string path_;
  const std::byte* map_ = nullptr;
  uint64_t size_ = 0;
  uint64_t data_begin_ = 0;
  std::vector<TensorInfo> tensors_;
  std::vector<uint64_t> begin_;  // each tensor's offset from data_begin_
  TextPairs metadata_;
};

// The CRC-32 of zlib, gzip and zip. To continue a checksum, pass its value so far as `before`.
uint32_t crc32(std::span<const std::byte> bytes, uint32_t before = 0);

}  // namespace hemiola
