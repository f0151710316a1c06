#include "tune/run_trial.h"

#include <stop_token>

#include "hemiola/core/text/failure_text.h"
#include "trainer/early_stopping.h"
#include "trainer/trainer.h"

namespace hemiola {

TrialRun run_trial(const Job& job, const LoadedTask& loaded, const ShouldContinue& should_continue,
                   EventStream& events) {
  TrialRun trial;
  std::stop_source cancel;
  const auto listen = [&](const RunEvent& event) {
    if (cancel.stop_requested()) return;
    if (const auto* finished = std::get_if<EpochFinished>(&event)) {
      trial.epochs.push_back(finished->record);
    } else if (std::holds_alternative<Progress>(event)) {
      events.emit(event);
    } else {
      return;
    }
    if (!should_continue(trial.epochs)) cancel.request_stop();
  };
  try {
    run(config_for(job, {.writes_files = false,
                         .output = {.quiet = true, .log = nullptr},
                         .listener = listen,
                         .cancel = cancel.get_token(),
                         .handles_signals = false}),
        [&](Run& worker) { train(worker, job, loaded); });
  } catch (const std::exception& error) {
    if (!cancel.stop_requested()) return {std::move(trial.epochs), {}, exception_text(error)};
  }
  const bool keeps_best = training_plan(job, loaded).stops_early;
  const uint32_t best = keeps_best ? early_stopping_of(trial.epochs).best : 0;
  for (const EpochRecord& record : trial.epochs) {
    if (best > 0 ? record.epoch == best : !record.metrics.empty()) trial.result = record;
  }
  return trial;
}

}  // namespace hemiola
