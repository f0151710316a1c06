// Reads tables in place through Arrow's C stream interface, a batch of rows at a time. It follows
// Arrow's specifications "C data interface", "C stream interface" and "Columnar format".
#include <algorithm>
#include <cmath>
#include <cstdio>
#include <cstring>

#include "python/bindings/parts.h"

namespace hemiola {
namespace {

// These have the layouts of Arrow's ArrowSchema, ArrowArray and ArrowArrayStream.
struct Schema {
  const char *format, *name, *metadata;
  int64_t flags, n_children;
  Schema **children, *dictionary;
  void (*release)(Schema*);
  void* private_data;
};

struct Array {
  int64_t length, null_count, offset, n_buffers, n_children;
  const char** buffers;
  Array **children, *dictionary;
  void (*release)(Array*);
  void* private_data;

  template <class T>
  T get(int64_t i) const {
    T value;
    std::memcpy(&value, buffers[1] + i * sizeof value, sizeof value);
    return value;
  }
  bool bit(int buffer, int64_t i) const { return (buffers[buffer][i / 8] >> (i % 8)) & 1; }
  int64_t begin(bool large, int64_t i) const { return large ? get<int64_t>(i) : get<int32_t>(i); }
};

struct Stream {
  int (*get_schema)(Stream*, Schema*);
  int (*get_next)(Stream*, Array*);
  const char* (*get_last_error)(Stream*);
  void (*release)(Stream*);
  void* private_data;
};

// Here and below, `i` counts from the beginning of the buffers, so it includes the array's offset.
// Returns an invalid object if the column's type is not numeric.
nb::object number_at(const char* format, const Array& a, int64_t i) {
  switch (format[0]) {
    case 'b':
      return nb::bool_(a.bit(1, i));
    case 'c':
      return nb::int_(int{a.get<int8_t>(i)});
    case 'C':
      return nb::int_(int{a.get<uint8_t>(i)});
    case 's':
      return nb::int_(a.get<int16_t>(i));
    case 'S':
      return nb::int_(a.get<uint16_t>(i));
    case 'i':
      return nb::int_(a.get<int32_t>(i));
    case 'I':
      return nb::int_(a.get<uint32_t>(i));
    case 'l':
      return nb::int_(a.get<int64_t>(i));
    case 'L':
      return nb::int_(a.get<uint64_t>(i));
    case 'e':
      return nb::module_::import_("struct").attr("unpack")("<e",
                                                           nb::bytes(a.buffers[1] + 2 * i, 2))[0];
    case 'f':
      return nb::float_(a.get<float>(i));
    case 'g':
      return nb::float_(a.get<double>(i));
  }
  int scale = 0, bits = 128;
  if (format[0] != 'd' || std::sscanf(format, "d:%*d,%d,%d", &scale, &bits) < 1) return {};
  const nb::bytes bytes(a.buffers[1] + i * (bits / 8), bits / 8);
  const nb::object unscaled =
      nb::int_(0).attr("from_bytes")(bytes, "little", nb::arg("signed") = true);
  return scale == 0 ? unscaled : unscaled / nb::float_(std::pow(10.0, scale));
}

std::string_view bytes_at(const char* format, const Array& a, int64_t i) {
  if (format[0] == 'w') {
    const size_t width = std::strtoul(format + 2, nullptr, 10);
    return {a.buffers[1] + i * width, width};
  }
  // A view has 16 bytes: a length, and then either the value itself if it has at most 12 bytes, or
  // a prefix, a buffer's index and an offset.
  if (format[0] == 'v') {
    const auto part = [&](int n) { return a.get<uint32_t>(4 * i + n); };
    return {part(0) <= 12 ? a.buffers[1] + 16 * i + 4 : a.buffers[2 + part(2)] + part(3), part(0)};
  }
  const bool large = format[0] == 'U' || format[0] == 'Z';
  return {a.buffers[2] + a.begin(large, i), a.buffers[2] + a.begin(large, i + 1)};
}

nb::object cell(const Schema& type, const Array& a, int64_t row) {
  const int64_t i = a.offset + row;
  const std::string_view format = type.format;
  const bool may_have_nulls = a.null_count != 0 && a.n_buffers > 0 && !format.starts_with("+u");
  if (format == "n" || (may_have_nulls && a.buffers[0] && !a.bit(0, i))) return nb::none();
  if (const nb::object number = number_at(type.format, a, i); number.is_valid()) {
    return type.dictionary ? cell(*type.dictionary, *a.dictionary, nb::cast<int64_t>(number))
                           : number;
  }
  if (std::strchr("uUzZvw", format[0])) {
    const std::string_view text = bytes_at(type.format, a, i);
    if (format.back() == 'u' || format == "U") return python_text(text);
    return nb::bytes(text.data(), text.size());
  }
  if (format != "+l" && format != "+L") {
    throw Error("the column `" + std::string(type.name ? type.name : "") +
                "` holds neither numbers nor text; leave it out, or cast it to text");
  }
  nb::list list;
  for (int64_t at = a.begin(format == "+L", i); at < a.begin(format == "+L", i + 1); ++at) {
    list.append(cell(*type.children[0], *a.children[0], at));
  }
  return list;
}

// A stream whose type is not a struct is treated as a table with one column.
class ArrowRows {
 public:
  explicit ArrowRows(nb::object capsule)
      : capsule_(std::move(capsule)),
        stream_(static_cast<Stream*>(PyCapsule_GetPointer(capsule_.ptr(), "arrow_array_stream"))) {
    if (!stream_) throw nb::python_error();
    check(stream_->get_schema(stream_, &schema_));
    is_table_ = std::string_view(schema_.format) == "+s";
  }
  ArrowRows(const ArrowRows&) = delete;
  ~ArrowRows() {
    if (batch_.release) batch_.release(&batch_);
    if (schema_.release) schema_.release(&schema_);
  }

  std::vector<std::string> names() const {
    std::vector<std::string> all;
    for (int64_t c = 0; c < (is_table_ ? schema_.n_children : 1); ++c) {
      all.emplace_back(type(c).name ? type(c).name : "");
    }
    return all;
  }

  nb::list next(const std::vector<int64_t>& columns, int64_t max_rows) {
    nb::list all;
    for (; next_row_ == batch_.length; next_row_ = 0) {
      if (batch_.release) batch_.release(&batch_);
      batch_ = {}, next_row_ = 0;
      check((nb::gil_scoped_release(), stream_->get_next(stream_, &batch_)));
      if (!batch_.release) return all;
    }
    const int64_t end = std::min(batch_.length, next_row_ + max_rows);
    for (const int64_t c : columns) {
      nb::list cells;
      for (int64_t row = next_row_; row < end; ++row) {
        cells.append(is_table_ ? cell(type(c), *batch_.children[c], batch_.offset + row)
                               : cell(schema_, batch_, row));
      }
      all.append(cells);
    }
    next_row_ = end;
    return all;
  }

 private:
  const Schema& type(int64_t c) const { return is_table_ ? *schema_.children[c] : schema_; }
  void check(int error) const {
    if (error == 0) return;
    const char* reason = stream_->get_last_error(stream_);
    throw Error(std::string("cannot read the table: ") + (reason ? reason : std::strerror(error)));
  }

  const nb::object capsule_;  // owns the stream
  Stream* const stream_;
  Schema schema_{};
  bool is_table_ = false;
  Array batch_{};
  int64_t next_row_ = 0;  // the first row of batch_ that has not been returned yet
};

}  // namespace

void bind_arrow(nb::module_& m) {
  nb::class_<ArrowRows>(m, "ArrowRows")
      .def(nb::init<nb::object>())
      .def("names", &ArrowRows::names)
      .def("next", &ArrowRows::next);
}

}  // namespace hemiola
