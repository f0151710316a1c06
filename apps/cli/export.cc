#include "cli/export.h"

#include <algorithm>
#include <charconv>
#include <filesystem>
#include <fstream>
#include <optional>
#include <span>
#include <string_view>
#include <system_error>
#include <utility>
#include <vector>

#include "data/files/npy.h"
#include "hemiola/unstable/core/check.h"
#include "hemiola/unstable/core/text/human.h"
#include "hemiola/unstable/io/publish.h"
#include "hemiola/unstable/io/safetensors.h"
#include "hemiola/unstable/io/untrusted.h"
#include "hemiola/unstable/storage/model_reader.h"
#include "hemiola/unstable/storage/run_files.h"
#include "models/dense/inputs.h"
#include "models/exported.h"
#include "models/predictor.h"
#include "models/row_labels.h"

namespace hemiola {
namespace {

namespace fs = std::filesystem;

// A text file that appears under its name only when commit() has completed it.
class BufferedTextFile {
 public:
  explicit BufferedTextFile(std::string path) : file_(std::move(path)) {}

  BufferedTextFile& operator<<(std::string_view text) {
    buffer_ += text;
    if (buffer_.size() >= kBufferBytes) flush();
    return *this;
  }
  // Writes the shortest text that parses back to the same float.
  BufferedTextFile& operator<<(float value) {
    char text[32];
    return *this << std::string_view(text, std::to_chars(text, text + sizeof text, value).ptr);
  }
  void commit() {
    flush();
    file_.commit();
  }

 private:
  static constexpr size_t kBufferBytes = 1 << 20;

  void flush() {
    file_.write(buffer_.data(), buffer_.size());
    buffer_.clear();
  }

  Publisher file_;
  std::string buffer_;
};

// Quotes as in RFC 4180.
std::string csv_field(const std::string& text) {
  if (text.find_first_of(",\"\r\n") == text.npos) return text;
  std::string quoted = "\"";
  for (const char c : text) quoted += c == '"' ? std::string("\"\"") : std::string(1, c);
  return quoted + "\"";
}

// Replaces white space, because readers of the word2vec format end a word at the first blank.
std::string word2vec_word(std::string label) {
  const auto is_blank = [](char c) { return static_cast<unsigned char>(c) <= ' '; };
  std::replace_if(label.begin(), label.end(), is_blank, '_');
  return label.empty() ? "_" : label;
}

template <class T>
std::string_view bytes_of(std::span<T> row) {
  return {reinterpret_cast<const char*>(row.data()), row.size_bytes()};
}

bool serves_only_training(const ModelReader& model, const StoredTable& table) {
  return model.manifest().model == "lda" && table.name != "words" && table.name != "priors";
}

// Whether the file begins like the ones that `export` writes with the same extension.
bool resembles_export(const std::string& path) {
  constexpr size_t kBytes = 256;
  std::string head(kBytes, '\0');
  std::ifstream file(path, std::ios::binary);
  head.resize(static_cast<size_t>(file.read(head.data(), kBytes).gcount()));
  const fs::path extension = fs::path(path).extension();
  if (extension == ".npy") return head.starts_with("\x93NUMPY");
  if (extension == ".csv") {
    return head.starts_with("name,v0") || head.starts_with("row,v0") || head.starts_with("id,v0") ||
           head == "id\n";
  }
  if (extension == ".safetensors") {
    try {
      const SafetensorsFile tensors(path);
      const TextPairs& metadata = tensors.metadata();
      const auto has = [&](std::string_view key) {
        return std::ranges::any_of(metadata, [&](const auto& entry) { return entry.first == key; });
      };
      return has("job") && has("model");
    } catch (const Error&) {
      return false;
    }
  }
  // The formats of word2vec begin with the numbers of rows and columns.
  const std::string line = head.substr(0, head.find('\n'));
  return std::ranges::count(line, ' ') == 1 && line.find_first_not_of("0123456789 ") == line.npos;
}

struct TableContents {
  const ModelReader& model;
  const StoredTable& table;
  const RowLabels labels{model, table};

  void each_row(const ModelReader::RowVisitor& visit) const {
    each_exported_row(model, table, visit);
  }
  // Ids are signed, as in Python.
  std::string label(uint64_t id) const {
    return table.sparse() ? std::to_string(static_cast<int64_t>(id))
                          : labels.label(static_cast<uint32_t>(id));
  }
};

class Exporter {
 public:
  Exporter(const ModelReader& model, const ExportOptions& options, std::ostream& out)
      : model_(model), options_(options), out_(out) {}

  void run() {
    const std::string& format = options_.format;
    const auto tables = chosen_tables();
    const bool single_file = tables.size() == 1 || format == "safetensors";
    if (format == "npy" || format == "safetensors") {
      for (const StoredTable* table : tables) {
        check_name_of_ids(*table, tables);
        const std::string stem = format == "npy" ? table->name : file_stem(tables);
        check_names_file(*table, output_path(single_file, stem));
      }
    }
    if (options_.table.empty() && !is_word2vec()) {
      write_inputs(
          fs::path(output_path(single_file, file_stem(tables))).replace_filename("inputs.csv"));
    }
    if (format == "safetensors")
      return write_safetensors(tables, path_to_write(single_file, file_stem(tables)));
    for (const StoredTable* table : tables) {
      const TableContents contents{model_, *table};
      const std::string path = path_to_write(single_file, table->name);
      uint32_t changed_names = 0;
      if (format == "npy") {
        write_npy(contents, path);
      } else if (format == "csv") {
        write_csv(contents, path);
      } else {
        changed_names = write_word2vec(contents, path);
      }
      report(path, *table);
      if (changed_names > 0) {
        out_ << changed_names << (changed_names == 1 ? " name has" : " names have")
             << " _ instead of blanks\n";
      }
      if (format == "npy" && contents.labels.has_names()) {
        write_names(contents.labels, names_path(*table, path));
      }
    }
  }

 private:
  bool is_word2vec() const { return options_.format.starts_with("word2vec"); }

  std::vector<const StoredTable*> chosen_tables() const {
    if (!options_.table.empty()) return {&model_.table(options_.table)};
    std::vector<const StoredTable*> all;
    for (const StoredTable& t : model_.manifest().tables) {
      if (!serves_only_training(model_, t)) all.push_back(&t);
    }
    if (is_word2vec()) all.resize(1);
    return all;
  }

  static void check_name_of_ids(const StoredTable& table,
                                const std::vector<const StoredTable*>& tables) {
    if (!table.sparse() || std::ranges::count(tables, table.name + ".ids", &StoredTable::name) == 0)
      return;
    throw Error("the ids of table `" + table.name + "` would have the name of table `" +
                table.name + ".ids`; export one at a time with --table");
  }

  static std::string file_stem(const std::vector<const StoredTable*>& tables) {
    return tables.size() == 1 ? tables[0]->name : "model";
  }

  std::string extension() const {
    if (options_.format == "word2vec") return ".txt";
    if (options_.format == "word2vec-binary") return ".bin";
    return "." + options_.format;
  }

  bool out_is_folder(bool single_file) const {
    return !single_file || options_.out.ends_with('/') || fs::is_directory(options_.out);
  }

  // Like output_path(), but refuses to replace a file whose name the user has not chosen, because
  // it may hold the user's data.
  std::string path_to_write(bool single_file, const std::string& stem) const {
    std::string path = output_path(single_file, stem);
    const bool is_in_users_folder = !options_.out.empty() && out_is_folder(single_file);
    if (is_in_users_folder && fs::is_regular_file(path) && !resembles_export(path)) {
      refuse_to_overwrite(path, "export to another folder with --out");
    }
    return path;
  }

  fs::path names_path(const StoredTable& table, fs::path values_path) const {
    if (options_.format == "npy") return values_path.replace_extension(".names.txt");
    return values_path.replace_filename(table.name + ".names.txt");
  }

  // Throws Error if there is a file at names_path() that the export may neither replace nor leave.
  // It may be the user's own, so it is replaced only if an earlier export's values lie beside it.
  // If the table has no names, the file would stay, and seem to name the rows of the new values.
  void check_names_file(const StoredTable& table, const fs::path& values_path) const {
    const fs::path path = names_path(table, values_path);
    if (options_.out.empty() || !fs::is_regular_file(path)) return;
    if (!RowLabels(model_, table).has_names()) {
      throw Error("the rows of table `" + table.name + "` have no names, but " + path.string() +
                  " would seem to hold them; remove it, or export to another folder with --out");
    }
    const auto has_sibling = [&](const std::string& name) {
      return fs::exists(path.parent_path() / name);
    };
    if (fs::exists(values_path) || has_sibling(table.name + ".npy") ||
        has_sibling(table.name + ".safetensors") || has_sibling("model.safetensors")) {
      return;
    }
    refuse_to_overwrite(path, "export to another folder with --out");
  }

  // Creates the file's folder. With a single file, --out may name the file instead of a folder.
  std::string output_path(bool single_file, const std::string& stem) const {
    std::string path = options_.out;
    if (path.empty()) {
      refuse_special_file(model_.run_folder() + "/export");
      path = model_.run_folder() + "/export/" + stem + extension();
    } else if (out_is_folder(single_file)) {
      path += (path.ends_with('/') ? "" : "/") + stem + extension();
    } else {
      path = follow_links(path);
    }
    const std::string folder = fs::path(path).parent_path();
    std::error_code error;
    if (!folder.empty()) fs::create_directories(folder, error);
    if (error) throw Error("cannot make the folder " + folder + ": " + error.message());
    return path;
  }

  void report(const std::string& path, const StoredTable& table) const {
    out_ << path << ": " << table.rows_in_shards() << " x " << table.columns << " floats, "
         << size_of(path) << "\n";
  }
  static std::string size_of(const std::string& path) { return human_bytes(fs::file_size(path)); }

  void write_npy(const TableContents& contents, const std::string& path) const {
    const uint64_t rows = contents.table.rows_in_shards();
    const std::string ids_path = fs::path(path).replace_extension(".ids.npy");
    std::optional<BufferedTextFile> ids;
    if (contents.table.sparse()) {
      if (fs::is_regular_file(ids_path) && !resembles_export(ids_path))
        refuse_to_overwrite(ids_path, "export to another folder with --out");
      ids.emplace(ids_path) << npy_header_of_ids(rows);
    }
    NpyWriter file(path, rows, contents.table.columns);
    contents.each_row([&](uint64_t id, std::span<const float> row) {
      file.write(row);
      if (ids) *ids << bytes_of(std::span(&id, 1));
    });
    // If the export ends between the two commits, older ids must not seem to name the new rows.
    std::error_code ignored;
    if (ids) fs::remove(ids_path, ignored);
    file.commit();
    if (!ids) return;
    ids->commit();
    out_ << ids_path << ": " << rows << " ids, " << size_of(ids_path) << "\n";
  }

  void write_names(const RowLabels& labels, const std::string& path) const {
    BufferedTextFile file(path);
    for (uint32_t r = 0; r < labels.rows(); ++r) file << labels.label(r) << "\n";
    file.commit();
    out_ << path << ": " << labels.rows() << " names, one per line, " << size_of(path) << "\n";
  }

  // Writes how the inputs of a neural net are standardised, which another program needs to use it.
  void write_inputs(const std::string& path) const {
    const std::vector<NetInput> inputs = net_inputs(model_);
    if (inputs.empty()) return;
    // The user has not chosen this name, and may have data under it.
    const std::string header = "input,mean,deviation";
    std::string first_line;
    if (fs::is_regular_file(path) && std::getline(std::ifstream(path), first_line) &&
        first_line != header) {
      refuse_to_overwrite(path, "export to another folder with --out");
    }
    BufferedTextFile file(path);
    file << header << "\n";
    for (const NetInput& i : inputs) {
      file << csv_field(i.name) << "," << i.mean << "," << i.deviation << "\n";
    }
    file.commit();
    out_ << path << ": mean and deviation of " << inputs.size() << " inputs, " << size_of(path)
         << "\n";
  }

  static void write_csv(const TableContents& contents, const std::string& path) {
    BufferedTextFile file(path);
    file << (contents.table.sparse() ? "id" : contents.labels.has_names() ? "name" : "row");
    // The header waits for the first row, because only a row verifies the number of columns.
    size_t named_columns = 0;
    contents.each_row([&](uint64_t id, std::span<const float> row) {
      while (named_columns < row.size()) file << ",v" << std::to_string(named_columns++);
      file << "\n" << csv_field(contents.label(id));
      for (const float v : row) file << "," << v;
    });
    file << "\n";
    file.commit();
  }

  // In the binary format, each row is the word, a space, the floats, and a newline that readers
  // skip, as in the output of word2vec itself. Returns how many names had to be changed.
  uint32_t write_word2vec(const TableContents& contents, const std::string& path) const {
    const bool binary = options_.format == "word2vec-binary";
    uint32_t changed = 0;
    BufferedTextFile file(path);
    file << std::to_string(contents.table.rows_in_shards()) << " "
         << std::to_string(contents.table.columns) << "\n";
    contents.each_row([&](uint64_t id, std::span<const float> row) {
      const std::string label = contents.label(id), word = word2vec_word(label);
      changed += word != label;
      file << word;
      if (binary) {
        file << " " << bytes_of(row);
      } else {
        for (const float v : row) file << " " << v;
      }
      file << "\n";
    });
    file.commit();
    return changed;
  }

  // Writes each table as a tensor of the same name, and the ids of a sparse one as NAME.ids. The
  // ids come first, which keeps them aligned.
  void write_safetensors(const std::vector<const StoredTable*>& tables, const std::string& path) {
    std::vector<TensorInfo> tensors;
    for (const StoredTable* t : tables) {
      if (t->sparse()) tensors.push_back({t->name + ".ids", DType::i64, {t->rows_in_shards()}});
    }
    for (const StoredTable* t : tables) {
      tensors.push_back({t->name, DType::f32, {t->rows_in_shards(), t->columns}});
    }
    SafetensorsWriter file(path, tensors,
                           {{"job", model_.manifest().job}, {"model", model_.manifest().model}});
    for (const StoredTable* t : tables) {
      if (!t->sparse()) continue;
      model_.each_row(*t, [&](uint64_t id, auto) { file.write(std::as_bytes(std::span(&id, 1))); });
    }
    for (const StoredTable* t : tables) {
      each_exported_row(model_, *t, [&](uint64_t, std::span<const float> row) { file.write(row); });
    }
    file.commit();
    out_ << path << ":";
    for (const StoredTable* t : tables) {
      out_ << " " << t->name << " " << t->rows_in_shards() << " x " << t->columns << ",";
    }
    out_ << " " << size_of(path) << "\n";
    for (const StoredTable* t : tables) {
      const RowLabels labels(model_, *t);
      if (labels.has_names()) {
        write_names(labels, names_path(*t, path));
      }
    }
  }

  const ModelReader& model_;
  const ExportOptions& options_;
  std::ostream& out_;
};

}  // namespace

void export_model(const ExportOptions& options, std::ostream& out) {
  static constexpr std::string_view kFormats[] = {"npy", "csv", "word2vec", "word2vec-binary",
                                                  "safetensors"};
  if (!std::ranges::contains(kFormats, options.format)) {
    throw Error("--to must be npy, csv, word2vec, word2vec-binary or safetensors, not `" +
                options.format + "`");
  }
  const ModelReader model(options.folder);
  Exporter(model, options, out).run();
}

}  // namespace hemiola
