#include "hemiola/unstable/io/safetensors.h"

#include <fcntl.h>
#include <fmt/format.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <unistd.h>
#include <zlib.h>

#include <algorithm>
#include <bit>
#include <cerrno>
#include <cstring>
#include <utility>

#include "hemiola/unstable/core/check.h"
#include "hemiola/unstable/core/text/failure_text.h"
#include "hemiola/unstable/core/text/json.h"

namespace hemiola {
namespace {

static_assert(std::endian::native == std::endian::little,
              "tensors are written without byte swapping");

constexpr std::string_view kMetadata = "__metadata__";
constexpr uint64_t kMaxSafetensorsHeaderBytes = 100'000'000;  // as in the format's own reader
constexpr size_t kAlign = 64;                                 // of the data within the file
constexpr size_t kBufferBytes = 1 << 20;

struct NamedType {
  std::string_view name;
  uint64_t bytes;
};
// The format's types. Those of DType come first, in its order.
constexpr NamedType kTypes[] = {{"F32", 4},  {"U32", 4}, {"U64", 8},     {"I64", 8}, {"BOOL", 1},
                                {"U8", 1},   {"I8", 1},  {"F8_E5M2", 1}, {"F16", 2}, {"F8_E4M3", 1},
                                {"BF16", 2}, {"I16", 2}, {"U16", 2},     {"I32", 4}, {"F64", 8}};

std::string header_text(const std::vector<TensorInfo>& tensors, const TextPairs& metadata) {
  Json::Object header;
  if (!metadata.empty()) {
    Json::Object texts;
    for (const auto& [key, text] : metadata) texts.emplace_back(key, text);
    header.emplace_back(kMetadata, std::move(texts));
  }
  uint64_t at = 0;
  for (const TensorInfo& t : tensors) {
    Json::Array shape;
    for (const uint64_t n : t.shape) shape.emplace_back(n);
    Json::Object entry;
    entry.emplace_back("dtype", kTypes[static_cast<size_t>(t.dtype)].name);
    entry.emplace_back("shape", std::move(shape));
    entry.emplace_back("data_offsets", Json::Array{at, at + t.bytes()});
    header.emplace_back(t.name, std::move(entry));
    at += t.bytes();
  }
  std::string text = to_text(header);
  while ((text.size() + 8) % kAlign != 0) text += ' ';
  return text;
}

struct Entry {
  std::string name;
  NamedType type;
  std::vector<uint64_t> shape;
  uint64_t begin = 0, end = 0;
};

// Returns a description of what is wrong with the entry, or an empty string if it is valid.
std::string read_shape(const Json* json, const NamedType& type, Entry& entry) {
  const Json::Array* shape = json ? json->array() : nullptr;
  if (!shape) return "has no `shape`";
  uint64_t bytes = type.bytes;
  for (const Json& n : *shape) {
    uint64_t count = 0;
    if (!n.whole(count)) return "has a `shape` that is not made of whole numbers";
    if (__builtin_mul_overflow(bytes, count, &bytes)) return "has a `shape` that is too large";
    entry.shape.push_back(count);
  }
  if (bytes != entry.end - entry.begin) {
    return fmt::format("has {} bytes, but its shape requires {}", entry.end - entry.begin, bytes);
  }
  return {};
}

std::string read_entry(const Json& json, uint64_t data_bytes, Entry& entry) {
  const Json* dtype = json.find("dtype");
  if (!dtype || !dtype->text()) return "has no `dtype`";
  const auto* type = std::find_if(std::begin(kTypes), std::end(kTypes),
                                  [&](const NamedType& t) { return t.name == *dtype->text(); });
  if (type == std::end(kTypes)) return "has the unknown dtype `" + *dtype->text() + "`";
  entry.type = *type;
  const Json* offsets = json.find("data_offsets");
  const Json::Array* pair = offsets ? offsets->array() : nullptr;
  if (!pair || pair->size() != 2 || !(*pair)[0].whole(entry.begin) ||
      !(*pair)[1].whole(entry.end)) {
    return "has no `data_offsets` of two whole numbers";
  }
  if (entry.begin > entry.end || entry.end > data_bytes) {
    return fmt::format("has data from byte {} to {}, but the file has {} bytes of data",
                       entry.begin, entry.end, data_bytes);
  }
  return read_shape(json.find("shape"), *type, entry);
}

// The tensors must cover the data exactly. Returns a description of the first violation, if any.
std::string gap_or_overlap(const std::vector<Entry>& entries, uint64_t data_bytes) {
  std::vector<const Entry*> order;
  for (const Entry& e : entries) order.push_back(&e);
  std::sort(order.begin(), order.end(), [](const Entry* a, const Entry* b) {
    return std::pair(a->begin, a->end) < std::pair(b->begin, b->end);
  });
  uint64_t at = 0;
  for (const Entry* e : order) {
    if (e->begin < at) return "the data of tensor `" + e->name + "` overlap with another tensor's";
    if (e->begin > at) return "there is a gap before the data of tensor `" + e->name + "`";
    at = e->end;
  }
  if (at == data_bytes) return {};
  return fmt::format("it has {} bytes of data, but its tensors end at byte {}", data_bytes, at);
}

}  // namespace

uint32_t crc32(std::span<const std::byte> bytes, uint32_t before) {
  if (bytes.empty()) return before;  // zlib takes a null pointer as a request to start over
  return static_cast<uint32_t>(
      ::crc32_z(before, reinterpret_cast<const Bytef*>(bytes.data()), bytes.size()));
}

uint64_t TensorInfo::bytes() const {
  uint64_t bytes = kTypes[static_cast<size_t>(dtype)].bytes;
  for (const uint64_t n : shape) bytes *= n;
  return bytes;
}

std::string safetensors_header(const std::vector<TensorInfo>& tensors, const TextPairs& metadata) {
  const std::string text = header_text(tensors, metadata);
  HEMIOLA_CHECK(text.size() <= kMaxSafetensorsHeaderBytes);
  const uint64_t length = text.size();
  return std::string(reinterpret_cast<const char*>(&length), sizeof length) + text;
}

SafetensorsWriter::SafetensorsWriter(std::string path, const std::vector<TensorInfo>& tensors,
                                     const TextPairs& metadata, const FileStore& store)
    : file_(std::move(path), store) {
  buffer_.reserve(kBufferBytes);
  const std::string header = safetensors_header(tensors, metadata);
  expected_ = header.size();
  for (const TensorInfo& t : tensors) expected_ += t.bytes();
  write(std::as_bytes(std::span(header)));
}

void SafetensorsWriter::write(std::span<const std::byte> data) {
  HEMIOLA_CHECK(bytes_ + data.size() <= expected_);
  bytes_ += data.size();
  while (!data.empty()) {
    if (buffer_.size() == kBufferBytes) drain();
    const size_t n = std::min(data.size(), kBufferBytes - buffer_.size());
    buffer_.insert(buffer_.end(), data.begin(), data.begin() + static_cast<ptrdiff_t>(n));
    data = data.subspan(n);
  }
}

void SafetensorsWriter::drain() {
  crc_ = hemiola::crc32(buffer_, crc_);
  file_.write(buffer_.data(), buffer_.size());
  buffer_.clear();
}

void SafetensorsWriter::finish() {
  if (finished_) return;
  HEMIOLA_CHECK(bytes_ == expected_);
  drain();
  buffer_.shrink_to_fit();
  file_.sync();
  finished_ = true;
}

void SafetensorsWriter::commit() {
  finish();
  file_.commit();
}

SafetensorsFile::SafetensorsFile(std::string path) : path_(std::move(path)) {
  map();
  try {
    read_header();
  } catch (...) {
    ::munmap(const_cast<std::byte*>(map_), size_);
    throw;
  }
}

SafetensorsFile::~SafetensorsFile() { ::munmap(const_cast<std::byte*>(map_), size_); }

void SafetensorsFile::fail(const std::string& what) const {
  throw Error(path_ + " is not a readable safetensors file: " + what);
}

void SafetensorsFile::map() {
  const int fd = ::open(path_.c_str(), O_RDONLY | O_CLOEXEC | O_NONBLOCK);
  const auto refuse = [&](const std::string& why) {
    if (fd >= 0) ::close(fd);
    throw Error("cannot read " + path_ + ": " + why);
  };
  if (fd < 0) refuse(errno_text(errno));
  struct stat info{};
  if (::fstat(fd, &info) != 0) refuse(errno_text(errno));
  if (!S_ISREG(info.st_mode)) refuse("it is not a regular file");
  size_ = static_cast<uint64_t>(info.st_size);
  if (size_ < 8) refuse(fmt::format("it has only {} bytes", size_));
  void* map = ::mmap(nullptr, size_, PROT_READ, MAP_PRIVATE, fd, 0);
  if (map == MAP_FAILED) refuse(errno_text(errno));
  ::close(fd);
  map_ = static_cast<const std::byte*>(map);
}

void SafetensorsFile::read_header() {
  uint64_t length = 0;
  std::memcpy(&length, map_, sizeof length);
  if (length > kMaxSafetensorsHeaderBytes) {
    fail(fmt::format("its header claims to have {} bytes, but the limit is {}", length,
                     kMaxSafetensorsHeaderBytes));
  }
  if (length > size_ - 8) {
    fail(fmt::format("its header claims to have {} bytes, but the file has {}", length, size_));
  }
  data_begin_ = 8 + length;
  const std::string_view text(reinterpret_cast<const char*>(map_) + 8, length);
  if (!text.starts_with('{')) fail("its header does not begin with `{`");
  const Json header = parse_json(text, path_ + " is not a readable safetensors file");
  const uint64_t data_bytes = size_ - data_begin_;
  std::vector<Entry> entries;
  for (const auto& [name, json] : *header.object()) {
    if (name == kMetadata) {
      if (!json.object()) fail("its `__metadata__` is not an object");
      for (const auto& [key, value] : *json.object()) {
        if (!value.text()) fail("its `__metadata__` has a value that is not a string");
        metadata_[key] = *value.text();
      }
      continue;
    }
    Entry entry;
    entry.name = name;
    if (const auto problem = read_entry(json, data_bytes, entry); !problem.empty()) {
      fail("tensor `" + name + "` " + problem);
    }
    entries.push_back(std::move(entry));
  }
  if (const auto problem = gap_or_overlap(entries, data_bytes); !problem.empty()) fail(problem);
  for (Entry& e : entries) {
    for (const DType known : {DType::f32, DType::u32, DType::u64}) {
      if (kTypes[static_cast<size_t>(known)].name != e.type.name) continue;
      tensors_.push_back({std::move(e.name), known, std::move(e.shape)});
      begin_.push_back(e.begin);
    }
  }
}

uint32_t SafetensorsFile::crc32() const {
  constexpr uint64_t kMappedBytes = 16 << 20;
  uint32_t sum = 0;
  for (uint64_t at = 0; at < size_; at += kMappedBytes) {
    if (at > 0) release_pages();
    sum = hemiola::crc32({map_ + at, std::min(kMappedBytes, size_ - at)}, sum);
  }
  return sum;
}

// The pages stay in the kernel's cache, which it reclaims before it runs out of memory.
void SafetensorsFile::release_pages() const {
  ::madvise(const_cast<std::byte*>(map_), size_, MADV_DONTNEED);
}

const TensorInfo* SafetensorsFile::find(std::string_view name) const {
  for (const TensorInfo& t : tensors_) {
    if (t.name == name) return &t;
  }
  return nullptr;
}

const TensorInfo& SafetensorsFile::tensor(std::string_view name, DType dtype,
                                          size_t dimensions) const {
  const TensorInfo* found = find(name);
  const std::string quoted = "tensor `" + std::string(name) + "`";
  if (!found) fail(quoted + " is missing or has an unsupported dtype");
  if (found->dtype != dtype) {
    fail(quoted + " holds " + std::string(kTypes[static_cast<size_t>(found->dtype)].name) +
         " where " + std::string(kTypes[static_cast<size_t>(dtype)].name) + " is expected");
  }
  if (found->shape.size() != dimensions) {
    fail(fmt::format("{} has {} dimensions, not {}", quoted, found->shape.size(), dimensions));
  }
  return *found;
}

std::span<const std::byte> SafetensorsFile::data(const TensorInfo& tensor) const {
  const auto index = static_cast<size_t>(&tensor - tensors_.data());
  HEMIOLA_CHECK(index < tensors_.size());
  return {map_ + data_begin_ + begin_[index], tensor.bytes()};
}

}  // namespace hemiola
