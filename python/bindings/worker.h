// Wraps hemiola::Run for Python.
//
// Every call of the engine releases the GIL, and callbacks take it again. A Python exception in a
// callback crosses the engine as a plain C++ exception, and is raised when the call returns.
//
// Loops must be destroyed before their Run, so PythonWorker owns them and Python holds numbers.
#pragma once

#include <cstdint>
#include <exception>
#include <functional>
#include <list>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <span>
#include <string>
#include <thread>
#include <type_traits>
#include <vector>

#include "hemiola/run.h"
#include "python/bindings/device_link.h"
#include "python/bindings/event_queue.h"
#include "python/bindings/parts.h"

namespace hemiola {

// The inverse of to_string(ErrorCode). Returns ErrorCode::job_failed for any other name.
ErrorCode error_code_named(std::string_view name);

// The memory of a contiguous Python object. Constructing and destroying it needs the GIL.
class PythonBuffer {
 public:
  explicit PythonBuffer(nb::handle object, int flags = PyBUF_FORMAT) {
    if (PyObject_GetBuffer(object.ptr(), &view_, PyBUF_C_CONTIGUOUS | flags) != 0) {
      throw nb::python_error();
    }
  }
  ~PythonBuffer() { PyBuffer_Release(&view_); }
  PythonBuffer(const PythonBuffer&) = delete;

  std::span<const std::byte> bytes() const {
    return {static_cast<const std::byte*>(view_.buf), static_cast<size_t>(view_.len)};
  }
  // The type of the elements, in the notation of Python's module `struct`.
  std::string_view format() const { return view_.format ? view_.format : "B"; }

 protected:
  Py_buffer view_;
};

// The caller has checked the array's type. It must be writable unless T is const.
template <class T>
class PythonArray : private PythonBuffer {
 public:
  explicit PythonArray(nb::handle object)
      : PythonBuffer(object, std::is_const_v<T> ? 0 : PyBUF_WRITABLE) {
    if (view_.itemsize != sizeof(T)) throw nb::type_error("the array has the wrong dtype");
  }

  std::span<T> all() const { return {static_cast<T*>(view_.buf), bytes().size() / sizeof(T)}; }
  std::span<T> exactly(size_t count) const {
    if (all().size() != count) throw nb::value_error("the array has the wrong size");
    return all();
  }
};

// NumPy arrays that view the engine's memory share the ownership of this struct.
struct JoinedRun {
  explicit JoinedRun(const Config& config) : run(join(config)) {}

  Run run;
  std::vector<Table> tables;
  std::vector<KeySampler> samplers;
  std::map<uint64_t, std::function<std::optional<uint64_t>()>> loops;  // by number, until closed
};

// Thread safety: all methods need the GIL, and one thread at a time may be in a call of the engine.
class PythonWorker {
 public:
  // Joins the job. `fetch_checkpoint` is None, or downloads the newest checkpoint and returns its
  // folder. Each queue gets all events of this process.
  PythonWorker(Config config, nb::object fetch_checkpoint,
               std::vector<std::shared_ptr<EventQueue>> queues);
  ~PythonWorker();
  PythonWorker(const PythonWorker&) = delete;

  // Calls `work` with the Run and without the GIL.
  template <class Work>
  auto call(const Work& work) {
    const Call scope(*this);
    try {
      auto result = [&] {
        const nb::gil_scoped_release released;
        return work(joined_->run);
      }();
      raise_callback_failure();
      return result;
    } catch (...) {
      raise_callback_failure();
      throw;
    }
  }
  template <class Work>
  void call_for_effect(const Work& work) {
    call([&](Run& run) { return work(run), true; });
  }

  // Returns the number of the loop make(run), which stays open until leave(). `value_of` converts
  // its values for next().
  template <class Make, class ValueOf>
  uint64_t open_loop(const Make& make, ValueOf value_of) {
    return call([&](Run& run) {
      using Opened = decltype(make(run));
      struct Holder {  // a Loop cannot be moved
        Holder(const Make& maker, Run& in) : loop(maker(in)) {}
        Opened loop;
      };
      const auto holder = std::make_shared<Holder>(make, run);
      const std::shared_ptr<Opened> loop(holder, &holder->loop);
      std::optional<typename Opened::Iterator> at;
      joined_->loops[++loops_opened_] = [loop, at, value_of]() mutable -> std::optional<uint64_t> {
        at ? ++*at : void(at = loop->begin());
        return *at == loop->end() ? std::nullopt : std::optional<uint64_t>(value_of(**at));
      };
      return loops_opened_;
    });
  }
  std::optional<uint64_t> next(uint64_t loop);
  // Closes a loop, which may copy the state. It never throws for a failed callback, because Python
  // ignores exceptions when it closes a generator. The next call raises that exception instead,
  // before the engine can store the incomplete copy.
  void leave(uint64_t loop);

  void state(const std::string& name, nb::object save, nb::object load);
  // As Run::compare_state(). `fingerprints` returns a list of (name, hash, values, tolerance).
  void compare_state(nb::object fingerprints);
  // `function` returns an error message if it has found the disk full, or else an empty string.
  void once(nb::handle function);
  // Both take an AveragedValues of Python, whose array is held until close().
  void replica(const std::string& name, nb::handle averaged);
  AveragedValues averaged_values(nb::handle averaged);
  // As Run::exact_steps(). `save` returns a sequence of buffers. `checks` has the model's other
  // functions by name, and may lack any.
  void declare_exact_steps(ExactModel model, nb::object save, nb::object load,
                           const nb::dict& checks);
  // The functions are DeviceLink::Callbacks. `begin` gets the members of the units, and all vectors
  // become NumPy arrays. Close the link before this worker.
  std::shared_ptr<DeviceLink> device_link(nb::object begin, nb::object add, nb::object wait,
                                          size_t tensors);
  // Throws Error before declare_exact_steps().
  ExactSteps& exact();
  // REQUIRES: a call of the engine is in progress.
  std::vector<Table>& tables() { return joined_->tables; }
  std::vector<KeySampler>& samplers() { return joined_->samplers; }
  std::shared_ptr<JoinedRun> owner_of_results() const { return joined_; }

  // The methods from here to is_in_call() work even after a callback has failed.
  std::span<const EpochRecord> history() const;
  // Empty until training has begun, and known only to the node that was the leader then.
  std::string folder() const;
  // Ends this worker's part in the job with a failure, and tells the other nodes.
  void fail(const std::exception& error);
  // Releases the Run. If finish() has not been called, it first reports a failure with fail().
  void close();
  bool callback_failed() const { return callback_failed_; }
  bool is_in_call() const { return depth_ > 0; }

  Result finish();

 private:
  // Marks a call of the engine. Calls nest when a callback uses the Run.
  class Call {
   public:
    explicit Call(PythonWorker& worker);
    ~Call();

   private:
    PythonWorker& worker_;
  };

  // An event listener writes this, and may outlive the worker.
  struct AnnouncedFolder {
    std::mutex mutex;
    std::string path;
  };

  // Runs a callback with the GIL, and keeps any Python exception for raise_callback_failure().
  template <class Callback>
  auto call_back(const Callback& callback);
  // The engine copies and destroys callbacks without the GIL, so they must not own Python objects.
  nb::handle keep(nb::object object) { return kept_.emplace_back(std::move(object)); }
  void raise_callback_failure();
  void leave_all_loops();

  std::list<nb::object> kept_;
  std::list<PythonArray<float>> replicas_;
  // The buffers that the `save` of declare_exact_steps() has returned, until the first call ends
  // after which the engine does not hold them.
  struct SavedPart {
    std::shared_ptr<PythonBuffer> buffer;
    bool is_download = false;  // see ExactModel::owner_of
  };
  std::vector<SavedPart> saved_parts_;
  void release_saved_parts();
  std::shared_ptr<JoinedRun> joined_;  // null after close()
  std::optional<ExactSteps> exact_;
  uint64_t loops_opened_ = 0;
  const std::shared_ptr<AnnouncedFolder> folder_ = std::make_shared<AnnouncedFolder>();

  // The process that has joined the job. A forked child must not close the run.
  const pid_t process_;
  // The number of nested calls in progress.
  int depth_ = 0;
  std::thread::id caller_;               // the thread that makes these calls
  bool is_leaving_loop_ = false;         // in a loop's destructor, so callbacks must not throw
  bool callback_failed_ = false;         // stays set
  std::exception_ptr callback_failure_;  // until it is raised
};

void bind_tables(nb::module_& m, nb::class_<PythonWorker>& worker);

}  // namespace hemiola
