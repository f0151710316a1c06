// Splits a text file into chunks of whole lines, parses them on the caller's threads, and joins the
// results in order.
#pragma once

#include <cstdint>
#include <exception>
#include <functional>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "data/files/gaps.h"
#include "data/files/records.h"
#include "data/files/source.h"
#include "hemiola/unstable/core/text/human.h"

namespace hemiola {

// Runs task(0) .. task(count - 1), in any order or concurrently, and returns when all are done. The
// tasks that file parsers pass to it do not throw and do not call the Runner recursively.
using Runner = std::function<void(size_t count, const std::function<void(size_t)>& task)>;

void run_sequentially(size_t count, const std::function<void(size_t)>& task);

// A parse error. `line` counts from 1 within the chunk.
struct LineError {
  uint64_t line = 0;
  std::string text;  // "expected `user item rating`, found `abc`"
};

// The line around `at` for an error message, cut off after 60 bytes and with escapes such as \x07.
std::string shown_line(std::string_view text, const char* at);

// "file.txt:17: expected ..."
std::string line_error_text(const std::string& path, uint64_t lines_before, const LineError& error);
[[noreturn]] void throw_line_error(const std::string& path, uint64_t lines_before,
                                   const LineError& error);

inline constexpr std::string_view kSkipBad = "; data.skip_bad=true skips such lines";

// The base class for the result of parsing one chunk, which is called a part.
struct PartLines {
  uint64_t lines_before = 0;       // lines of the file before this part; parse_lines() sets it
  uint64_t lines = 0;              // lines in this part
  std::optional<LineError> error;  // the error at which parsing stopped
  uint64_t skipped = 0;            // malformed lines that were skipped
  std::optional<LineError> first_skipped;
  Gaps gaps;  // filled only if SkippedLines::gaps is set
  // The numbers of lines such as "#note" that count as comments because they are not valid data.
  std::vector<uint64_t> more_comments;

  // Unless `skips_bad` is set, this sets `error` and returns false, and parsing must stop.
  bool skip(LineError wrong, bool skips_bad);
};

// Counts the malformed lines that were skipped in all files of a data set.
struct SkippedLines {
  uint64_t count = 0;
  std::string first;         // "FILE:17: expected ..."
  std::optional<Gaps> gaps;  // set it before parsing to record empty lines and comments

  void add(const std::string& path, const PartLines& part);
  // "; skipped 3 lines, first FILE:17: expected ..."
  std::string text() const;

  template <class Fields>  // DataFields (data/cache/data_cache.h)
  void fields(Fields& f) {
    f("count", count), f("first", first);
  }
};

// A buffer that does not initialise its memory.
class TextBuffer {
 public:
  std::string_view text() const { return {data_.get(), size_}; }
  char* end() { return data_.get() + size_; }
  size_t size() const { return size_; }
  void resize(size_t size) { size_ = size; }  // REQUIRES: this size was reserved
  void reserve(size_t size);                  // keeps the content

 private:
  std::unique_ptr<char[]> data_;
  size_t size_ = 0;
  size_t capacity_ = 0;
};

// Splits a file after line ends, or for Cut::words also after blanks. JSON Lines become CSV.
class Chunks {
 public:
  static constexpr size_t kChunkBytes = 512 << 10;
  static constexpr size_t kHeadBytes = 64 << 10;  // enough to detect a file's format
  static constexpr size_t kLongestLine = 64 << 20;
  enum class Cut : uint8_t { lines, words };

  explicit Chunks(std::string path, size_t chunk_bytes = kChunkBytes, Cut cut = Cut::lines);

  // Returns the beginning of the file: at least `bytes` bytes, or all of a shorter file. The view
  // is valid until the next call. REQUIRES: next() has not been called.
  std::string_view head(size_t bytes = kHeadBytes);
  // Splits only at the ends of CSV records with this separator and quoting, because a quoted field
  // may contain newlines. REQUIRES: Cut::lines, and next() has not been called.
  void cut_at_records(const RecordForm& form) { records_ = form; }
  const std::optional<RecordForm>& records() const { return records_; }

  // Returns false at the end. Throws Error if the file is unreadable, damaged or truncated, or if a
  // line (or word) is longer than kLongestLine.
  bool next(TextBuffer& chunk);

  const std::string& path() const { return path_; }
  // The number of lines that are not in the file itself, namely the header added to JSON Lines.
  uint64_t added_lines() const { return added_lines_; }

 private:
  // The length of the complete lines, words or records at the beginning of `text`. The first
  // `searched` bytes are known to contain no boundary.
  size_t complete_length(std::string_view text, size_t searched) const;
  size_t read(char* to, size_t bytes);
  void put_back(std::string_view tail);  // makes read() return these last bytes again

  std::string path_;
  size_t chunk_bytes_;
  Cut cut_;
  std::optional<RecordForm> records_;  // if it has no quoting, each line is one record
  std::unique_ptr<Source> source_;     // the file's bytes, decompressed if necessary
  // Bytes that were read ahead for later chunks, from offset at_ on.
  std::string rest_;
  size_t at_ = 0;
  uint64_t added_lines_ = 0;
};

// Returns first.head(bytes). A file shorter than Chunks::kHeadBytes is continued with the further
// files as long as they repeat its first line, which is included once. A file of one line is always
// continued.
std::string head_of_files(Chunks& first, std::span<const std::string> further,
                          size_t bytes = Chunks::kHeadBytes);

// A batch of chunks, which is read while the previous batch is parsed. A read error is
// stored instead of thrown, so that errors in earlier lines are reported first.
struct ChunkBatch {
  std::vector<TextBuffer> chunks;
  size_t filled = 0;  // how many of `chunks` hold text
  std::exception_ptr failure;

  void read_from(Chunks& from) noexcept;
};

// Parses the whole file and returns the number of lines. `parse(text, first, part)` fills a reused
// Part from a chunk, and must not throw. `first` is true for the file's first chunk. `append(part)`
// gets the parts in order, in the calling thread. Part is derived from PartLines.
template <class Part, class Parse, class Append>
uint64_t parse_lines(Chunks& file, const Runner& run, Parse&& parse, Append&& append,
                     SkippedLines* skipped = nullptr) {
  const auto* const plain = run.target<decltype(&run_sequentially)>();
  const size_t width = plain && *plain == run_sequentially ? 1 : 8;  // chunks per batch
  ChunkBatch now{std::vector<TextBuffer>(width)}, next{std::vector<TextBuffer>(width)};
  std::vector<Part> parts(width);
  uint64_t lines = 0;
  now.read_from(file);
  while (now.filled > 0) {
    run(now.filled + 1, [&](size_t task) {
      if (task == 0) {
        next.read_from(file);
      } else {
        const std::string_view text = now.chunks[task - 1].text();
        parse(text, lines == 0 && task == 1, parts[task - 1]);
        if (skipped && skipped->gaps) {
          PartLines& part = parts[task - 1];
          part.gaps = gaps_in(text, file.records(), skipped->gaps->comments, part.more_comments);
          if (lines == 0 && task == 1) part.gaps.drop_first_records(file.added_lines());
        }
      }
    });
    for (size_t i = 0; i < now.filled; ++i) {
      parts[i].lines_before = lines - file.added_lines();
      if (parts[i].error) throw_line_error(file.path(), parts[i].lines_before, *parts[i].error);
      if (skipped) skipped->add(file.path(), parts[i]);
      append(parts[i]);
      lines += parts[i].lines;
    }
    if (now.failure) break;
    std::swap(now, next);
  }
  if (now.failure) std::rethrow_exception(now.failure);
  return lines;
}

}  // namespace hemiola
