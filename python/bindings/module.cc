#include <nanobind/stl/map.h>
#include <nanobind/stl/string.h>
#include <nanobind/stl/string_view.h>

#include "hemiola/unstable/io/untrusted.h"
#include "python/bindings/parts.h"

namespace hemiola {
namespace {

void translate_error(const std::exception_ptr& exception, void* type) {
  try {
    std::rethrow_exception(exception);
  } catch (const Error& error) {
    const nb::handle error_class(static_cast<PyObject*>(type));
    // It may quote a peer, and Python prints it as it is.
    const nb::object raised = error_class(python_text(replace_control_characters(error.what())));
    raised.attr("code") = to_string(error.code());
    PyErr_SetObject(error_class.ptr(), raised.ptr());
  }
}

}  // namespace
}  // namespace hemiola

NB_MODULE(_core, m) {
  nanobind::set_leak_warnings(false);  // a daemon thread may hold a model when Python ends
  nanobind::exception<hemiola::Error>(m, "Error", PyExc_ValueError);
  m.attr("Error").attr("code") = "invalid_input";  // translate_error() sets it for C++ errors
  nanobind::register_exception_translator(hemiola::translate_error, m.attr("Error").ptr());
  m.attr("version") = HEMIOLA_VERSION;
  hemiola::bind_arrow(m);
  hemiola::bind_lines(m);
  hemiola::bind_models(m);
  hemiola::bind_train(m);
  hemiola::bind_reports(m);
  hemiola::bind_run(m);
  hemiola::bind_saved_tables(m);
}
