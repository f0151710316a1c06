#include "data/files/lines.h"

#include <fmt/format.h>

#include <algorithm>
#include <cstring>

#include "data/files/json_lines.h"
#include "hemiola/unstable/core/check.h"
#include "hemiola/unstable/core/text/human.h"

namespace hemiola {
namespace {

// Recognises two unsupported formats by their first bytes, in order to give a helpful error.
void refuse_other_formats(const std::string& path, std::string_view head) {
  // Text may also begin with PAR1, so the first byte of the Parquet header is checked too.
  if (head.starts_with("PAR1\x15")) {
    throw Error(path +
                " is a Parquet file, which this program does not read; convert it to CSV, or "
                "use the `hemiola` command of the Python package (`pip install . pyarrow`)");
  }
  if (head.starts_with("\xFF\xFE") || head.starts_with("\xFE\xFF")) {
    throw Error(path +
                " is UTF-16 text; convert it to UTF-8, for example with `iconv -f UTF-16 -t "
                "UTF-8`");
  }
}

}  // namespace

void run_sequentially(size_t count, const std::function<void(size_t)>& task) {
  for (size_t i = 0; i < count; ++i) task(i);
}

std::string shown_line(std::string_view text, const char* at) {
  const size_t here = static_cast<size_t>(at - text.data());
  const size_t before = here == 0 ? std::string_view::npos : text.rfind('\n', here - 1);
  const size_t begin = before == std::string_view::npos ? 0 : before + 1;
  std::string_view line = text.substr(begin, text.find('\n', here) - begin);
  if (line.ends_with('\r')) line.remove_suffix(1);
  return shown(line);
}

std::string line_error_text(const std::string& path, uint64_t lines_before,
                            const LineError& error) {
  return fmt::format("{}:{}: {}", path, lines_before + error.line, error.text);
}

void throw_line_error(const std::string& path, uint64_t lines_before, const LineError& error) {
  throw Error(line_error_text(path, lines_before, error));
}

bool PartLines::skip(LineError wrong, bool skips_bad) {
  if (!skips_bad) {
    wrong.text += kSkipBad;
    error = std::move(wrong);
  } else if (skipped++ == 0) {
    first_skipped = std::move(wrong);
  }
  return skips_bad;
}

void SkippedLines::add(const std::string& path, const PartLines& part) {
  if (count == 0 && part.first_skipped) {
    first = line_error_text(path, part.lines_before, *part.first_skipped);
  }
  count += part.skipped;
  if (gaps) gaps->add(part.gaps);
}

std::string SkippedLines::text() const {
  if (count == 0) return "";
  return "; skipped " + human_count(static_cast<double>(count)) +
         (count == 1 ? " line: " : " lines, first ") + first;
}

void TextBuffer::reserve(size_t size) {
  if (size <= capacity_) return;
  auto larger = std::make_unique_for_overwrite<char[]>(size);
  if (size_ > 0) std::memcpy(larger.get(), data_.get(), size_);
  data_ = std::move(larger);
  capacity_ = size;
}

Chunks::Chunks(std::string path, size_t chunk_bytes, Cut cut)
    : path_(std::move(path)), chunk_bytes_(chunk_bytes), cut_(cut), source_(open_source(path_)) {
  refuse_other_formats(path_, head(5));
  if (cut == Cut::words || !skip_byte_order_mark(head(4)).starts_with('{')) return;
  head();
  if (auto csv = json_lines(rest_, source_)) source_ = std::move(csv), added_lines_ = 1;
}

std::string_view Chunks::head(size_t bytes) {
  size_t got = rest_.size();
  if (got >= bytes) return rest_;
  rest_.resize(bytes);
  for (size_t more = 1; more > 0 && got < bytes; got += more) {
    more = source_->read(rest_.data() + got, bytes - got);
  }
  rest_.resize(got);
  return rest_;
}

size_t Chunks::read(char* to, size_t bytes) {
  if (at_ == rest_.size()) return source_->read(to, bytes);
  const size_t got = std::min(bytes, rest_.size() - at_);
  std::memcpy(to, rest_.data() + at_, got);
  at_ += got;
  return got;
}

// `tail` must be the last bytes that were read.
void Chunks::put_back(std::string_view tail) {
  if (at_ >= tail.size() && at_ < rest_.size()) {
    at_ -= tail.size();
  } else {
    rest_ = std::string(tail) + rest_.substr(at_);
    at_ = 0;
  }
}

size_t Chunks::complete_length(std::string_view text, size_t searched) const {
  if (records_ && records_->quotes) return complete_records_length(text, *records_);
  const std::string_view unsearched = text.substr(searched);
  const size_t last =
      cut_ == Cut::lines ? unsearched.rfind('\n') : unsearched.find_last_of(" \t\n\r");
  return last == unsearched.npos ? 0 : searched + last + 1;
}

bool Chunks::next(TextBuffer& chunk) {
  size_t wanted = chunk_bytes_;
  chunk.reserve(wanted);
  chunk.resize(0);
  size_t searched = 0;  // there is no boundary before this offset
  for (;;) {
    while (chunk.size() < wanted) {
      const size_t got = read(chunk.end(), wanted - chunk.size());
      if (got == 0) return chunk.size() > 0;
      chunk.resize(chunk.size() + got);
    }
    const std::string_view text = chunk.text();
    if (const size_t end = complete_length(text, searched); end > 0) {
      put_back(text.substr(end));
      chunk.resize(end);
      return true;
    }
    if (text.size() >= kLongestLine) {
      throw Error(fmt::format("{}{}{} MB: is it a text file? It begins with {}", path_,
                              cut_ == Cut::lines ? " has a line of over " : " has a word of over ",
                              kLongestLine >> 20, shown(text.substr(0, 20))));
    }
    searched = text.size();
    wanted = 2 * wanted;
    chunk.reserve(wanted);
  }
}

std::string head_of_files(Chunks& first, std::span<const std::string> further, size_t bytes) {
  std::string head(first.head(bytes));
  const auto first_line_of = [](std::string_view text) {
    return text.substr(0, text.find_first_of("\r\n"));
  };
  const auto after_first_line = [](std::string_view text) {
    const size_t end = text.find('\n');
    return end == text.npos ? std::string_view() : text.substr(end + 1);
  };
  for (size_t i = 0; i < further.size() && head.size() < Chunks::kHeadBytes; ++i) {
    Chunks file(further[i]);
    const std::string_view next = skip_byte_order_mark(file.head(bytes));
    const bool repeats = first_line_of(next) == first_line_of(skip_byte_order_mark(head));
    if (!repeats && !after_first_line(head).empty()) break;
    if (!head.ends_with('\n')) head += '\n';
    head += repeats ? after_first_line(next) : next;
  }
  return head;
}

void ChunkBatch::read_from(Chunks& from) noexcept {
  filled = 0;
  failure = nullptr;
  try {
    while (filled < chunks.size() && from.next(chunks[filled])) ++filled;
  } catch (...) {
    failure = std::current_exception();
  }
}

}  // namespace hemiola
