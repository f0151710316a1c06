#include "hemiola/guest/node.h"

#include <algorithm>
#include <utility>

#include "hemiola/cluster/state_machine.h"
#include "hemiola/train/codec_speeds.h"
#include "job/bare_job.h"

namespace hemiola::guest {
namespace {

// All that the machines need of a task are its tables.
class TablesOnly final : public Task {
 public:
  explicit TablesOnly(std::vector<TableSpec> tables) : tables_(std::move(tables)) {}
  std::vector<TableSpec> tables() const override { return tables_; }
  BlockPlan plan(uint32_t) const override { return {}; }
  LossSum train(const Work&, Parameters&) const override { return {}; }
  uint32_t evaluation_parts() const override { return 0; }
  size_t metric_sums() const override { return 0; }
  void evaluate(uint32_t, Parameters&, std::span<double>) const override {}
  std::vector<Metric> metrics(std::span<const double>) const override { return {}; }

 private:
  std::vector<TableSpec> tables_;
};

// Ends the job on all nodes.
void fail(WorkerPort& port, const std::string& why) {
  Fail call;
  call.text = why;
  port.call(call);
}

void refuse_unequal(const std::string& first, const std::string& other) {
  if (first == other) return;
  const auto equal = std::ranges::mismatch(first, other).in1 - first.begin();
  const size_t from = first.substr(0, static_cast<size_t>(equal)).rfind('\n') + 1;
  const auto line = [&](const std::string& all) {
    return from < all.size() ? all.substr(from, all.find('\n', from) - from) : "no more";
  };
  throw Error("one worker declares " + line(first) + ", another " + line(other) +
              "; all must declare the same, with equal initial values");
}

}  // namespace

std::string what(const std::exception_ptr& error) {
  try {
    std::rethrow_exception(error);
  } catch (const std::exception& e) {
    return e.what();
  } catch (...) {
    return "an unknown exception";
  }
}

Job job_of(const Options& options, std::optional<uint32_t> launched) {
  JobText written{"cluster.nodes=" + std::to_string(options.nodes),
                  "cluster.workers=" + std::to_string(options.workers),
                  "job.seed=" + std::to_string(options.seed)};
  if (!options.scheme.empty()) written.set("sync.scheme=" + options.scheme);
  for (const std::string& setting : options.settings) written.set(setting);
  if (launched) written.set("cluster.nodes=" + std::to_string(*launched));
  JobText text;
  for (JobText::Entry entry : written.entries()) {
    entry.where = "the options";
    text.add(std::move(entry));
  }
  return make_bare_job(text);
}

Node::Node(const Job& job, const Options& options, NodeId self, const Script& script,
           bool simulated)
    : job_(job), options_(options), self_(self), script_(script), simulated_(simulated) {
  for (uint32_t w = 0; w < job.cluster.workers; ++w) {
    const uint32_t id = self.value * job.cluster.workers + w;
    guests_.push_back(std::make_unique<Guest>(job, options, id, simulated));
  }
}

// Ends with what end() is given.
void Node::withdraw(Seat& seat) {
  const std::string why = "the new process of node " + std::to_string(self_.value) +
                          " cannot catch up: it reads a table outside of blocks() and once()";
  if (!withdrawn_.exchange(true) && options_.listener)
    options_.listener({News::Kind::warning, why});
  for (;;) {
    seat.attempt([&](Shift& shift) {
      if (shift.tables.place().nodes <= job_.cluster.min_nodes) throw Error(why);
      leave();
      shift.port.sleep(seconds(1));
    });
  }
}

void Node::work(uint32_t local) {
  Guest& guest = *guests_[local];
  try {
    Worker worker(guest.course, guest.memory);
    try {
      script_(worker);
    } catch (const ReadTooLate&) {
      withdraw(guest.seat);
    }
    guest.course.finish();
  } catch (...) {
    const std::exception_ptr error = std::current_exception();
    if (const std::lock_guard lock(mutex_); !over_ && !failure_) failure_ = error;
    try {
      // Under each membership, since one that ends may drop the word.
      while (guest.seat.was_used()) {
        guest.seat.attempt([&](Shift& shift) {
          fail(shift.port, what(error));
          shift.port.sleep(seconds(1));
        });
      }
    } catch (...) {  // the job is over
    }
  }
  guest.seat.leave();
}

void Node::start(uint32_t local) {
  guests_[local]->thread = std::thread([this, local] { work(local); });
  if (simulated_) guests_[local]->seat.wait_for_guest();
}

std::unique_ptr<NodeCore> Node::make_core(ClusterOptions cluster, std::set<const float*>& buffers) {
  const Memory& first = guests_[0]->memory;
  for (const auto& guest : guests_) {
    if (!guest->seat.wait_for_guest()) std::rethrow_exception(failure_);
    refuse_unequal(first.declared(), guest->memory.declared());
    for (const auto& [buffer, name] : guest->memory.buffers()) {
      if (buffers.insert(buffer).second) continue;
      throw Error("replica `" + name + "` is in memory that another has too; each worker " +
                  "needs its own, so make it inside the work");
    }
  }
  declared_.task = std::make_unique<TablesOnly>(first.specs());
  RunSettings settings;
  if (simulated_) settings.cost.ns_per_example = options_.simulation.ns_per_example;
  const bool measures = !simulated_ && job_.sync.average.codec == CodecRule::Kind::automatic;
  life_.emplace(job_, declared_, settings, sampling_of(job_, *declared_.task), self_,
                measures ? measured_codec_speeds() : modelled_codec_speeds());
  cluster.job_summary += first.declared();
  cluster.state_machines = NodeLife::state_machines(job_);
  cluster.reads = false;
  auto core = std::make_unique<NodeCore>(self_);
  core->add(StateMachineId::cluster, std::make_unique<ClusterStateMachine>(cluster));
  life_->live_in(*core);
  return core;
}

void Node::serve(WorkerPort& port) {
  if (!served_.exchange(true) && begins) begins();
  NodeShare& share = *life_->share();
  Guest& guest = *guests_[port.worker().value - share.tables.place().first_worker().value];
  const auto nothing = [](size_t) {};
  const StepCost& cost = share.settings.cost;
  const auto state = share.replicas ? shared_replicas(*share.replicas, share.tables, share.task,
                                                      port, cost, nothing)
                                    : shared_tables(share.tables, share.task, port, cost, nothing);
  Shift shift{port, *state, share.tables};
  try {
    guest.course.begin_shift(shift);
  } catch (const Error& error) {
    return fail(port, error.what());
  }
  guest.seat.lend(shift);
  guest.memory.end_shift();
}

void Node::end(const std::exception_ptr& why) {
  if (const std::lock_guard lock(mutex_); std::exchange(over_, true)) return;
  for (const auto& guest : guests_) {
    guest->seat.end(why);
    if (simulated_ && guest->thread.joinable()) guest->thread.join();  // one at a time
  }
}

void Node::join() {
  for (const auto& guest : guests_) {
    if (guest->thread.joinable()) guest->thread.join();
  }
}

}  // namespace hemiola::guest
