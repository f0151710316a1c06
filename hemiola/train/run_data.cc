#include "hemiola/train/run_data.h"

#include <malloc.h>

#include <chrono>
#include <utility>
#include <vector>

#include "data/files/thread_runner.h"
#include "hemiola/core/check.h"
#include "hemiola/train/checkpoint_run.h"
#include "hemiola/train/data_files.h"

namespace hemiola {

void RunData::share(net::Node& node, NodeId self, bool later) {
  node_ = &node;
  if (sees_files(job_.data) || job_.data.packed.empty()) {
    auto own = std::make_unique<OwnCopies>([this] {
      load_task(job_, in_order, {.from_bytes = 0, .far = copies_.get()},
                learnt_before(job_, flags));
    });
    own_ = own.get();
    copies_ = std::move(own);
    return;
  }
  ReceivedOptions options;
  options.folder = job_.data.packed;
  options.data = data_settings(job_);
  if (later) options.from.push_back(kAnyNode);
  for (uint32_t n = 0; n < job_.most_nodes(); ++n) {
    if (n != self.value) options.from.push_back(NodeId{n});
  }
  options.ask = [this](Call& call) { ask(call); };
  options.stop = [this](const std::string& why) { stop(why); };
  copies_ = std::make_unique<ReceivedCopies>(std::move(options));
}

void RunData::load() {
  const auto begun = std::chrono::steady_clock::now();
  const auto say = [this](const std::string& line) {
    const std::lock_guard lock(mutex_);
    if (progress_) progress_->text(line + "\n");
  };
  loaded = load_task(job_, thread_runner(job_.cluster.workers), {.say = say, .far = copies_.get()},
                     learnt_before(job_, flags));
  ::malloc_trim(0);  // what reading has freed would stay beside the tables
  if (own_) own_->ready();
  seconds = std::chrono::duration<double>(std::chrono::steady_clock::now() - begun).count();
}

void RunData::hush() {
  {
    const std::lock_guard lock(mutex_);
    progress_ = nullptr;
  }
  const std::lock_guard lock(node_mutex_);
  node_ = nullptr;
}

void RunData::ask(Call& call) {
  const std::shared_lock lock(node_mutex_);
  if (!node_) throw JobEnded("the job is over");
  node_->call(call);
}

void RunData::stop(const std::string& why) {
  const std::shared_lock lock(node_mutex_);
  if (node_) node_->stop(why);
}

}  // namespace hemiola
