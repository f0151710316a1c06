// Trains a job of one node in Python's process, on data in its memory.
#include <malloc.h>

#include <atomic>
#include <stop_token>

#include "hemiola/unstable/core/text/failure_text.h"
#include "job/catalogue.h"
#include "job/job_text.h"
#include "python/bindings/parts.h"
#include "trainer/trainer.h"

namespace hemiola {
namespace {

class Training {
 public:
  // Returns the exit code that the program would have. Python follows the run in `events_file`.
  int run(MemoryData& data, const std::vector<std::string>& settings, const std::string& out,
          const std::string& events_file, const std::string& start) {
    const Output output{.quiet = true, .events_file = events_file, .log = nullptr};
    int status = 0;
    try {
      JobText text({"data.train=memory", "data.cache="});
      for (const std::string& setting : settings) text.set(setting);
      Job job = make_job(text);
      job.data.memory = {&data, [](MemoryData*) {}};
      const auto listen = [this](const RunEvent& event) {
        if (std::holds_alternative<RunStarted>(event)) has_started_ = true;
      };
      hemiola::run(config_for(job, {.folder = out,
                                    .resume = start.empty() ? std::nullopt : std::optional(start),
                                    .output = output,
                                    .listener = listen,
                                    .stop = stop_.get_token(),
                                    .handles_signals = false}),
                   training_program(job));
    } catch (const std::exception& error) {
      const ErrorCode code = code_of(error);
      if (code != ErrorCode::interrupted)
        EventStream(output).emit(RunFailed{code, exception_text(error)});
      status = exit_code(code);
    }
    ::malloc_trim(0);
    return status;
  }

  // Returns false if the run has not begun, in which case there is nothing to save.
  bool request_stop() {
    stop_.request_stop();
    return has_started_;
  }

 private:
  std::stop_source stop_;
  std::atomic<bool> has_started_ = false;
};

// Whether a setting only affects training, and names no file, folder, address or process.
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
      .def("request_stop", &Training::request_stop);
}

}  // namespace hemiola
