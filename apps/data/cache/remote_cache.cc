#include "data/cache/remote_cache.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstring>
#include <filesystem>
#include <sstream>

#include "data/cache/cache_lock.h"
#include "hemiola/core/check.h"
#include "hemiola/core/random.h"
#include "hemiola/core/text/json.h"
#include "hemiola/io/page_sums.h"
#include "hemiola/io/untrusted.h"

namespace hemiola {
namespace {

constexpr const char* kCopyManifest = "manifest.json";
// An empty file tells that the data are still being read: a manifest is never empty.
constexpr const char* kNotYet = "/dev/null";
constexpr unsigned kAskAgainUs = 100'000;
constexpr size_t kBringers = 4;
constexpr size_t kMostParts = 4096;  // the system bounds how many pieces of memory a process has

// What nodes ask each other for. `relay`: the asker knows only this node, which shall get what it
// does not have itself.
struct CopyName {
  std::string set, file;
  size_t part = 0;
  bool relay = false;

  std::string text() const {
    return "copy " + set + " " + file + " " + std::to_string(part) + (relay ? " 1" : " 0");
  }
  explicit CopyName(const std::string& text) {
    std::istringstream in(text);
    std::string word;
    if (!(in >> word >> set >> file >> part >> relay) || word != "copy" ||
        file.find('/') != std::string::npos) {
      throw Error("`" + text + "` is no part of the job's data");
    }
  }
  CopyName(std::string s, std::string f, size_t p, bool r)
      : set(std::move(s)), file(std::move(f)), part(p), relay(r) {}
};

std::string digest_text(const std::string& text) {
  return std::to_string(digest_of_bytes(std::as_bytes(std::span(text))));
}

// Keeps the parts that earlier runs have received, unless the folder came from elsewhere. Several
// nodes of a machine may do this at the same time.
void prepare_folder(const std::string& folder, const std::string& lock_file) {
  std::error_code error;
  std::filesystem::create_directories(folder_of(folder), error);
  const CacheLock lock(lock_file, "prepares " + folder, {});
  if (was_made_here(folder)) return;
  std::filesystem::remove_all(folder, error);
  if (!error) std::filesystem::create_directory(folder, error);
  if (error) throw DiskError("cannot create " + folder + ": " + error.message());
  mark_as_made_here(folder);
}

}  // namespace

void OwnCopies::made(const std::string& set, const std::string& folder) {
  const std::lock_guard lock(mutex_);
  folders_[set] = folder;
}

std::string OwnCopies::folder_of_set(const std::string& set) {
  const std::lock_guard lock(mutex_);
  const auto at = folders_.find(set);
  return at == folders_.end() ? "" : at->second;
}

std::string OwnCopies::place(const std::string& name) {
  const CopyName asked(name);
  if (!ready_) return kNotYet;
  if (folder_of_set(asked.set).empty()) make_();
  const std::string folder = folder_of_set(asked.set);
  if (folder.empty()) throw Error("this node has no packed copy of its data");
  return folder + "/" + asked.file;
}

// A file that fills up, and beside it the digests of the parts that are there.
class ReceivedCopies::Array {
 public:
  // Throws DiskError.
  Array(std::string set, std::string name, const std::string& folder, uint64_t bytes)
      : set_name(std::move(set)),
        file_name(std::move(name)),
        path(folder + "/" + file_name),
        size(bytes),
        part(kFileChunk * (1 + bytes / (kFileChunk * kMostParts))),
        file_(::open(path.c_str(), O_RDWR | O_CREAT | O_CLOEXEC, 0666)),
        digests_(::open((path + ".parts").c_str(), O_RDWR | O_CREAT | O_CLOEXEC, 0666)) {
    if (file_ < 0 || digests_ < 0 || ::ftruncate(file_, static_cast<off_t>(size)) != 0) fail(errno);
  }
  ~Array() {
    ::close(file_);
    ::close(digests_);
  }
  Array(const Array&) = delete;
  Array& operator=(const Array&) = delete;

  size_t parts() const { return (size + part - 1) / part; }
  size_t begin(size_t i) const { return i * part; }
  size_t bytes(size_t i) const { return std::min<uint64_t>(part, size - begin(i)); }

  bool has(size_t i) const { return digest(i) != 0; }
  // False: the part is not here, or damaged.
  bool read(size_t i, std::vector<std::byte>& into) const {
    const auto wanted = static_cast<ssize_t>(into.size());
    return has(i) && ::pread(file_, into.data(), into.size(), place(i)) == wanted &&
           digest_for(into) == digest(i);
  }
  // The digest comes last: a part without it does not count.
  void write(size_t i, const std::vector<std::byte>& from) const {
    for (size_t done = 0; done < from.size();) {
      const ssize_t n = ::pwrite(file_, from.data() + done, from.size() - done,
                                 place(i) + static_cast<off_t>(done));
      if (n < 0 && errno != EINTR) fail(errno);
      done += static_cast<size_t>(std::max<ssize_t>(n, 0));
    }
    const uint64_t value = digest_for(from);
    if (::pwrite(digests_, &value, sizeof value, static_cast<off_t>(i * sizeof value)) < 0) {
      fail(errno);
    }
  }

  const std::string set_name, file_name, path;
  const uint64_t size;
  const size_t part;

 private:
  static uint64_t digest_for(const std::vector<std::byte>& bytes) {
    return digest_of_bytes(bytes) | 1;
  }
  off_t place(size_t i) const { return static_cast<off_t>(begin(i)); }
  uint64_t digest(size_t i) const {
    uint64_t value = 0;
    const auto at = static_cast<off_t>(i * sizeof value);
    return ::pread(digests_, &value, sizeof value, at) == sizeof value ? value : 0;
  }
  [[noreturn]] void fail(int error) const {
    throw DiskError("cannot write " + path + ": " + error_text(error));
  }

  const int file_, digests_;
};

// Maps the files of one copy.
class ReceivedCopies::Mapping final : public DataFields {
 public:
  Mapping(ReceivedCopies& copies, std::string set, std::string folder, const Json& fields)
      : copies_(copies), set_(std::move(set)), folder_(std::move(folder)), fields_(fields) {}

 protected:
  void array(const std::string& name, BigBytes& bytes) override {
    uint64_t size = 0;
    if (!field(name).whole(size)) fail(name);
    const auto array = std::make_shared<Array>(set_, name, folder_, size);
    bytes = BigBytes::mapped(array->path, size);
    std::shared_ptr<const void> source;
    if (!whole_ && size > array->part) {
      source =
          copies_.late_.add(bytes.data(), size, array->part,
                            [this_ = &copies_, array](size_t i) { this_->bring_late(*array, i); });
    }
    for (size_t i = 0; !source && i < array->parts(); ++i) copies_.bring(*array, i);
    bytes.comes_with(std::move(source));
    const std::lock_guard lock(copies_.mutex_);
    copies_.arrays_[set_ + " " + name] = array;
  }
  void number(const std::string& name, double& value) override {
    const auto number = field(name).number();
    if (!number) fail(name);
    value = *number;
  }
  void text(const std::string& name, std::string& value) override {
    const std::string* text = field(name).text();
    if (!text) fail(name);
    value = *text;
  }

 private:
  const Json& field(const std::string& name) const {
    const Json* found = fields_.find(name);
    if (!found) fail(name);
    return *found;
  }
  [[noreturn]] void fail(const std::string& name) const {
    throw Error("another node's packed copy has no proper `" + name + "`");
  }

  ReceivedCopies& copies_;
  const std::string set_, folder_;
  const Json& fields_;
};

ReceivedCopies::ReceivedCopies(ReceivedOptions options) : options_(std::move(options)) {
  try {
    for (size_t i = 0; i < kBringers; ++i) threads_.emplace_back([this] { late_.serve(); });
  } catch (...) {  // destroying a running thread would abort the process
    late_.stop();
    for (std::thread& thread : threads_) thread.join();
    throw;
  }
}

ReceivedCopies::~ReceivedCopies() {
  late_.stop();
  for (std::thread& thread : threads_) thread.join();
}

std::string ReceivedCopies::manifest_of(const std::string& set) {
  for (size_t i = 0; i < options_.from.size(); ++i) {
    const NodeId node = options_.from[i];
    const FileTransfer carrier(options_.ask, node);
    const std::string name = CopyName(set, kCopyManifest, 0, node == kAnyNode).text();
    try {
      for (;; ::usleep(kAskAgainUs)) {
        const std::string text = carrier.read(name);
        if (text.empty()) continue;
        server_ = i;
        return text;
      }
    } catch (const Error&) {  // it does not have the data either, or it is gone
    }
  }
  return "";
}

std::optional<uint64_t> ReceivedCopies::map(const std::string& set, const VisitFields& fields) {
  const std::string text = manifest_of(set);
  if (text.empty()) return {};
  const Json manifest = parse_json(text, "another node's packed copy");
  const Json* sizes = manifest.find("fields");
  const Json* digest = manifest.find("digest");
  uint64_t value = 0;
  if (!sizes || !digest || !digest->whole(value)) {
    throw Error("another node's packed copy cannot be read");
  }
  if (data_ == 0) data_ = value;
  const std::string what =
      options_.folder + "/far-" + set.substr(0, set.find('@')) + "-" + digest_text(options_.data);
  const std::string folder = what + "-" + digest_text(set + std::to_string(data_) + text);
  prepare_folder(folder, what + ".lock");
  remove_other_copies(what, folder);
  Mapping mapping(*this, set, folder, *sizes);
  fields(mapping);
  Publisher file(folder + "/" + kCopyManifest);
  file.write(text.data(), text.size());
  file.commit();
  const std::lock_guard lock(mutex_);
  manifests_[set] = folder + "/" + kCopyManifest;
  return value;
}

// Throws Error if no node has the part any more, and JobEnded.
void ReceivedCopies::bring(const Array& array, size_t i) {
  std::vector<std::byte> bytes(array.bytes(i));
  if (array.read(i, bytes)) return;
  for (size_t done = 0; done < bytes.size();) {
    const Bytes piece = fetch(array, i, array.begin(i) + done);
    const size_t size = std::min(piece.size(), bytes.size() - done);
    std::memcpy(bytes.data() + done, piece.data(), size);
    done += size;
  }
  array.write(i, bytes);
}

// A link may break for a moment, so each node is asked twice.
Bytes ReceivedCopies::fetch(const Array& array, size_t part, uint64_t offset) {
  const size_t nodes = options_.from.size(), first = server_;
  std::string why;
  for (size_t i = 0; i < 2 * nodes; ++i) {
    const size_t at = (first + i) % nodes;
    const NodeId node = options_.from[at];
    const CopyName name(array.set_name, array.file_name, part, node == kAnyNode);
    try {
      Bytes bytes = FileTransfer(options_.ask, node).read_at_once(name.text(), offset);
      if (bytes.empty()) continue;
      server_ = at;
      return bytes;
    } catch (const Error& error) {
      why = error.what();
    }
  }
  throw Error("this node does not see the data, and no other gives it the rest: " + why);
}

// For whoever waits for memory, which cannot be told of an error. When the job is over the rest
// reads as zeros, and the reader hears of the end at its next call.
void ReceivedCopies::bring_late(const Array& array, size_t part) {
  for (bool told = false;; ::usleep(kAskAgainUs)) {
    try {
      return bring(array, part);
    } catch (const JobEnded&) {
      return;
    } catch (const std::exception& error) {
      if (!std::exchange(told, true)) options_.stop(error.what());
    }
  }
}

std::string ReceivedCopies::place(const std::string& name) {
  const CopyName asked(name);
  std::shared_ptr<const Array> array;
  {
    const std::lock_guard lock(mutex_);
    const auto manifest = manifests_.find(asked.set);
    if (manifest == manifests_.end()) throw Error("this node does not see the data either");
    if (asked.file == kCopyManifest) return manifest->second;
    const auto at = arrays_.find(asked.set + " " + asked.file);
    if (at == arrays_.end()) throw Error("`" + name + "` is no part of the job's data");
    array = at->second;
  }
  if (asked.relay && asked.part < array->parts()) bring(*array, asked.part);
  if (!array->has(asked.part)) throw Error("this node does not have this part of the data");
  return array->path;
}

}  // namespace hemiola
