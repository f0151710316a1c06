#include "python/bindings/worker.h"

#include <unistd.h>

#include <utility>

namespace hemiola {

ErrorCode error_code_named(std::string_view name) {
  for (int i = 0; i <= static_cast<int>(kLastErrorCode); ++i) {
    if (to_string(static_cast<ErrorCode>(i)) == name) return static_cast<ErrorCode>(i);
  }
  return ErrorCode::job_failed;
}

PythonWorker::Call::Call(PythonWorker& worker) : worker_(worker) {
  if (!worker.joined_) throw Error("this run has ended");
  if (worker.depth_ > 0 && worker.caller_ != std::this_thread::get_id()) {
    throw Error("two threads are using the same Run at once; use it from only one thread");
  }
  worker.raise_callback_failure();
  worker.caller_ = std::this_thread::get_id();
  ++worker.depth_;
}

PythonWorker::Call::~Call() {
  if (--worker_.depth_ == 0) worker_.release_saved_parts();
}

template <class Callback>
auto PythonWorker::call_back(const Callback& callback) {
  const nb::gil_scoped_acquire acquired;
  try {
    if (!callback_failed_) return callback();
  } catch (...) {
    callback_failed_ = true;
    callback_failure_ = std::current_exception();
  }
  if (is_leaving_loop_) return decltype(callback())();
  throw std::runtime_error("a Python callback raised an exception");
}

void PythonWorker::raise_callback_failure() {
  if (callback_failure_) std::rethrow_exception(std::exchange(callback_failure_, nullptr));
}

PythonWorker::PythonWorker(Config config, nb::object fetch_checkpoint,
                           std::vector<std::shared_ptr<EventQueue>> queues)
    : process_(::getpid()) {
  if (!fetch_checkpoint.is_none()) {
    config.fetch_checkpoint = [fetch = keep(std::move(fetch_checkpoint))] {
      const nb::gil_scoped_acquire acquired;
      try {
        return nb::cast<std::string>(fetch());
      } catch (const nb::python_error& error) {
        const nb::object code = nb::getattr(error.value(), "code", nb::str("unavailable"));
        throw Error(nb::str(error.value()).c_str(), error_code_named(nb::str(code).c_str()));
      }
    };
  }
  config.listener = [folder = folder_, queues = std::move(queues)](const RunEvent& event) {
    if (const auto* started = std::get_if<RunStarted>(&event)) {
      const std::lock_guard lock(folder->mutex);
      folder->path = started->folder;
    }
    for (const auto& queue : queues) {
      queue->push(to_json_line(event), std::holds_alternative<Progress>(event));
    }
  };
  // A forked child has none of the engine's threads, and must not touch its parent's job.
  const auto destroy_in_this_process = [process = process_](JoinedRun* joined) {
    if (::getpid() == process) std::default_delete<JoinedRun>()(joined);
  };
  const nb::gil_scoped_release released;
  joined_.reset(std::make_unique<JoinedRun>(config).release(), destroy_in_this_process);
}

PythonWorker::~PythonWorker() {
  if (::getpid() == process_) close();
}

std::optional<uint64_t> PythonWorker::next(uint64_t loop) {
  return call([&](Run&) { return joined_->loops.at(loop)(); });
}

void PythonWorker::leave(uint64_t loop) {
  if (!joined_) return;
  if (depth_ > 0 && caller_ != std::this_thread::get_id()) return;  // finish() closes the loop
  const bool was_leaving = std::exchange(is_leaving_loop_, true);
  caller_ = std::this_thread::get_id();  // so that no other thread begins a call meanwhile
  ++depth_;
  {
    const nb::gil_scoped_release released;
    joined_->loops.extract(loop);
  }
  if (--depth_ == 0) release_saved_parts();
  is_leaving_loop_ = was_leaving;
}

void PythonWorker::leave_all_loops() {
  while (joined_ && !joined_->loops.empty() && depth_ == 0) leave(joined_->loops.rbegin()->first);
}

void PythonWorker::state(const std::string& name, nb::object save, nb::object load) {
  const auto to_bytes = [this, function = keep(std::move(save))] {
    return call_back([&] {
      const auto bytes = nb::cast<nb::bytes>(function());
      return std::string(bytes.c_str(), bytes.size());
    });
  };
  const auto from_bytes = [this, function = keep(std::move(load))](std::string_view bytes) {
    call_back([&] { function(nb::bytes(bytes.data(), bytes.size())); });
  };
  call_for_effect([&](Run& run) { run.state(name, to_bytes, from_bytes); });
}

void PythonWorker::compare_state(nb::object fingerprints) {
  const auto take = [this, function = keep(std::move(fingerprints))](uint64_t steps) {
    return call_back([&] {
      std::vector<Fingerprint> all;
      for (const nb::handle one : function(steps)) {
        all.push_back({.name = nb::cast<std::string>(one[0]),
                       .hash = nb::cast<uint64_t>(one[1]),
                       .values = nb::cast<std::vector<double>>(one[2]),
                       .tolerance = nb::cast<double>(one[3])});
      }
      return all;
    });
  };
  call_for_effect([&](Run& run) { run.compare_state(take); });
}

void PythonWorker::once(nb::handle function) {
  const auto action = [&] {
    const auto disk_error = call_back([&] { return nb::cast<std::string>(function()); });
    if (!disk_error.empty()) throw Error(disk_error, ErrorCode::disk_full);
  };
  call_for_effect([&](Run& run) { run.once(action); });
}

void PythonWorker::replica(const std::string& name, nb::handle averaged) {
  const AveragedValues memory = averaged_values(averaged);
  call_for_effect([&](Run& run) { run.replica(name, memory); });
}

AveragedValues PythonWorker::averaged_values(nb::handle averaged) {
  const auto copy_of = [&](const char* name) -> AveragedValues::Copy {
    nb::object object = averaged.attr(name);
    if (object.is_none()) return {};
    return [this, function = keep(std::move(object))](size_t first, size_t count) {
      call_back([&] { function(first, count); });
    };
  };
  return {replicas_.emplace_back(averaged.attr("values")).all(),
          nb::cast<size_t>(averaged.attr("statistics")), copy_of("copy_from_model"),
          copy_of("copy_to_model"), copy_of("add_to_model")};
}

// The engine's threads do not have the GIL, so they must never drop the last reference.
void PythonWorker::release_saved_parts() {
  std::erase_if(saved_parts_, [](const SavedPart& part) { return part.buffer.use_count() == 1; });
}

void PythonWorker::declare_exact_steps(ExactModel model, nb::object save, nb::object load,
                                       const nb::dict& checks) {
  model.save = [this, function = keep(std::move(save))] {
    return call_back([&] {
      std::vector<std::span<const std::byte>> parts;
      for (const nb::handle part : function()) {
        const auto buffer = std::make_shared<PythonBuffer>(part);
        saved_parts_.push_back({buffer, nb::hasattr(part, "is_download")});
        parts.push_back(buffer->bytes());
      }
      return parts;
    });
  };
  model.owner_of = [this](std::span<const std::byte> bytes) {
    const auto found = std::ranges::find_if(saved_parts_, [&](const SavedPart& part) {
      return part.is_download && part.buffer->bytes().data() == bytes.data();
    });
    return found == saved_parts_.end() ? nullptr : found->buffer;
  };
  model.load = [this, function = keep(std::move(load))](std::span<const std::byte> bytes) {
    call_back([&] {
      const char* data = bytes.empty() ? "" : reinterpret_cast<const char*>(bytes.data());
      const nb::object view = nb::steal(
          PyMemoryView_FromMemory(const_cast<char*>(data), std::ssize(bytes), PyBUF_READ));
      // A traceback may keep the view alive. Once released, the view raises an exception on access
      // instead of reading freed memory.
      const auto release = [&] {
        if (!nb::steal(PyObject_CallMethod(view.ptr(), "release", nullptr))) PyErr_Clear();
      };
      try {
        function(view);
      } catch (const nb::python_error&) {
        release();
        throw;
      }
      release();
    });
  };
  const auto take = [&]<class Result>(std::function<Result()>& check, const char* name) {
    if (!checks.contains(name)) return;
    check = [this, function = keep(checks[name])] {
      return call_back([&] { return nb::cast<Result>(function()); });
    };
  };
  take(model.hash, "hash");
  take(model.find_non_finite, "find_non_finite");
  using Numbers = std::vector<double>;
  std::function<std::tuple<uint64_t, Numbers, Numbers, Numbers>()> weights;
  take(weights, "weights");
  if (weights)
    model.weights = [weights] {
      auto [hash, norms, of_buffers, sample] = weights();
      return ExactModel::Weights{hash, std::move(norms), std::move(of_buffers), std::move(sample)};
    };
  take(model.rounding, "rounding");
  take(model.is_deterministic, "is_deterministic");
  take(model.expects_overflow, "expects_overflow");
  call_for_effect([&](Run& run) { exact_ = run.exact_steps(std::move(model)); });
}

std::shared_ptr<DeviceLink> PythonWorker::device_link(nb::object begin, nb::object add,
                                                      nb::object wait, size_t tensors) {
  static constexpr auto copy_of = [](const auto& values) {
    using Array = nb::ndarray<nb::numpy, const std::ranges::range_value_t<decltype(values)>>;
    return Array(values.data(), {values.size()}).cast(nb::rv_policy::copy);
  };
  DeviceLink::Callbacks callbacks{
      .begin =
          [this, function = keep(std::move(begin))](const DeviceSum::Units& units) {
            call_back([&] {
              function(copy_of(units.scales), copy_of(units.exponents), units.offset_of_total,
                       copy_of(units.phases_of_total));
            });
          },
      .add =
          [this, function = keep(std::move(add))](std::span<const uint32_t> phases) {
            call_back([&] { function(copy_of(phases)); });
          },
      .wait = [this, function = keep(std::move(wait))](
                  uint64_t summary) { call_back([&] { function(summary); }); }};
  return std::make_shared<DeviceLink>(std::move(callbacks), tensors);
}

ExactSteps& PythonWorker::exact() {
  if (!exact_) throw Error("this run has no exact steps");
  return *exact_;
}

std::span<const EpochRecord> PythonWorker::history() const {
  return joined_ ? joined_->run.history() : std::span<const EpochRecord>();
}

std::string PythonWorker::folder() const {
  const std::lock_guard lock(folder_->mutex);
  return folder_->path;
}

Result PythonWorker::finish() {
  leave_all_loops();
  return call([](Run& run) { return run.finish(); });
}

void PythonWorker::fail(const std::exception& error) {
  if (!joined_) return;
  const nb::gil_scoped_release released;
  joined_->run.fail(error);
}

void PythonWorker::close() {
  callback_failed_ = true;  // the script's functions are not called any more
  leave_all_loops();
  exact_.reset();
  // Views of results may keep the Run alive, so this worker's part in the job is ended explicitly.
  fail(Error("the program has left the job without calling finish()"));
  {
    std::shared_ptr<JoinedRun> joined = std::move(joined_);
    const nb::gil_scoped_release released;
    joined.reset();
  }
  kept_.clear();
  replicas_.clear();
}

}  // namespace hemiola
