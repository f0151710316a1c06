// Python's values as lines that the program reads. Numbers and plain words are written here, for
// speed; python/hemiola/_ids.py spells all other ids.
#include <nanobind/ndarray.h>

#include <algorithm>
#include <charconv>
#include <cmath>

#include "python/bindings/parts.h"

namespace hemiola {
namespace {

template <class Number>
bool add_number(std::string& text, Number number) {
  char digits[32];
  text.append(digits, std::to_chars(digits, digits + sizeof digits, number).ptr - digits);
  return true;
}

// False: it is no usual id, and nothing was added.
bool add_plain(std::string& text, PyObject* id) {
  if (PyLong_CheckExact(id)) {
    int beyond = 0;
    const long long number = PyLong_AsLongLongAndOverflow(id, &beyond);
    return beyond == 0 && add_number(text, number);
  }
  if (!PyUnicode_Check(id) || !PyUnicode_IS_ASCII(id)) return false;
  const std::string_view word(static_cast<const char*>(PyUnicode_DATA(id)),
                              PyUnicode_GET_LENGTH(id));
  const auto is_odd = [](char c) { return c <= ' ' || c == '\\'; };
  if (word.empty() || word[0] <= '%' || std::ranges::any_of(word, is_odd)) return false;
  text += word;
  return true;
}

void add_id(std::string& text, nb::handle id, nb::handle spell) {
  if (add_plain(text, id.ptr())) return;
  const auto name = nb::cast<nb::bytes>(spell(id));
  text.append(name.c_str(), name.size());
}

void add_rating(std::string& text, nb::handle rating) {
  const auto number = static_cast<float>(PyFloat_AsDouble(rating.ptr()));
  if (!std::isfinite(number) || (number == -1 && PyErr_Occurred())) {
    PyErr_Clear();
    throw UserError(std::string("a rating must be a number, not ") + nb::repr(rating).c_str());
  }
  const bool whole =
      std::abs(number) < 1e6F && number == static_cast<float>(static_cast<int>(number));
  whole ? add_number(text, static_cast<int>(number)) : add_number(text, number);
}

using Numbers = nb::ndarray<const int64_t, nb::ndim<1>, nb::c_contig>;

nb::bytes records(const std::vector<nb::object>& columns, const nb::list& spell, size_t before) {
  const size_t rows = nb::len(columns.at(0));
  std::vector<const int64_t*> numbers;  // by column; nullptr: it is a list
  for (const nb::object& column : columns) {
    if (nb::len(column) != rows || columns.size() > spell.size())
      throw UserError("a column is missing");
    numbers.push_back(PyList_Check(column.ptr()) ? nullptr
                                                 : nb::cast<Numbers>(column, false).data());
  }
  std::string text;
  size_t row = 0;
  try {
    for (; row < rows; ++row) {
      for (size_t c = 0; c < columns.size(); ++c) {
        if (numbers[c]) {
          add_number(text, numbers[c][row]);
        } else {
          PyObject* const value = PyList_GET_ITEM(columns[c].ptr(), row);
          PyObject* const how = PyList_GET_ITEM(spell.ptr(), c);
          how == Py_None ? add_rating(text, value) : add_id(text, value, how);
        }
        text += c + 1 < columns.size() ? '\t' : '\n';
      }
    }
  } catch (const UserError& error) {
    throw UserError("row " + std::to_string(before + row) + ": " + error.what());
  } catch (const nb::python_error& error) {
    if (!error.matches(PyExc_ValueError)) throw;
    throw UserError("row " + std::to_string(before + row) + ": " + nb::str(error.value()).c_str());
  }
  return nb::bytes(text.data(), text.size());
}

nb::bytes sentence(const nb::list& words, const nb::callable& spell) {
  std::string text;
  for (const nb::handle word : words) add_id(text, word, spell), text += ' ';
  text += '\n';
  return nb::bytes(text.data(), text.size());
}

}  // namespace

void bind_lines(nb::module_& m) { m.def("records", records).def("sentence", sentence); }

}  // namespace hemiola
