// A job of one node in Python's process, on data in its memory.
#include <malloc.h>

#include <cstdio>
#include <mutex>

#include "data/memory_data.h"
#include "hemiola/core/text/failure_text.h"
#include "hemiola/train/run_choice.h"
#include "hemiola/train/run_node.h"
#include "job/catalogue.h"
#include "job/job_text.h"
#include "python/bindings/parts.h"

namespace hemiola {
namespace {

// A file that keeps what is written, until another thread takes it.
class Heard {
 public:
  Heard() : file(::fopencookie(this, "w", {.write = hear})) {
    if (!file) throw std::bad_alloc();
    std::setbuf(file, nullptr);
  }
  ~Heard() { std::fclose(file); }

  std::string take() {
    const std::lock_guard lock(mutex_);
    return std::exchange(text_, {});
  }

  std::FILE* const file;

 private:
  static ssize_t hear(void* self, const char* bytes, size_t size) {
    Heard& heard = *static_cast<Heard*>(self);
    const std::lock_guard lock(heard.mutex_);
    heard.text_.append(bytes, size);
    return static_cast<ssize_t>(size);
  }

  std::mutex mutex_;
  std::string text_;
};

struct Training {
  net::LeaveRequests requests;
  Heard output, log;

  int run(MemoryData& data, const std::vector<std::string>& settings, const std::string& out,
          bool shows, const std::string& start) {
    Progress progress({.out = output.file, .quiet = !shows, .terminal = shows, .log = log.file});
    JobOver over{false};
    try {
      JobText text({"data.train=memory", "data.packed="});
      for (const std::string& setting : settings) text.set(setting);
      Job job = make_job(text);
      job.data.memory = {&data, [](MemoryData*) {}};
      Flags flags{.out = out};
      const auto resume = start.empty() ? std::nullopt : std::optional(start);
      const RunFolder folder = begin_run(job, resume, flags, progress);
      over = run_node(job, flags, {}, progress, &requests);
    } catch (const std::exception& error) {
      over.reason = exception_text(error);
    }
    requests.finish();
    ::malloc_trim(0);
    if (!over.ok) progress.log(Level::error, over.reason);
    return exit_status(over);
  }
};

// Whether a setting only says how to learn, and names no file, folder, address or process.
bool is_learning_setting(const std::string& key) {
  const KnownSetting* known = find_known(key);
  if (!known || known->setting.names() != Setting::Path::none) return false;
  return key.starts_with("model.") || key.starts_with("train.") || key == "job.seed" ||
         key == "data.hold_out" || key == "data.min_count" || key == "data.words";
}

}  // namespace

void bind_train(nb::module_& m) {
  m.def("is_learning_setting", is_learning_setting);
  nb::class_<Training>(m, "Training")
      .def(nb::init<>())
      .def("run", &Training::run, nb::call_guard<nb::gil_scoped_release>())
      .def("end", [](Training& t) { return t.requests.asked(true); })
      .def("output", [](Training& t) { return python_text(t.output.take()); })
      .def("log", [](Training& t) { return python_text(t.log.take()); });
}

}  // namespace hemiola
