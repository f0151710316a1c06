// The methods of hemiola._core.Worker (worker.h), and the functions that go with it.
#include <nanobind/ndarray.h>
#include <nanobind/stl/optional.h>
#include <nanobind/stl/tuple.h>
#include <unistd.h>

#include <cstdio>

#include "hemiola/control/supervisor_link.h"
#include "hemiola/control/work_notes.h"
#include "hemiola/unstable/core/hash.h"
#include "hemiola/unstable/launch.h"
#include "hemiola/unstable/storage/manifest.h"
#include "python/bindings/worker.h"

namespace hemiola {
namespace {

using NamedNumbers = std::vector<std::pair<std::string, double>>;

std::vector<Metric> metrics_of(const NamedNumbers& pairs) {
  std::vector<Metric> metrics;
  for (const auto& [name, value] : pairs) metrics.push_back({name, value});
  return metrics;
}

using Self = PythonWorker&;
constexpr auto kSameValue = [](auto value) { return static_cast<uint64_t>(value); };

// The facts of a Python program say where each tensor of its model is in the replica. A replica is
// restored by position, so with other facts the weights would end up in the wrong tensors.
Description description_of(const std::map<std::string, double>& facts, uint64_t examples,
                           const std::string& text) {
  const auto require_same_facts = [facts](const Manifest& saved, bool) {
    if (facts.empty() || saved.facts.empty() || saved.facts == facts) return ResumeChoice{};
    throw Error(
        "the saved model has other trained parameters or buffers than this one; build and freeze "
        "the model as in the run that has saved it",
        ErrorCode::incompatible);
  };
  return {.facts = facts, .examples = examples, .text = text, .on_resume = require_same_facts};
}

struct ResultOwner {
  std::shared_ptr<JoinedRun> joined;
};

// Registers a C handler, because Python's `atexit` handlers cannot change the exit code.
void override_exit_code(int code) {
  static int exit_with = 0;
  exit_with = code;
  Py_AtExit([] {
    std::fflush(nullptr);
    ::_exit(exit_with);
  });
}

void join_job(PythonWorker* self, const std::string& name, const std::string& scheme, uint64_t seed,
              const std::string& folder, const std::optional<std::string>& resume,
              const std::vector<std::string>& settings, bool quiet, const std::string& events_file,
              bool handles_signals, nb::object fetch_checkpoint,
              const std::vector<SharedEventQueue>& listeners) {
  std::vector<std::shared_ptr<EventQueue>> queues;
  for (const SharedEventQueue& listener : listeners) queues.push_back(listener.queue);
  std::construct_at(self,
                    Config{.name = name,
                           .scheme = scheme,
                           .seed = seed,
                           .settings = settings,
                           .folder = folder,
                           .resume = resume,
                           .output = {.quiet = quiet,
                                      .terminal = ::isatty(STDOUT_FILENO) == 1,
                                      .events_file = events_file},
                           .handles_signals = handles_signals},
                    std::move(fetch_checkpoint), std::move(queues));
}

nb::list history_of(Self self) {
  nb::list records;
  for (const EpochRecord& record : self.history()) {
    nb::dict fields;
    fields["epoch"] = record.epoch;
    fields["seconds"] = record.seconds;
    fields["elapsed"] = record.elapsed;
    fields["loss"] = record.loss;
    fields["samples"] = record.samples;
    for (const Metric& metric : record.metrics) {
      if (!fields.contains(metric.name.c_str())) fields[metric.name.c_str()] = metric.value;
    }
    records.append(fields);
  }
  return records;
}

// False in a process that has joined after the end of the job, where finish() must succeed too.
std::tuple<bool, bool> leads_and_writes_at_end(Run& run) {
  try {
    return {run.is_leader(), run.is_writer()};
  } catch (const Error& error) {
    if (error.code() != ErrorCode::job_over) throw;
    return {false, false};
  }
}

using PythonFingerprint =
    std::tuple<std::string, std::string, uint64_t, std::vector<double>, double>;

void require_same(Self self, const std::vector<PythonFingerprint>& given) {
  using enum Fingerprint::Kind;
  std::vector<Fingerprint> fingerprints;
  for (const auto& [kind, name, hash, values, tolerance] : given) {
    fingerprints.push_back({kind == "code"      ? code
                            : kind == "weights" ? weights
                                                : example,
                            name, hash, values, tolerance});
  }
  self.call_for_effect([&](Run& run) { run.require_same(fingerprints); });
}

void bind_operations(nb::class_<PythonWorker>& worker) {
  worker.def("id", [](Self self) { return self.call(std::mem_fn(&Run::id)); })
      .def("workers", [](Self self) { return self.call(std::mem_fn(&Run::workers)); })
      .def("is_leader", [](Self self) { return self.call(std::mem_fn(&Run::is_leader)); })
      .def("is_writer", [](Self self) { return self.call(std::mem_fn(&Run::is_writer)); })
      .def("leads_and_writes_at_end", [](Self self) { return self.call(leads_and_writes_at_end); })
      .def("checkpoint", [](Self self) { self.call_for_effect(std::mem_fn(&Run::checkpoint)); })
      .def("save", [](Self self) { self.call_for_effect(std::mem_fn(&Run::save)); })
      .def("barrier", [](Self self) { self.call_for_effect(std::mem_fn(&Run::barrier)); })
      .def("has_state", [](Self self) { return self.call(std::mem_fn(&Run::has_state)); })
      .def("has_asked_to_join",
           [](Self self) { return self.call(std::mem_fn(&Run::has_asked_to_join)); })
      .def("admits_nodes", [](Self self) { return self.call(std::mem_fn(&Run::admits_nodes)); })
      .def("once", &PythonWorker::once)
      .def("state", &PythonWorker::state)
      .def("compare_state", &PythonWorker::compare_state)
      .def("replica", &PythonWorker::replica)
      .def("require_same", require_same)
      .def("history", history_of);
  worker.def("describe", [](Self self, const std::map<std::string, double>& facts,
                            uint64_t examples, const std::string& text) {
    self.call_for_effect([&](Run& run) { run.describe(description_of(facts, examples, text)); });
  });
  worker.def(
      "epochs",
      [](Self self, std::optional<int> count) {
        return self.open_loop([&](Run& run) { return run.epochs(count.value_or(Run::kEndless)); },
                              kSameValue);
      },
      nb::arg().none());
  worker.def("blocks", [](Self self, size_t count, size_t size, bool evaluates, bool shuffle,
                          const std::string& data) {
    const Purpose purpose = evaluates ? Purpose::evaluation : Purpose::training;
    return self.open_loop(
        [&](Run& run) { return run.blocks(count, size, {purpose, shuffle, data}); },
        [](Examples block) { return block.front(); });
  });
  worker.def("add", [](Self self, const std::vector<double>& terms, size_t first) {
    self.call_for_effect([&](Run& run) {
      for (size_t i = 0; i < terms.size(); ++i) run.add(terms[i], first + i);
    });
  });
  worker.def("step", [](Self self, size_t examples) {
    self.call_for_effect([&](Run& run) { run.step(examples); });
  });
  worker.def("seed", [](Self self) { return self.call([](Run& run) { return run.seed(); }); });
  worker.def("averages",
             [](Self self) { return self.call([](Run& run) { return run.averages(); }); });
  worker.def("compresses", [](Self self) { return self.call(std::mem_fn(&Run::compresses)); });
  worker.def("block_totals",
             [](Self self) { return self.call([](Run& run) { return run.totals().sums; }); });
  worker.def("sum", [](Self self, std::vector<double> values) {
    return self.call([&](Run& run) { return run.sum(std::move(values)); });
  });
  for (const auto& [name, method] : {std::pair("log", &Run::log), std::pair("plot", &Run::plot)}) {
    worker.def(name, [report = method](Self self, const NamedNumbers& pairs) {
      self.call_for_effect([&](Run& run) { (run.*report)(metrics_of(pairs)); });
    });
  }
  worker.def("finish", [](Self self) {
    const Result result = self.finish();
    return nb::make_tuple(result.seconds, result.nodes_lost, result.nodes_joined,
                          python_text(result.folder), result.took_part);
  });
}

void declare_exact_steps(Self self,
                         const std::vector<std::tuple<std::string, size_t, bool>>& tensors,
                         nb::object save, nb::object load, const nb::dict& checks,
                         uint32_t check_every, const std::string& precision,
                         const std::string& identity, const std::string& state_file,
                         nb::handle averaged) {
  if (precision != "fixed64" && precision != "float32") {
    throw Error("precision must be \"fixed64\" or \"float32\", not \"" + precision + "\"");
  }
  ExactModel model{
      .check_every = check_every,
      .precision = precision == "fixed64" ? SumPrecision::fixed64 : SumPrecision::float32,
      .identity = identity,
      .state_file = state_file};
  for (const auto& [name, size, is_mean] : tensors) model.tensors.push_back({name, size, is_mean});
  if (!averaged.is_none()) model.averaged = self.averaged_values(averaged);
  self.declare_exact_steps(std::move(model), std::move(save), std::move(load), checks);
}

// nanobind's own conversion of a shared_ptr would take the GIL when the engine drops its copy.
struct SharedDeviceLink {
  std::shared_ptr<DeviceLink> link;
};

struct SharedSummary {
  std::shared_ptr<DeviceLink::Summary> summary;
};

template <class Copy>
std::vector<Copy> take_without_gil(CopyQueue<Copy>& queue) {
  const nb::gil_scoped_release released;
  return queue.take();
}

nb::list take_downloads(const SharedDeviceLink& self) {
  nb::list requests;
  for (const auto& [first, to] : take_without_gil(self.link->downloads)) {
    nb::ndarray<nb::numpy, uint8_t> target(to.data(), {to.size()});
    requests.append(nb::make_tuple(first, target.cast(nb::rv_policy::reference)));
  }
  return requests;
}

// The arrays are not marked as read-only, because PyTorch has no such tensors.
nb::list take_uploads(const SharedDeviceLink& self) {
  using Results = std::shared_ptr<const float[]>;
  nb::list requests;
  for (const auto& [first, count, results] : take_without_gil(self.link->uploads)) {
    const nb::capsule owner(std::make_unique<Results>(results).release(), [](void* held) noexcept {
      std::default_delete<Results>()(static_cast<Results*>(held));
    });
    nb::ndarray<nb::numpy, float> values(const_cast<float*>(results.get() + first), {count}, owner);
    requests.append(
        nb::make_tuple(first, reinterpret_cast<uintptr_t>(results.get()), values.cast()));
  }
  return requests;
}

void bind_device_link(nb::module_& m, nb::class_<PythonWorker>& worker) {
  using Link = const SharedDeviceLink&;
  nb::class_<SharedSummary>(m, "MicroBatchSummary")
      .def("set", [](const SharedSummary& self, double weight, std::vector<double> values,
                     nb::handle largest, double seconds) {
        self.summary->set({weight, std::move(values),
                           std::vector(std::from_range, PythonArray<const float>(largest).all()),
                           seconds});
      });
  nb::class_<SharedDeviceLink>(m, "DeviceLink")
      .def(
          "make_summary",
          [](Link self, uint64_t number) { return SharedSummary{self.link->make_summary(number)}; })
      .def("take_results",
           [](Link self, const std::vector<size_t>& tensors) { self.link->take_results(tensors); })
      .def("take_downloads", take_downloads)
      .def("take_uploads", take_uploads)
      .def("end_download", [](Link self) { self.link->downloads.end_one(); })
      .def("end_upload", [](Link self) { self.link->uploads.end_one(); })
      .def("wait_until_idle",
           [](Link self) {
             const nb::gil_scoped_release released;
             self.link->downloads.wait_until_idle();
             self.link->uploads.wait_until_idle();
           })
      .def("close", [](Link self) {
        self.link->downloads.close();
        self.link->uploads.close();
      });
  m.def("dither",
        [] { return nb::bytes(DeviceSum::dither().data(), DeviceSum::dither().size_bytes()); });
  worker.def("device_link",
             [](Self self, nb::object begin, nb::object add, nb::object wait, size_t tensors) {
               return SharedDeviceLink{
                   self.device_link(std::move(begin), std::move(add), std::move(wait), tensors)};
             });
  worker.def("place_of_result", [](Self self, size_t tensors) {
    constexpr std::array kNames{"host", "device_results", "device_sums"};
    return self.call([&](Run&) {
      const StepTotals& totals = self.exact().totals();
      std::vector<bool> used(tensors);
      for (size_t t = 0; t < tensors; ++t) used[t] = !self.exact().result(t).empty();
      return std::tuple(kNames.at(std::to_underlying(totals.place)), used, totals.not_finite);
    });
  });
}

bool contribute(Self self, const nb::list& tensors, uint64_t examples, double weight,
                std::vector<double> values, const SharedDeviceLink* device) {
  std::list<PythonBuffer> buffers;
  Contribution contribution{.examples = examples, .weight = weight, .values = std::move(values)};
  if (device) contribution.device = device->link;
  for (const nb::handle tensor : tensors) {
    std::span<const float>& floats = contribution.tensors.emplace_back();
    if (tensor.is_none()) continue;
    const PythonBuffer& buffer = buffers.emplace_back(tensor);
    if (buffer.format() != "f" && buffer.format() != "<f") {
      throw Error("tensor " + std::to_string(contribution.tensors.size() - 1) +
                  " of a contribution is not float32; convert it first");
    }
    floats = {reinterpret_cast<const float*>(buffer.bytes().data()),
              buffer.bytes().size() / sizeof(float)};
  }
  return self.call([&](Run&) { return self.exact().contribute(contribution); });
}

void bind_exact_steps(nb::class_<PythonWorker>& worker) {
  worker
      .def("exact_steps", declare_exact_steps, nb::arg(), nb::arg(), nb::arg(), nb::arg(),
           nb::arg(), nb::arg(), nb::arg(), nb::arg(), nb::arg().none())
      .def("contribute", contribute, nb::arg(), nb::arg(), nb::arg(), nb::arg(), nb::arg().none());
  worker.def("steps", [](Self self, uint64_t count, const std::string& data) {
    return self.open_loop([&](Run&) { return self.exact().steps(count, data); }, kSameValue);
  });
  worker.def("micro_batches", [](Self self, uint32_t count, uint32_t most_at_once) {
    return self.open_loop([&](Run&) { return self.exact().micro_batches(count, most_at_once); },
                          kSameValue);
  });
  worker.def("result", [](Self self, size_t tensor) -> nb::object {
    const auto result = self.call([&](Run&) { return self.exact().result(tensor); });
    if (result.empty()) return nb::none();
    const nb::object owner = nb::cast(ResultOwner{self.owner_of_results()});
    return nb::ndarray<nb::numpy, float>(result.data(), {result.size()}, owner).cast();
  });
  worker.def("pinnable_memory", [](Self self) {
    const auto [sums, results] = self.call([&](Run&) { return self.exact().pinnable_memory(); });
    const nb::object owner = nb::cast(ResultOwner{self.owner_of_results()});
    return nb::make_tuple(
        nb::ndarray<nb::numpy, uint8_t>(sums.data(), {sums.size()}, owner).cast(),
        nb::ndarray<nb::numpy, float>(results.data(), {results.size()}, owner).cast());
  });
  worker.def("step_totals", [](Self self) {
    const StepTotals totals = self.call([&](Run&) { return self.exact().totals(); });
    return nb::make_tuple(totals.examples, totals.weight, totals.values);
  });
  worker.def("copy_model_at_break", [](Self self, bool copies) {
    self.call_for_effect([&](Run& run) { run.copy_model_at_break(copies); });
  });
  worker.def("show_progress_bar", [](Self self, bool shows) {
    self.call_for_effect([&](Run& run) { run.events().show_progress_bar(shows); });
  });
  worker.def("erase_progress_bar", [](Self self) {
    self.call_for_effect([](Run& run) { run.events().erase_progress_bar(); });
  });
  worker.def("upcoming", [](Self self) {
    nb::list upcoming;
    for (const auto& next : self.call([&](Run&) { return self.exact().upcoming(); })) {
      upcoming.append(nb::make_tuple(next.steps_ahead, next.index, next.count));
    }
    return upcoming;
  });
  worker.def("add_metrics", [](Self self, const NamedNumbers& pairs) {
    self.call_for_effect([&](Run&) { self.exact().add_metrics(metrics_of(pairs)); });
  });
  worker.def("add_own_time", [](Self self, const std::string& work, double seconds) {
    const OwnWork kind = work == "adding"    ? OwnWork::adding
                         : work == "copying" ? OwnWork::copying
                                             : OwnWork::checking;
    self.call_for_effect([&](Run&) { self.exact().add_own_time(kind, seconds); });
  });
  worker.def("end_epoch",
             [](Self self) { self.call_for_effect([&](Run&) { self.exact().end_epoch(); }); });
  const auto getter = [](auto method) {
    return
        [method](Self self) { return self.call([&](Run&) { return (self.exact().*method)(); }); };
  };
  worker.def("steps_done", getter(&ExactSteps::steps_done))
      .def("loop_number", getter(&ExactSteps::loop_number))
      .def("at_once", getter(&ExactSteps::at_once))
      .def("is_audit", getter(&ExactSteps::is_audit))
      .def("is_local", getter(&ExactSteps::is_local))
      .def("has_late_members", getter(&ExactSteps::has_late_members))
      .def("compressed_bits", getter(&ExactSteps::compressed_bits));
}

}  // namespace

void bind_run(nb::module_& m) {
  using nb::literals::operator""_a;
  nb::class_<ResultOwner>(m, "_ResultOwner");
  nb::class_<PythonWorker> worker(m, "Worker");
  worker
      .def("__init__", join_job, "name"_a, "scheme"_a, "seed"_a, "folder"_a, "resume"_a.none(),
           "settings"_a, "quiet"_a, "events_file"_a, "handles_signals"_a,
           "fetch_checkpoint"_a.none(), "event_queues"_a)
      .def("folder", [](Self self) { return python_text(self.folder()); })
      .def("next", &PythonWorker::next)
      .def("leave", &PythonWorker::leave)
      .def("callback_failed", &PythonWorker::callback_failed)
      .def("is_in_call", &PythonWorker::is_in_call)
      .def("close", &PythonWorker::close);
  worker.def("fail_job", [](Self self, const std::string& text, const std::string& code) {
    self.fail(Error(text, error_code_named(code)));
  });
  worker.def("fail_node",
             [](Self self, const std::string& text) { self.fail(std::runtime_error(text)); });
  bind_operations(worker);
  bind_exact_steps(worker);
  bind_device_link(m, worker);
  bind_tables(m, worker);

  m.def("hash_bytes", [](nb::handle object) {
    const PythonBuffer buffer(object);
    return hash_bytes(buffer.bytes());
  });
  m.def("exit_code", [](const std::string& code) { return exit_code(error_code_named(code)); });
  m.def("override_exit_code", override_exit_code);
  m.def("has_supervisor", has_supervisor);
  m.def("begin_to_await_code", [] {
    std::map<std::string, uint64_t> hashes;
    for (const Fingerprint& expected : begin_to_await_code()) hashes[expected.name] = expected.hash;
    return hashes;
  });
  m.def("launcher_setting_texts", [] {
    std::vector<std::string> texts;
    for (const NamedSetting& setting : launcher_settings())
      texts.push_back(setting.key + "=" + setting.text);
    return texts;
  });
  m.def("describe_work", [](const std::string& detail) { WorkReporter(0).describe(detail); });
  m.def("note_repeatable_work", [] { WorkReporter(0).set_in_collective(true); });
}

}  // namespace hemiola
