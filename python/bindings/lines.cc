// Converts Python values to lines of text for the `hemiola` program, or to training data in memory.
// For speed, integers and plain words are formatted here. All other ids go to an encoder function
// from python/hemiola/_estimators/ids.py, which returns their escaped text.
#include <nanobind/ndarray.h>
#include <nanobind/stl/unique_ptr.h>

#include <algorithm>
#include <charconv>
#include <cmath>

#include "data/memory_data.h"
#include "models/user_items.h"
#include "python/bindings/parts.h"

namespace hemiola {
namespace {

template <class Number>
bool add_number(std::string& text, Number number) {
  char digits[32];
  text.append(digits, std::to_chars(digits, digits + sizeof digits, number).ptr - digits);
  return true;
}

// Appends nothing and returns false unless the id is a 64-bit integer or a plain ASCII word.
bool add_plain_id(std::string& text, PyObject* id) {
  if (PyLong_CheckExact(id)) {
    int overflow = 0;
    const long long number = PyLong_AsLongLongAndOverflow(id, &overflow);
    return overflow == 0 && add_number(text, number);
  }
  if (!PyUnicode_Check(id)) return false;
  Py_ssize_t size = 0;
  const char* const utf8 = PyUnicode_AsUTF8AndSize(id, &size);
  if (!utf8) PyErr_Clear();
  if (!utf8 || size != PyUnicode_GetLength(id)) return false;
  const std::string_view word(utf8, utf8 + size);
  const auto needs_escaping = [](char c) { return c <= ' ' || c == '\\'; };
  if (word.empty() || word[0] <= '%' || std::ranges::any_of(word, needs_escaping)) return false;
  text += word;
  return true;
}

void add_id(std::string& text, nb::handle id, nb::handle encoder) {
  if (add_plain_id(text, id.ptr())) return;
  const auto name = nb::cast<nb::bytes>(encoder(id));
  text.append(name.c_str(), name.size());
}

float rating_of(nb::handle rating) {
  const auto number = static_cast<float>(PyFloat_AsDouble(rating.ptr()));
  if (!std::isfinite(number) || (number == -1 && PyErr_Occurred())) {
    PyErr_Clear();
    throw Error(std::string("a rating must be a number, not ") + nb::repr(rating).c_str());
  }
  return number;
}

void add_rating(std::string& text, float number) {
  const bool is_integer =
      std::abs(number) < 1e6F && number == static_cast<float>(static_cast<int>(number));
  is_integer ? add_number(text, static_cast<int>(number)) : add_number(text, number);
}

template <class T>
using Numbers = nb::ndarray<const T, nb::ndim<1>, nb::c_contig>;
using Cells = std::vector<nb::object>;  // by column: a list, or Numbers<int64_t>

// Row by row, calls number(column, int64_t) for the cells of arrays and other(column, value,
// encoder) for those of lists. Error messages count the rows from `first_row` on.
template <class Number, class Other>
void for_each_cell(const Cells& columns, const nb::list& encoders, size_t first_row, Number number,
                   Other other) {
  const size_t rows = nb::len(columns.at(0));
  std::vector<const int64_t*> numbers;  // by column; nullptr if the column is a list
  for (const nb::object& column : columns) {
    if (nb::len(column) != rows || columns.size() > encoders.size())
      throw Error("a column is missing");
    numbers.push_back(
        PyList_Check(column.ptr()) ? nullptr : nb::cast<Numbers<int64_t>>(column, false).data());
  }
  size_t row = 0;
  try {
    for (; row < rows; ++row) {
      for (size_t c = 0; c < columns.size(); ++c) {
        if (numbers[c]) {
          number(c, numbers[c][row]);
        } else {
          other(c, PyList_GetItem(columns[c].ptr(), row), PyList_GetItem(encoders.ptr(), c));
        }
      }
    }
  } catch (const Error& error) {
    throw Error("row " + std::to_string(first_row + row) + ": " + error.what());
  } catch (const nb::python_error& error) {
    if (!error.matches(PyExc_ValueError)) throw;
    throw Error("row " + std::to_string(first_row + row) + ": " + nb::str(error.value()).c_str());
  }
}

nb::bytes format_rows(const Cells& columns, const nb::list& encoders, size_t first_row) {
  std::string text;
  const auto end_cell = [&](size_t c) { text += c + 1 < columns.size() ? '\t' : '\n'; };
  for_each_cell(
      columns, encoders, first_row, [&](size_t c, int64_t n) { add_number(text, n), end_cell(c); },
      [&](size_t c, nb::handle value, nb::handle encoder) {
        encoder.is_none() ? add_rating(text, rating_of(value)) : add_id(text, value, encoder);
        end_cell(c);
      });
  return nb::bytes(text.data(), text.size());
}

void add_events(MemoryData& data, const Cells& columns, const nb::list& encoders) {
  Ratings& to = data.ratings.train;
  const auto add = [&](size_t c, auto id) {
    c == 0 ? to.user.push_back(data.users.row_of(id)) : to.item.push_back(data.items.row_of(id));
  };
  std::string name;
  for_each_cell(
      columns, encoders, to.size(),
      [&](size_t c, int64_t n) { c < 2 ? add(c, n) : to.value.push_back(static_cast<float>(n)); },
      [&](size_t c, nb::handle value, nb::handle encoder) {
        if (c == 2) return to.value.push_back(rating_of(value));
        name.clear(), add_id(name, value, encoder), add(c, std::string_view(name));
      });
  // Without a column of ratings the events are clicks, which are stored as infinite ratings.
  while (to.size() < to.user.size()) to.value.push_back(INFINITY);
}

std::vector<float> scores_of_pairs(const Predictor& model, const Cells& columns,
                                   const nb::list& encoders, size_t first_row) {
  const auto& pairs = dynamic_cast<const UserItems&>(model);
  std::vector<float> scores;
  std::string names[2];
  const auto end_cell = [&](size_t c) {
    if (c == 0) return;
    scores.push_back(pairs.score(names[0], names[1]));
    names[0].clear(), names[1].clear();
  };
  for_each_cell(
      columns, encoders, first_row,
      [&](size_t c, int64_t n) { add_number(names[c], n), end_cell(c); },
      [&](size_t c, nb::handle value, nb::handle encoder) {
        add_id(names[c], value, encoder), end_cell(c);
      });
  return scores;
}

void borrow_examples(MemoryData& data, const nb::dict& arrays) {
  const auto find = [&]<class T>(const char* name, std::span<const T>& into) {
    if (!arrays.contains(name)) return;
    const auto array = nb::cast<Numbers<T>>(arrays[name], false);
    into = {array.data(), array.size()};
  };
  ExampleArrays& to = data.examples;
  find("length", to.length), find("index", to.index), find("label", to.label);
  find("weight", to.weight), find("value", to.value), find("wide_value", to.wide_value);
  find("wide_index", to.wide_index);
}

// Training consumes its data, so a second training needs a copy. Borrowed arrays stay shared.
std::unique_ptr<MemoryData> copy_of(const MemoryData& data) {
  auto copy = std::make_unique<MemoryData>();
  copy->users.append(data.users), copy->items.append(data.items);
  copy->ratings.train.value.append(data.ratings.train.value);
  copy->text = data.text;
  copy->examples = data.examples;
  return copy;
}

nb::bytes format_sentence(const nb::list& words, const nb::callable& encoder) {
  std::string text;
  for (const nb::handle word : words) add_id(text, word, encoder), text += ' ';
  text += '\n';
  return nb::bytes(text.data(), text.size());
}

}  // namespace

void bind_lines(nb::module_& m) {
  m.def("format_rows", format_rows).def("format_sentence", format_sentence);
  m.def("scores_of_pairs", scores_of_pairs);
  nb::class_<MemoryData>(m, "Memory")
      .def(nb::init<>())
      .def("copy", copy_of, nb::keep_alive<0, 1>())
      .def("add_events", add_events)
      .def("add_sentence",
           [](MemoryData& data, const nb::bytes& line) {
             add_sentence({line.c_str(), line.size()}, data.text);
           })
      .def("borrow_examples", borrow_examples, nb::keep_alive<1, 2>());
}

}  // namespace hemiola
