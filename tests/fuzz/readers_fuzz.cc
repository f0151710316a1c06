// Fuzzes the readers of data files. A reader either parses a file or throws an Error that explains
// why it cannot.
#include <sys/mman.h>
#include <unistd.h>

#include <algorithm>
#include <functional>
#include <string>
#include <string_view>
#include <vector>

#include "data/detection/format_detection.h"
#include "data/files/records.h"
#include "data/graphs/triples.h"
#include "data/images/images.h"
#include "data/ratings/ratings.h"
#include "data/tabular/libsvm.h"
#include "data/text/text.h"
#include "data/text/word_eval.h"
#include "hemiola/unstable/core/check.h"
#include "hemiola/unstable/core/text/json.h"
#include "hemiola/unstable/io/safetensors.h"
#include "hemiola/unstable/storage/manifest.h"

namespace {

using namespace hemiola;

// A file in memory.
class File {
 public:
  explicit File(std::string_view content) : fd_(::memfd_create("fuzz", 0)) {
    HEMIOLA_CHECK(fd_ >= 0);
    HEMIOLA_CHECK(::write(fd_, content.data(), content.size()) == ssize_t(content.size()));
  }
  ~File() { ::close(fd_); }
  File(const File&) = delete;
  File& operator=(const File&) = delete;

  std::string path() const { return "/proc/self/fd/" + std::to_string(fd_); }

 private:
  int fd_;
};

void check_consistent(const Ratings& r) {
  HEMIOLA_CHECK(r.user.size() == r.size() && r.item.size() == r.size());
  for (size_t i = 0; i < r.size(); ++i) HEMIOLA_CHECK(r.user[i] < r.users && r.item[i] < r.items);
}

void ratings(std::string_view text, const RatingsOptions& options) {
  const RatingsSplit read = read_ratings(File(text).path(), options);
  check_consistent(read.train);
  check_consistent(read.test);
  for (const Dictionary* names : {&read.user_names, &read.item_names}) {
    const uint32_t rows = names == &read.user_names ? read.train.users : read.train.items;
    HEMIOLA_CHECK(names->size() == 0 || names->size() == rows);
  }
}

void triples(std::string_view text, bool skip_bad) {
  const TripleData read = read_triples(File(text).path(), "", "", run_sequentially, {{}, skip_bad});
  for (const uint32_t e : read.train.tail) HEMIOLA_CHECK(e < read.entities.size());
}

// Splitting a text at the boundary that complete_records_length() finds must not change its
// records. The first byte chooses the RecordForm, and the second where the text is cut off.
void records(std::string_view text) {
  if (text.size() < 2) return;
  const RecordForm form{"\t,;| :"[static_cast<uint8_t>(text[0]) % 6], (text[0] & 0x80) != 0};
  const size_t end = 2 + (text.size() - 2) * static_cast<uint8_t>(text[1]) / 255;
  const size_t cut = complete_records_length(text.substr(2, end - 2), form);
  text.remove_prefix(2);
  HEMIOLA_CHECK(cut <= end - 2);
  RecordReader whole(text, form), before(text.substr(0, cut), form);
  while (before.next()) {
    HEMIOLA_CHECK(whole.next() && std::ranges::equal(whole.columns(), before.columns()));
  }
  RecordReader after(text.substr(cut), form, before.lines());
  while (after.next()) {
    HEMIOLA_CHECK(whole.next() && std::ranges::equal(whole.columns(), after.columns()) &&
                  whole.line() == after.line());
  }
  HEMIOLA_CHECK(!whole.next());
}

void libsvm(std::string_view text, bool classify) {
  LibsvmOptions options;
  options.classify = classify;
  const SparseExamples read = read_libsvm(File(text).path(), options).examples;
  HEMIOLA_CHECK(read.offset.size() == read.rows() + 1 && read.offset.back() == read.nonzeros());
  for (const uint32_t index : read.index) HEMIOLA_CHECK(index < read.features);
}

void words(std::string_view text) {
  const File file(text);
  const std::vector<std::string> paths = {file.path()};
  Corpus corpus;
  read_text(paths, {.min_count = 2}, run_sequentially, corpus);
}

// The first byte says where the images end and their labels begin.
void images(std::string_view text) {
  const size_t cut = text.empty() ? 0 : text.size() * static_cast<uint8_t>(text[0]) / 256;
  const File pixels(text.substr(std::min<size_t>(text.size(), 1), cut));
  const File labels(text.substr(std::min(text.size(), cut + 1)));
  const Images read = read_images(pixels.path(), labels.path());
  HEMIOLA_CHECK(read.pixels.size() == read.size() * read.image_bytes());
}

void questions(std::string_view text) {
  Dictionary known;
  for (const char* word : {"a", "b", "c", "d"}) known.add(word);
  const File file(text);
  try {
    read_analogies(file.path(), known);
  } catch (const Error&) {
  }
  read_similarities(file.path(), known);
}

void safetensors(std::string_view text) {
  const File file(text);
  const SafetensorsFile read(file.path());
  read.crc32();
  for (const TensorInfo& tensor : read.tensors()) {
    HEMIOLA_CHECK(read.data(tensor).size() == tensor.bytes());
  }
}

void json(std::string_view text) {
  const Json read = parse_json(text, "it");
  HEMIOLA_CHECK(parse_json(to_text(read), "again") == read);
}

// Appends a valid checksum, without which the parser would reject the manifest unread.
std::string with_checksum(std::string_view text) {
  const uint32_t sum = crc32(std::as_bytes(std::span(text)));
  return std::string(text) + ",\n  \"checksum\": " + std::to_string(sum) + "\n}\n";
}

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  static const std::vector<std::function<void(std::string_view)>> kReaders = {
      [](auto text) { ratings(text, {}); },
      [](auto text) { ratings(text, {.skip_bad = true, .clicks = true}); },
      [](auto text) { ratings(text, {.fold_column = 4, .test_fold = 1}); },
      [](auto text) { triples(text, false); },
      [](auto text) { triples(text, true); },
      records,
      detect_text_format,
      [](auto text) { libsvm(text, true); },
      [](auto text) { libsvm(text, false); },
      words,
      images,
      questions,
      safetensors,
      json,
      [](auto text) { parse_manifest(text, "it"); },
      [](auto text) { parse_manifest(with_checksum(text), "it"); },
  };
  if (size == 0) return 0;
  const std::string_view text(reinterpret_cast<const char*>(data) + 1, size - 1);
  try {
    kReaders[data[0] % kReaders.size()](text);
  } catch (const Error&) {
  }
  return 0;
}
