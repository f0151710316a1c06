#include "data/files/source.h"

#include <bzlib.h>
#include <fcntl.h>
#include <glob.h>
#include <sys/stat.h>
#include <unistd.h>
#include <zlib.h>
#include <zstd.h>

#include <algorithm>
#include <cerrno>
#include <filesystem>
#include <functional>
#include <sstream>
#include <system_error>
#include <vector>

#include "hemiola/unstable/core/text/ascii.h"
#include "hemiola/unstable/core/text/failure_text.h"

namespace hemiola {
namespace {

namespace fs = std::filesystem;

constexpr size_t kCompressedBufferBytes = 256 << 10;

std::string reason_of(int error) { return errno_text(error); }

class PlainFile : public Source {
 public:
  explicit PlainFile(const std::string& path) : path_(path) {
    fd_ = ::open(path.c_str(), O_RDONLY | O_CLOEXEC);
    if (fd_ < 0 && errno == ENOENT)
      throw MissingFile("cannot open " + path + ": " + reason_of(ENOENT));
    if (fd_ < 0) throw Error("cannot open " + path + ": " + reason_of(errno));
    struct stat info{};
    if (::fstat(fd_, &info) == 0 && S_ISDIR(info.st_mode)) {
      ::close(fd_);
      throw Error(path + " is a directory, not a file");
    }
  }
  ~PlainFile() override { ::close(fd_); }
  PlainFile(const PlainFile&) = delete;
  PlainFile& operator=(const PlainFile&) = delete;

  size_t read(char* into, size_t room) override {
    if (peeked_at_ < peeked_.size()) {
      const size_t n = peeked_.copy(into, room, peeked_at_);
      peeked_at_ += n;
      return n;
    }
    for (;;) {
      const ssize_t n = ::read(fd_, into, room);
      if (n >= 0) return static_cast<size_t>(n);
      if (errno != EINTR) throw Error("cannot read " + path_ + ": " + reason_of(errno));
    }
  }

  // Returns the first bytes; read() gives them again. Works on pipes too.
  std::string_view peek(size_t size) {
    std::string head(size, '\0');
    size_t got = 0;
    while (got < size) {
      const size_t n = read(head.data() + got, size - got);
      if (n == 0) break;
      got += n;
    }
    head.resize(got);
    peeked_ = std::move(head);
    peeked_at_ = 0;
    return peeked_;
  }

  const std::string& path() const { return path_; }

 private:
  std::string path_;
  int fd_ = -1;
  std::string peeked_;
  size_t peeked_at_ = 0;
};

class CompressedFile : public Source {
 public:
  explicit CompressedFile(std::unique_ptr<PlainFile> file)
      : file_(std::move(file)), compressed_(kCompressedBufferBytes) {}

  size_t read(char* into, size_t room) final {
    for (;;) {
      if (at_ == end_ && !refill()) {
        if (in_stream_) throw Error(path() + " ends in the middle of the compressed data");
        return 0;
      }
      if (!in_stream_) begin();
      const size_t written = decode(into, room);
      if (written > 0) return written;
    }
  }

 protected:
  // Starts a new stream; its first bytes are at at_.
  virtual void begin() = 0;
  // Decodes [at_, end_), clears in_stream_ at a stream's end, and returns how much it wrote.
  virtual size_t decode(char* into, size_t room) = 0;

  [[noreturn]] void throw_damaged(const std::string& what) const {
    throw Error(path() + " is damaged: its compressed data cannot be decoded (" + what + ")");
  }
  const std::string& path() const { return file_->path(); }

  bool in_stream_ = false;
  char* at_ = nullptr;
  char* end_ = nullptr;

 private:
  bool refill() {
    at_ = compressed_.data();
    end_ = at_ + file_->read(at_, compressed_.size());
    return at_ != end_;
  }

  std::unique_ptr<PlainFile> file_;
  std::vector<char> compressed_;
};

class GzipFile : public CompressedFile {
 public:
  explicit GzipFile(std::unique_ptr<PlainFile> file) : CompressedFile(std::move(file)) {
    HEMIOLA_CHECK(inflateInit2(&decoder_, 15 + 16) == Z_OK);
  }
  ~GzipFile() override { inflateEnd(&decoder_); }

 protected:
  void begin() override {
    inflateReset(&decoder_);
    in_stream_ = true;
  }

  size_t decode(char* into, size_t room) override {
    decoder_.next_in = reinterpret_cast<Bytef*>(at_);
    decoder_.avail_in = static_cast<uInt>(end_ - at_);
    decoder_.next_out = reinterpret_cast<Bytef*>(into);
    decoder_.avail_out = static_cast<uInt>(std::min<size_t>(room, 1 << 30));
    const uInt capacity = decoder_.avail_out;
    const int result = inflate(&decoder_, Z_NO_FLUSH);
    at_ = end_ - decoder_.avail_in;
    if (result == Z_STREAM_END) {
      in_stream_ = false;
    } else if (result != Z_OK && result != Z_BUF_ERROR) {
      throw_damaged(decoder_.msg ? decoder_.msg : "gzip");
    }
    return capacity - decoder_.avail_out;
  }

 private:
  z_stream decoder_{};
};

class ZstdFile : public CompressedFile {
 public:
  explicit ZstdFile(std::unique_ptr<PlainFile> file)
      : CompressedFile(std::move(file)), decoder_(ZSTD_createDStream(), ZSTD_freeDStream) {
    HEMIOLA_CHECK(decoder_ != nullptr);
  }

 protected:
  void begin() override {
    ZSTD_initDStream(decoder_.get());
    in_stream_ = true;
  }

  size_t decode(char* into, size_t room) override {
    ZSTD_inBuffer in{at_, static_cast<size_t>(end_ - at_), 0};
    ZSTD_outBuffer out{into, room, 0};
    const size_t result = ZSTD_decompressStream(decoder_.get(), &out, &in);
    if (ZSTD_isError(result)) throw_damaged(ZSTD_getErrorName(result));
    at_ += in.pos;
    if (result == 0) in_stream_ = false;
    return out.pos;
  }

 private:
  std::unique_ptr<ZSTD_DStream, size_t (*)(ZSTD_DStream*)> decoder_;
};

class Bzip2File : public CompressedFile {
 public:
  using CompressedFile::CompressedFile;
  ~Bzip2File() override {
    if (open_) BZ2_bzDecompressEnd(&decoder_);
  }

 protected:
  void begin() override {
    if (open_) BZ2_bzDecompressEnd(&decoder_);
    decoder_ = {};
    HEMIOLA_CHECK(BZ2_bzDecompressInit(&decoder_, 0, 0) == BZ_OK);
    open_ = in_stream_ = true;
  }

  size_t decode(char* into, size_t room) override {
    decoder_.next_in = at_;
    decoder_.avail_in = static_cast<unsigned>(end_ - at_);
    decoder_.next_out = into;
    decoder_.avail_out = static_cast<unsigned>(std::min<size_t>(room, 1 << 30));
    const unsigned capacity = decoder_.avail_out;
    const int result = BZ2_bzDecompress(&decoder_);
    at_ = end_ - decoder_.avail_in;
    if (result == BZ_STREAM_END) {
      in_stream_ = false;
    } else if (result != BZ_OK) {
      throw_damaged(result == BZ_DATA_ERROR_MAGIC ? "no bzip2 header" : "bzip2 check failed");
    }
    return capacity - decoder_.avail_out;
  }

 private:
  bz_stream decoder_{};
  bool open_ = false;
};

void reject_unsupported_compression(const std::string& path, std::string_view head) {
  const auto begins = [&](std::string_view magic) { return head.starts_with(magic); };
  const char* tool = nullptr;
  if (begins("\xFD"
             "7zXZ"))
    tool = "xz (unpack it with `xz -d`)";
  if (begins("PK\x03\x04")) tool = "zip (unpack it with `unzip`)";
  if (begins("\x04\x22\x4D\x18")) tool = "lz4 (unpack it with `lz4 -d`)";
  if (tool) {
    throw Error(path + " is compressed with " + tool +
                "; only plain text, .gz, .zst and .bz2 can be read directly");
  }
}

bool is_documentation(const std::string& path) {
  const std::string name = fs::path(path).filename().string();
  if (name.starts_with("LICENSE") || name.starts_with("COPYING")) return true;
  // In lower case the word must stand alone, because license_plates.csv holds data.
  const std::string lower = in_lower_case(name),
                    first_word = lower.substr(0, lower.find_first_of(".-"));
  return lower.starts_with("readme") || first_word == "license" || first_word == "copying";
}

// Whether the file holds no bytes once it is decompressed. A file that cannot be read does not
// count as empty, so that its reader reports it.
bool is_empty_file(const std::string& path) {
  constexpr uintmax_t kMaxEmptyStreamBytes = 1024;  // a gzip header may include a file name
  std::error_code error;
  if (fs::file_size(path, error) > kMaxEmptyStreamBytes || error) return false;
  try {
    char byte = 0;
    return open_source(path)->read(&byte, 1) == 0;
  } catch (const Error&) {
    return false;
  }
}

// Returns the entries of a folder that are not hidden, sorted by name.
std::vector<std::string> entries_of(const std::string& folder) {
  std::vector<std::string> paths;
  std::error_code error;
  for (fs::directory_iterator entry(folder, error), end; !error && entry != end;
       entry.increment(error)) {
    if (!entry->path().filename().string().starts_with('.')) paths.push_back(entry->path());
  }
  if (error) throw Error("cannot read " + folder + ": " + reason_of(error.value()));
  std::ranges::sort(paths);
  return paths;
}

std::vector<std::string> matches_of(const std::string& pattern) {
  glob_t found{};
  ::glob(pattern.c_str(), 0, nullptr, &found);
  std::vector<std::string> paths(found.gl_pathv, found.gl_pathv + found.gl_pathc);
  ::globfree(&found);
  return paths;
}

void expand_item(const std::string& item, std::vector<std::string>& files,
                 std::vector<std::string>& subfolders) {
  std::error_code ignored;
  const bool is_folder = fs::is_directory(item, ignored);
  const bool is_pattern = item.find_first_of("*?[") != item.npos && !fs::exists(item, ignored);
  if (!is_folder && !is_pattern) return files.push_back(item);
  const size_t before = files.size();
  for (const std::string& path : is_folder ? entries_of(item) : matches_of(item)) {
    const fs::file_status status = fs::status(path, ignored);
    if (fs::is_directory(status)) {
      subfolders.push_back((fs::path(path) / "").lexically_normal());
    } else if (!fs::is_other(status) && !is_empty_file(path)) {
      // This includes a link whose target is missing, which the reader will report.
      files.push_back(fs::path(path).lexically_normal());
    }
  }
  if (files.size() > before) return;
  throw MissingFile(is_folder ? "there are no data files in " + item : "no file matches " + item);
}

// Removes the files that pass the test and returns them, unless all files pass it.
std::vector<std::string> remove_unless_all(std::vector<std::string>& files,
                                           bool (*test)(const std::string&)) {
  const auto removed = std::stable_partition(files.begin(), files.end(), std::not_fn(test));
  if (removed == files.begin()) return {};
  std::vector<std::string> result(removed, files.end());
  files.erase(removed, files.end());
  return result;
}

}  // namespace

Compression compression_of(std::string_view head) {
  if (head.starts_with("\x1F\x8B")) return Compression::gzip;
  if (head.starts_with("\x28\xB5\x2F\xFD")) return Compression::zstd;
  if (head.starts_with("BZh") && head.size() > 3 && head[3] >= '1' && head[3] <= '9') {
    return Compression::bzip2;
  }
  return Compression::none;
}

std::unique_ptr<Source> open_source(const std::string& path) {
  auto file = std::make_unique<PlainFile>(path);
  const std::string_view head = file->peek(8);
  reject_unsupported_compression(path, head);
  switch (compression_of(head)) {
    case Compression::gzip:
      return std::make_unique<GzipFile>(std::move(file));
    case Compression::zstd:
      return std::make_unique<ZstdFile>(std::move(file));
    case Compression::bzip2:
      return std::make_unique<Bzip2File>(std::move(file));
    case Compression::none:
      break;
  }
  return file;
}

std::vector<std::string> listed_files(const std::string& list, std::vector<std::string>* left_out) {
  std::error_code ignored;
  if (fs::is_regular_file(list, ignored)) return {list};
  std::vector<std::string> files, subfolders;
  if (fs::is_directory(list, ignored)) {
    expand_item(list, files, subfolders);  // its name may contain a comma
  } else {
    std::istringstream items(list);
    for (std::string item; std::getline(items, item, ',');) {
      item.erase(0, item.find_first_not_of(' '));
      item.erase(item.find_last_not_of(' ') + 1);
      if (!item.empty()) expand_item(item, files, subfolders);
    }
  }
  if (files.empty()) throw Error("`" + list + "` names no file");
  const std::vector<std::string> documentation = remove_unless_all(files, is_documentation);
  remove_unless_all(files, is_empty_file);
  if (left_out) {
    *left_out = std::move(subfolders);
    left_out->insert(left_out->end(), documentation.begin(), documentation.end());
  }
  return files;
}

}  // namespace hemiola
