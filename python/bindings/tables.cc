// The methods of hemiola._core.Worker for tables and samplers.
//
// A pull or a push evicts the interpreter from the CPU's caches, which makes each line of Python
// around it expensive. So these calls take the script's arguments unchecked. If those need
// conversion, they return None or false, and Python converts or rejects them.
#include <nanobind/ndarray.h>
#include <nanobind/stl/optional.h>
#include <nanobind/stl/tuple.h>
#include <nanobind/stl/vector.h>

#include <algorithm>
#include <cstring>
#include <deque>
#include <utility>

#include "hemiola/core/random.h"
#include "hemiola/unstable/core/hash.h"
#include "hemiola/unstable/kernels/vec.h"
#include "python/bindings/worker.h"

namespace hemiola {
namespace {

using Ids = PythonArray<const int64_t>;
using Floats = PythonArray<const float>;

// The kind of initialiser, its two numeric parameters, and the array for the kind "values".
using InitFields = std::tuple<std::string, double, double, nb::object>;
// The fields of RowOptimizer in their order.
using OptimizerFields = std::tuple<std::string, float, float, float, float, float>;

struct NumPy {
  nb::object module = nb::module_::import_("numpy");
  nb::object ndarray = module.attr("ndarray"), empty = module.attr("empty");
  nb::object int64 = module.attr("dtype")("int64"), float32 = module.attr("dtype")("float32");
  nb::object dtype_name = nb::steal(PyUnicode_InternFromString("dtype"));
};

std::vector<float> copy_of(nb::handle array) {
  const Floats floats(array);
  return {floats.all().begin(), floats.all().end()};
}

Init init_from(const InitFields& fields) {
  const auto& [kind, first, second, array] = fields;
  if (kind == "values") return hemiola::values(copy_of(array));
  if (kind == "normal") return normal(first);
  return kind == "uniform" ? uniform(first, second) : constant(first);
}

RowOptimizer optimizer_from(const OptimizerFields& fields) {
  using enum RowOptimizer::Kind;
  const std::map<std::string, RowOptimizer::Kind> kinds = {{"add", add},
                                                           {"sgd", sgd},
                                                           {"adagrad", adagrad},
                                                           {"rowwise_adagrad", rowwise_adagrad},
                                                           {"adam", adam}};
  const auto& [kind, learning_rate, weight_decay, epsilon, beta1, beta2] = fields;
  return {kinds.at(kind), learning_rate, weight_decay, epsilon, beta1, beta2};
}

size_t declare_table(PythonWorker& self, const std::string& name, uint64_t rows, uint64_t dim,
                     const InitFields& init, const OptimizerFields& optimizer, uint32_t partitions,
                     bool exactly_once, uint64_t admit_after, uint64_t expire_after) {
  const TableShape shape{.rows = rows,
                         .dim = dim,
                         .init = init_from(init),
                         .optimizer = optimizer_from(optimizer),
                         .partitions = partitions,
                         .exactly_once = exactly_once,
                         .admit_after = admit_after,
                         .expire_after = expire_after};
  return self.call([&](Run& run) {
    self.tables().push_back(run.table(name, shape));
    return self.tables().size() - 1;
  });
}

void initial_rows(const InitFields& init, uint64_t seed, uint64_t number, uint32_t dim,
                  nb::handle id_array, nb::handle row_array) {
  TableSpec spec{.row_length = dim, .init = init_from(init).rule};
  if (spec.init.kind == Initialiser::Kind::given) throw nb::value_error("`init` is an array");
  spec.init.seed = mix(seed, number);
  const PythonArray<const uint64_t> ids(id_array);
  const PythonArray<float> out(row_array);
  const std::span<float> rows = out.exactly(ids.all().size() * dim);
  for (size_t i = 0; i < ids.all().size(); ++i) {
    initialise_row(spec, Key{ids.all()[i]}, rows.subspan(i * dim, dim));
  }
}

// Rows are too short to be worth a call of memcpy. The compiler inlines copies of a constant size.
void copy_row(std::span<const float> row, float* to) {
  constexpr size_t kLine = 16;
  size_t at = 0;
  for (; at + kLine <= row.size(); at += kLine)
    std::memcpy(to + at, &row[at], sizeof(float[kLine]));
  if (at < row.size()) std::memcpy(to + at, &row[at], row.subspan(at).size_bytes());
}

// Views an argument that needs no conversion: a NumPy array of T that is contiguous and aligned.
template <class T>
class ReadyArray {
 public:
  ReadyArray(nb::handle object, const NumPy& numpy, nb::handle dtype) {
    is_ready_ = object.type().is(numpy.ndarray) && object.attr(numpy.dtype_name).is(dtype) &&
                PyObject_GetBuffer(object.ptr(), &view_, PyBUF_C_CONTIGUOUS) == 0;
    if (!is_ready_) PyErr_Clear();
    is_ready_ = is_ready_ && reinterpret_cast<uintptr_t>(view_.buf) % sizeof(T) == 0;
  }
  ~ReadyArray() { PyBuffer_Release(&view_); }
  ReadyArray(const ReadyArray&) = delete;

  explicit operator bool() const { return is_ready_; }
  std::span<const T> all() const { return {static_cast<T*>(view_.buf), view_.len / sizeof(T)}; }
  std::span<const Py_ssize_t> shape() const { return {view_.shape, view_.shape + view_.ndim}; }

 private:
  Py_buffer view_{};
  bool is_ready_ = false;
};

nb::object array_for(const ReadyArray<int64_t>& ids, size_t dim, const NumPy& numpy) {
  nb::list shape;
  for (const Py_ssize_t length : ids.shape()) shape.append(length);
  shape.append(dim);
  return numpy.empty(shape, numpy.float32);
}

// The engine gives each distinct row once, whereas an array needs a row for every id.
void copy_rows(const Pulled& rows, size_t first, size_t count, const PythonArray<float>& out) {
  if (count == 0) return;
  if (first > rows.size() || count > rows.size() - first) throw nb::index_error("too few rows");
  const size_t dim = rows[0].size();
  float* const to = out.exactly(count * dim).data();
  for (size_t i = 0; i < count; ++i) copy_row(rows[first + i], to + i * dim);
}

// Adds the rows of each bag to its sum. The bags follow each other from the row `first` on.
void sum_bags(const Pulled& rows, size_t first, nb::handle length_array, nb::handle sum_array) {
  if (rows.size() == 0) return;
  const Ids lengths(length_array);
  const PythonArray<float> out(sum_array);
  const size_t dim = rows[0].size();
  float* sum = out.exactly(lengths.all().size() * dim).data();
  const auto add = vec().add;
  for (const int64_t length : lengths.all()) {
    if (first > rows.size() || static_cast<size_t>(length) > rows.size() - first)
      throw nb::index_error("too few rows");
    for (const size_t end = first + static_cast<size_t>(length); first < end; ++first)
      add(sum, rows[first].data(), dim);
    sum += dim;
  }
}

nb::object pull_rows(PythonWorker& self, const NumPy& numpy, size_t table, size_t dim,
                     nb::handle id_array) {
  const ReadyArray<int64_t> ids(id_array, numpy, numpy.int64);
  if (!ids) return nb::none();
  nb::object result = array_for(ids, dim, numpy);
  const PythonArray<float> out(result);
  self.call_for_effect([&](Run&) { self.tables().at(table).pull_into(ids.all(), out.all()); });
  return result;
}

// A table's number, its `dim`, and ids.
using PullPart = std::tuple<size_t, size_t, nb::object>;

nb::object pull_tables(PythonWorker& self, const NumPy& numpy, const std::vector<PullPart>& parts,
                       bool is_lookup) {
  std::deque<ReadyArray<int64_t>> ids;
  std::deque<PythonArray<float>> outs;
  nb::list results;
  for (const auto& [table, dim, id_array] : parts) {
    if (!ids.emplace_back(id_array, numpy, numpy.int64)) return nb::none();
    const nb::object result = array_for(ids.back(), dim, numpy);
    outs.emplace_back(result);
    results.append(result);
  }
  self.call_for_effect([&](Run& run) {
    std::vector<TableKeys> keys;
    for (size_t i = 0; i < parts.size(); ++i)
      keys.push_back({self.tables().at(std::get<0>(parts[i])), ids[i].all()});
    const std::vector<Pulled> rows = is_lookup ? run.lookup(keys) : run.pull(keys);
    for (size_t i = 0; i < parts.size(); ++i) copy_rows(rows[i], 0, rows[i].size(), outs[i]);
  });
  return results;
}

bool can_push(const ReadyArray<int64_t>& ids, const ReadyArray<float>& updates, size_t dim) {
  return ids && updates && updates.shape().size() == ids.shape().size() + 1 &&
         std::ranges::equal(ids.shape(), updates.shape().first(ids.shape().size())) &&
         std::cmp_equal(updates.shape().back(), dim);
}

// Returns false, and pushes nothing, if the arguments are not ready or an addition is not finite.
// The engine checks gradients at once, but additions only when the row is sent or saved.
bool push_rows(PythonWorker& self, const NumPy& numpy, size_t table, size_t dim, bool adds,
               nb::handle id_array, nb::handle update_array) {
  const ReadyArray<int64_t> ids(id_array, numpy, numpy.int64);
  const ReadyArray<float> updates(update_array, numpy, numpy.float32);
  if (!can_push(ids, updates, dim)) return false;
  return self.call([&](Run&) {
    if (adds && !vec().all_finite(updates.all().data(), updates.all().size())) return false;
    self.tables().at(table).push(ids.all(), updates.all());
    return true;
  });
}

// The arguments of push_rows() for one table.
using PushPart = std::tuple<size_t, size_t, bool, nb::object, nb::object>;

// Returns false, and pushes nothing, if push_rows() would do so for any part.
bool push_tables(PythonWorker& self, const NumPy& numpy, const std::vector<PushPart>& parts) {
  std::deque<ReadyArray<int64_t>> ids;
  std::deque<ReadyArray<float>> updates;
  for (const auto& [table, dim, adds, id_array, update_array] : parts) {
    ids.emplace_back(id_array, numpy, numpy.int64);
    updates.emplace_back(update_array, numpy, numpy.float32);
    if (!can_push(ids.back(), updates.back(), dim)) return false;
  }
  return self.call([&](Run& run) {
    std::vector<TableUpdates> pushes;
    for (size_t i = 0; i < parts.size(); ++i) {
      const auto& [table, dim, adds, id_array, update_array] = parts[i];
      const std::span<const float> floats = updates[i].all();
      if (adds && !vec().all_finite(floats.data(), floats.size())) return false;
      pushes.push_back({self.tables().at(table), ids[i].all(), floats});
    }
    run.push(pushes);
    return true;
  });
}

// Each part is a table's number and an array of int64.
using IdParts = std::vector<std::tuple<size_t, nb::object>>;

template <class Work>
auto call_with_keys(PythonWorker& self, const IdParts& parts, const Work& work) {
  std::deque<Ids> ids;
  for (const auto& [table, id_array] : parts) ids.emplace_back(id_array);
  return self.call([&](Run& run) {
    std::vector<TableKeys> keys;
    for (size_t i = 0; i < parts.size(); ++i)
      keys.push_back({self.tables().at(std::get<0>(parts[i])), ids[i].all()});
    return work(run, keys);
  });
}

void prefetch_tables(PythonWorker& self, const IdParts& parts, uint32_t steps) {
  call_with_keys(self, parts,
                 [&](Run& run, auto& keys) { return run.prefetch(keys, steps), true; });
}

// Leaves the rows in the engine's buffers, for a caller that may only need their sums.
std::vector<Pulled> pull_buffers(PythonWorker& self, const IdParts& parts) {
  return call_with_keys(self, parts, [](Run& run, auto& keys) { return run.pull(keys); });
}

nb::ndarray<nb::numpy, int64_t> id_array_of(std::vector<int64_t> ids) {
  using Owned = std::vector<int64_t>;
  auto owned = std::make_unique<Owned>(std::move(ids));
  owned->reserve(1);  // an array needs an address even if it is empty
  const nb::capsule owner(
      owned.get(), [](void* p) noexcept { std::default_delete<Owned>()(static_cast<Owned*>(p)); });
  Owned& kept = *owned.release();
  return {kept.data(), {kept.size()}, owner};
}

std::string_view utf8_of(PyObject* string) {
  Py_ssize_t size = 0;
  char* bytes = nullptr;
  if (PyUnicode_Check(string)) {
    if (const char* text = PyUnicode_AsUTF8AndSize(string, &size)) return {text, text + size};
  } else if (PyBytes_AsStringAndSize(string, &bytes, &size) == 0) {
    return {bytes, bytes + size};
  }
  throw nb::python_error();
}

void hash_strings(const nb::list& strings, nb::handle id_array) {
  const PythonArray<uint64_t> out(id_array);
  const std::span<uint64_t> ids = out.exactly(strings.size());
  for (size_t i = 0; i < ids.size(); ++i) ids[i] = hash_bytes(utf8_of(strings[i].ptr()));
}

}  // namespace

void bind_tables(nb::module_& m, nb::class_<PythonWorker>& worker) {
  nb::class_<NumPy>(m, "NumPy").def(nb::init<>());
  nb::class_<Pulled>(m, "Pulled")
      .def("copy_rows",
           [](const Pulled& rows, size_t first, size_t count, nb::handle out) {
             copy_rows(rows, first, count, PythonArray<float>(out));
           })
      .def("sum_bags", sum_bags);
  worker.def("table", declare_table)
      .def("pull", pull_rows, nb::arg(), nb::arg(), nb::arg(), nb::arg().none())
      .def("push", push_rows, nb::arg(), nb::arg(), nb::arg(), nb::arg(), nb::arg().none(),
           nb::arg().none())
      .def("pull_tables", pull_tables)
      .def("pull_buffers", pull_buffers)
      .def("push_tables", push_tables)
      .def("prefetch_tables", prefetch_tables);
  worker.def("set_learning_rate", [](PythonWorker& self, size_t table, double rate) {
    self.call_for_effect([&](Run&) { self.tables().at(table).set_learning_rate(rate); });
  });
  worker.def("count_rows", [](PythonWorker& self, size_t table) {
    return self.call([&](Run& run) { return run.count_rows(self.tables().at(table)); });
  });
  worker.def("owned_keys", [](PythonWorker& self, size_t table) {
    return id_array_of(
        self.call([&](Run& run) { return run.owned_keys(self.tables().at(table)); }));
  });
  worker.def("sampler", [](PythonWorker& self, size_t table, nb::handle array) {
    std::vector<float> weights = copy_of(array);
    return self.call([&](Run& run) {
      self.samplers().push_back(run.sampler(self.tables().at(table), std::move(weights)));
      return self.samplers().size() - 1;
    });
  });
  worker.def(
      "draw",
      [](PythonWorker& self, size_t sampler, uint32_t count, std::optional<uint64_t> seed) {
        return id_array_of(
            self.call([&](Run&) { return self.samplers().at(sampler).draw(count, seed); }));
      },
      nb::arg(), nb::arg(), nb::arg().none());
  m.def("hash_strings", hash_strings);
  m.def("initial_rows", initial_rows);
}

}  // namespace hemiola
