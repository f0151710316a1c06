// Splits a text file into chunks of whole lines, which several threads can parse at once, and puts
// the results together in order.
//
// No thread is started here: the caller's Runner spreads the tasks over its workers.
#pragma once

#include <cstdint>
#include <exception>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "data/files/gaps.h"
#include "data/files/records.h"
#include "data/files/source.h"
#include "hemiola/core/text/human.h"

namespace hemiola {

// Runs task(0) .. task(count - 1), in any order or at once, and returns when all are done. Tasks of
// this folder do not throw, and do not call the Runner again.
using Runner = std::function<void(size_t count, const std::function<void(size_t)>& task)>;

// One task after the other, in the calling thread.
void in_order(size_t count, const std::function<void(size_t)>& task);

// A mistake in a chunk. `line` counts from 1 in the chunk.
struct LineError {
  uint64_t line = 0;
  std::string text;  // "expected `user item rating`, found `abc`"
};

// The line that contains `at`, for an error message: without its end, shortened, and unprintable
// characters written as \x07.
std::string shown_line(std::string_view text, const char* at);

// "file.txt:17: expected ..."
std::string line_error_text(const std::string& path, uint64_t lines_before, const LineError& error);
[[noreturn]] void throw_line_error(const std::string& path, uint64_t lines_before,
                                   const LineError& error);

// What one can do about a line that cannot be read.
inline constexpr std::string_view kSkipBad = "; data.skip_bad=true skips such lines";

// What parse_lines() wants to know of a part of a file.
struct PartLines {
  uint64_t before = 0;  // lines of the file before the part: append() may use it
  uint64_t lines = 0;
  std::optional<LineError> error;  // what the part ends with
  uint64_t skipped = 0;            // lines that could not be read
  std::optional<LineError> first_skipped;
  Gaps gaps;  // if they are wanted

  // For a line that cannot be read. False: the part ends with it.
  bool skip(LineError wrong, bool skips_bad);
};

// Lines that could not be read, of all files.
struct SkippedLines {
  uint64_t count = 0;
  std::string first;         // "FILE:17: expected ..."
  std::optional<Gaps> gaps;  // set by whoever wants them

  void add(const std::string& path, const PartLines& part);
  // For the description of the data: "; skipped 3 lines, first FILE:17: expected ...".
  std::string text() const;

  template <class Fields>  // DataFields (data/cache/data_cache.h)
  void fields(Fields& f) {
    f("count", count), f("first", first);
  }
};

// A buffer that does not clear its memory.
class TextBuffer {
 public:
  std::string_view text() const { return {data_.get(), size_}; }
  char* end() { return data_.get() + size_; }
  size_t size() const { return size_; }
  void resize(size_t size) { size_ = size; }  // REQUIRES: reserved
  void reserve(size_t size);                  // keeps the content

 private:
  std::unique_ptr<char[]> data_;
  size_t size_ = 0;
  size_t capacity_ = 0;
};

// Splits a source at line ends, or for Cut::words also at blanks. Every chunk but the last ends
// with a newline or a blank. Lines of JSON become CSV (json_lines.h).
class Chunks {
 public:
  static constexpr size_t kChunkBytes = 512 << 10;
  static constexpr size_t kLongestLine = 64 << 20;
  enum class Cut : uint8_t { lines, words };

  explicit Chunks(std::string path, size_t chunk_bytes = kChunkBytes, Cut cut = Cut::lines);

  // The first bytes of the file, as many as it has. The view holds until the next call. REQUIRES:
  // before the first next().
  std::string_view head(size_t bytes = 64 << 10);
  // Cuts only where a record of this form ends. REQUIRES: Cut::lines, before the first next().
  void cut_at_records(const RecordForm& form) { records_ = form; }
  const std::optional<RecordForm>& records() const { return records_; }

  // The next chunk, in reused storage; false at the end. Throws as Source::read does, and when
  // a line (or word) passes kLongestLine, since that file is no text.
  bool next(TextBuffer& chunk);

  const std::string& path() const { return path_; }
  // Lines that the file itself does not have: the heading that JSON lines get.
  uint64_t added_lines() const { return added_lines_; }

 private:
  size_t whole(std::string_view text, size_t searched) const;
  size_t read(char* to, size_t bytes);
  void put_back(std::string_view tail);

  std::string path_;
  size_t chunk_bytes_;
  Cut cut_;
  std::optional<RecordForm> records_;  // without quotes a record is a line
  std::unique_ptr<Source> source_;
  // What was read and belongs to later chunks, from place at_ on.
  std::string rest_;
  size_t at_ = 0;
  uint64_t added_lines_ = 0;
};

// Chunks that are read while the last ones are parsed. Keeps a failure to read, so that mistakes in
// earlier lines are reported first.
struct Wave {
  std::vector<TextBuffer> chunks;
  size_t filled = 0;
  std::exception_ptr failure;

  void read_from(Chunks& from) noexcept;
};

// Parses the whole file and returns the number of lines. `parse(text, first, part)` fills a reused
// Part from a chunk (`first`: the file's first one), and must not throw. `append(part)` gets the
// parts in order, in the calling thread. Part is derived from PartLines.
template <class Part, class Parse, class Append>
uint64_t parse_lines(Chunks& file, const Runner& run, Parse&& parse, Append&& append,
                     SkippedLines* skipped = nullptr) {
  const auto* const plain = run.target<decltype(&in_order)>();
  const size_t width = plain && *plain == in_order ? 1 : 8;  // chunks in memory, two times
  Wave now{std::vector<TextBuffer>(width)}, next{std::vector<TextBuffer>(width)};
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
          parts[task - 1].gaps = gaps_in(text, file.records(), skipped->gaps->comments);
        }
      }
    });
    for (size_t i = 0; i < now.filled; ++i) {
      parts[i].before = lines - file.added_lines();
      if (parts[i].error) throw_line_error(file.path(), parts[i].before, *parts[i].error);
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
