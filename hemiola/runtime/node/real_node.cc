#include "hemiola/runtime/node/real_node.h"

#include <fmt/format.h>
#include <sys/eventfd.h>

#include <fstream>
#include <utility>
#include <vector>

#include "hemiola/control/membership_store.h"
#include "hemiola/control/run_identity.h"
#include "hemiola/control/scheduler.h"
#include "hemiola/control/supervisor_link.h"
#include "hemiola/control/this_process.h"
#include "hemiola/core/backup_ranks.h"
#include "hemiola/core/exit_status.h"
#include "hemiola/core/random.h"
#include "hemiola/net/forks.h"
#include "hemiola/net/leave_requests.h"
#include "hemiola/net/memory_file.h"
#include "hemiola/net/node.h"
#include "hemiola/net/thread_pool.h"
#include "hemiola/runtime/node/memory_limit.h"
#include "hemiola/runtime/node/preparation.h"
#include "hemiola/runtime/node/run_choice.h"
#include "hemiola/runtime/node/watched_cluster.h"
#include "hemiola/transfer/node_file_exchange.h"
#include "hemiola/unstable/core/hash.h"
#include "hemiola/unstable/core/text/failure_text.h"
#include "hemiola/unstable/io/untrusted.h"
#include "hemiola/unstable/launch.h"

namespace hemiola::runtime {
namespace {

// Without this check the shortage would show much later, as a peer that never arrives or as a model
// that cannot be saved.
void require_file_descriptors(const EngineConfig& config) {
  // These are needed for the event loop, the membership store, and the data and result files.
  constexpr size_t kNonLinkDescriptors = 16;
  const size_t needed = kNonLinkDescriptors + config.cluster.nodes - 1;
  std::vector<net::Fd> opened;
  while (opened.size() < needed) {
    net::Fd next(::eventfd(0, EFD_CLOEXEC));
    if (!next) break;
    opened.push_back(std::move(next));
  }
  if (opened.size() == needed) return;
  throw Error(
      fmt::format("a node of this job must open about {} sockets and files, which exceeds "
                  "the limit; raise `ulimit -n`",
                  needed));
}

// The boot id identifies a host better than its name, which containers change and rented machines
// often share.
FailureDomain failure_domain_of(const NodePlace& place) {
  std::string boot_id;
  std::ifstream("/proc/sys/kernel/random/boot_id") >> boot_id;
  return {.host = hash_bytes(boot_id), .machine = fleet::domain_of_address(place.address)};
}

std::vector<record::RefusedMachine> refusals_in(const std::string& file) {
  const auto orders = fleet::decode_as<fleet::Orders>(read_regular_file(file));
  if (!orders) return {};
  std::vector<record::RefusedMachine> refused;
  for (const auto& [machine, reason] : orders->refusals)
    refused.push_back({replace_control_characters(machine), replace_control_characters(reason)});
  return refused;
}

}  // namespace

RealNode::RealNode(const Config& config) : cpu_before_(process_cpu_seconds()) {
  supervisor_ = SupervisorLink::of_this_process();
  try {
    supervisor_ ? read_startup_message(config) : begin_alone(config);
    node_.emplace(setup_, place_.self, driver_for_node());
    for (size_t w = 0; supervisor_ && w < node_->workers().size(); ++w) {
      node_->workers()[w]->meter.work = WorkReporter(w, [this] { supervisor_->report_advance(); });
    }
    install_signal_handlers();
    connect();
    if (!is_alone()) start_loop();
    if (supervisor_ && fetched_) supervisor_->report_can_found();
  } catch (const std::exception& error) {
    if (supervisor_) supervisor_->report(error);
    wait_until_over();
    throw;
  }
}

RealNode::~RealNode() {
  if (loop_.joinable()) driver_->stop("the program has ended");
  wait_until_over();
  membership_store_.reset();  // it uses the driver
}

Node::Driver RealNode::driver_for_node() {
  const auto counters = [this] {
    const net::NodeStats& stats = driver_->stats();
    return NodeCounters{stats.bytes_sent, stats.messages_sent, process_cpu_seconds() - cpu_before_};
  };
  const record::NodeRecorder::Options recording{
      .process = {.host =
                      supervisor_ ? Member{.address = place_.address}.machine_name() : host_name(),
                  .cores = usable_cores(),
                  .uses_network =
                      spans_machines() || (!is_alone() && setup_.engine().connections.tcp)},
      .now = [this] { return driver_->now(); },
      .resources =
          [] { return record::ProcessResources{process_cpu_seconds(), resident_bytes()}; }};
  return {.ready = [this](const std::exception* error) { on_ready(error); },
          .counters = counters,
          .recording = recording,
          .unix_time = unix_time,
          .on_standings = [this](const auto& standings) { progress_.on_standings(standings); },
          .on_hold_ups =
              [this](const auto& hold_ups) {
                if (supervisor_) progress_.on_hold_ups(*supervisor_, hold_ups);
              },
          .refusals = [this] { return refusals_in(place_.refusals_file); }};
}

void RealNode::read_startup_message(const Config& config) {
  const StartupMessage& startup = supervisor_->startup_message();
  Config merged = config;
  Output& output = merged.output;
  output.quiet = output.quiet || startup.flags.quiet;
  output.verbose = output.verbose || startup.flags.verbose;
  output.json = output.json || startup.flags.json;
  // A user's program prints lines of its own, which would run into a line that is being redrawn.
  output.terminal = startup.flags.terminal && (config.frontend || output.terminal);
  output.colour = startup.flags.colour;
  if (!startup.flags.events_file.empty()) output.events_file = startup.flags.events_file;
  merged.listener = [this, listener = config.listener](const RunEvent& event) {
    if (const auto* progress = std::get_if<Progress>(&event))
      progress_.on_progress(*supervisor_, progress->state, setup_.events->shows_progress_bar());
    if (listener) listener(event);
  };
  setup_ = setup_of(merged, startup.settings);
  if (!setup_.engine().program.checkpoint_url.empty() && !config.fetch_checkpoint)
    throw Error("only Python programs can use `checkpoint.url`; use `checkpoint.dir` instead");
  setup_.flags = startup.flags;
  place_ = startup.place;
  if (place_.precedes_job) fetched_ = fetch_checkpoint(setup_, place_.self.value == 0);
}

void RealNode::begin_alone(const Config& config) {
  refuse_descendant_of_node(environment());
  if (!config.frontend) refuse_several_tasks(environment());
  setup_ =
      setup_of(config, config.frontend ? std::vector<NamedSetting>() : settings_from_environment());
  if (const uint32_t nodes = setup_.engine().max_nodes(); nodes > 1) {
    throw Error(
        fmt::format("this job has {0} nodes, but no launcher has started it; run `hemiola "
                    "run -n {0} PROGRAM`, or call simulate()",
                    nodes));
  }
  if (auto folder = choose_run(setup_)) {
    chosen_folder_.emplace(std::move(*folder));
    announce_folder(setup_);
  }
  fetch_checkpoint(setup_, true);
}

void RealNode::install_signal_handlers() {
  if (!supervisor_ && !setup_.config.handles_signals) return;
  // A frontend such as `hemiola train` keeps the stop signals blocked, so that a signal cannot
  // change its exit code at the last moment.
  const sigset_t signals = net::stop_signal_set();
  if (setup_.config.frontend) ::pthread_sigmask(SIG_BLOCK, &signals, nullptr);
  using StartedBy = net::LeaveRequests::StartedBy;
  leave_requests_ =
      supervisor_ ? std::make_unique<net::LeaveRequests>(StartedBy::launcher, supervisor_->fd())
                  : std::make_unique<net::LeaveRequests>(StartedBy::user);
}

void RealNode::connect() {
  const EngineConfig& config = setup_.engine();
  if (!is_alone() && !setup_.config.frontend) net::close_sockets_in_forks();
  net::Listener listener = is_alone() ? net::Listener::none() : net::Listener::open(place_.listen);
  ClusterOptions cluster = cluster_options(config, place_.self, place_.instance);
  cluster.address = place_.address;
  cluster.rendezvous = place_.rendezvous;
  cluster.domain = failure_domain_of(place_);
  cluster.is_launchers = place_.is_launchers;
  cluster.job_summary = shared_settings_text(config);
  cluster.replacement_time = kShortestReplacementTime;
  cluster.loads_data_first = true;
  cluster.restarts_from_checkpoint = setup_.flags.resumes_own_checkpoint;
  cluster.age_of_process = seconds(process_age());
  cluster.run = encode_as_text(fetched_ && *fetched_ ? *fetched_ : setup_.flags.resume);

  auto core = std::make_unique<NodeCore>(place_.self);
  core_ = core.get();
  auto watched = std::make_unique<WatchedCluster>(cluster, *setup_.events);
  cluster_ = watched.get();
  cluster_->reports_stop_request = !supervisor_;
  cluster_->on_blocked = [this](BlockedJob blocked) {
    node_->write_emergency_checkpoint(std::move(blocked));
  };
  cluster_->before_exit = [this](const JobOver& over) {
    if (supervisor_) supervisor_->report(over);
  };
  cluster_->on_standby = [this](const std::string& reason) {
    if (supervisor_) supervisor_->report_standby(reason);
  };
  core->add(StateMachineId::cluster, std::move(watched));
  transfer::StateMachine& transfers = node_->transfer_with(*core, cluster.instance);
  node_->record_with(*core);

  require_file_descriptors(config);
  net::NodeOptions options{
      .self = place_.self,
      .nodes = config.max_nodes(),
      .job = config.name,
      .secret = place_.secret,
      .encryption = config.connections.encryption,
      .agent = place_.agent,
      .join_ms = static_cast<int>(config.cluster.join_timeout.seconds() * 1e3)};
  options.log = [this](Level level, std::string_view line) { setup_.events->log(level, line); };
  if (config.survives()) {
    membership_store_ = std::make_unique<MembershipStore>(place_.store_socket);
    cluster_->count_restored_routes = [this] { return membership_store_->restored_routes(); };
    options.propose = [this](Outbox::Proposal p) { membership_store_->propose(std::move(p)); };
  }
  driver_ = std::make_unique<net::Node>(
      std::move(options), std::move(listener), std::move(core), [this](WorkerPort& port) {
        const bool is_first = port.worker().value % setup_.engine().cluster.workers == 0;
        if (is_first && !std::exchange(has_trained_, true)) on_first_training();
        node_->serve(port);
      });
  if (is_alone()) return;

  exchange_ = std::make_shared<NodeFileExchange>(driver_->background_port(), place_.self,
                                                 config.max_nodes(), place_.joins_later);
  transfers.locate(std::string(NodeFileExchange::kPrefix),
                   std::bind_front(&NodeFileExchange::locate, exchange_));
  if (spans_machines() && place_.self.value == 0 && place_.precedes_job)
    transfers.hold(kResumedSnapshot, snapshot_to_resume(setup_.flags));
}

void RealNode::on_first_training() {
  const Faults& faults = setup_.flags.faults;
  if (faults.kill_after > 0 && faults.killed_node == place_.self.value && !place_.joins_later) {
    kill_timer_.emplace(faults.kill_after);
  }
}

void RealNode::start_loop() {
  if (membership_store_) {
    membership_store_->start([this](Event event) { driver_->post_event(std::move(event)); });
  }
  if (leave_requests_)
    leave_requests_->set_handler([this](LeaveAsked asked) { driver_->post_event(asked); });
  loop_ = std::thread([this] {
    run_loop();
    exit_if_program_hangs();
  });
}

void RealNode::exit_if_program_hangs() {
  if (is_alone() || !leave_requests_ || job_finished(*over_)) return;
  const std::chrono::nanoseconds limit(setup_.engine().cluster.hang_limit.ns);
  if (awaited_.get_future().wait_for(limit) == std::future_status::ready) return;
  if (std::ranges::all_of(node_->workers(), [](auto& w) { return w->slot.has_told_program(); }))
    return;
  setup_.events->log(
      Level::warning,
      fmt::format("node {} exits, because its program hangs and the job is over for it: {}",
                  place_.self.value, over_->reason));
  request_stack_trace();
  std::_Exit(exit_status(*over_));
}

void RealNode::run_loop() {
  JobOver over;
  try {
    const std::stop_callback stop(setup_.config.stop,
                                  [&] { driver_->post_event(LeaveAsked{true}); });
    const std::stop_callback cancel(setup_.config.cancel, [&] { driver_->stop("cancelled"); });
    over = driver_->run();
  } catch (const std::exception& error) {
    over = {.reason = exception_text(error), .code = code_of(error)};
  }
  kill_timer_.reset();
  if (leave_requests_) leave_requests_->finish();
  if (exchange_) exchange_->close();
  const std::lock_guard lock(mutex_);
  const Flags& flags = setup_.flags;
  if (over.ok && !over.left && place_.self.value == flags.faults.throwing_node &&
      !place_.joins_later) {
    warn_of_unreached_throw(setup_);
  }
  over = node_->outcome(std::move(over));
  membership_store_.reset();
  try {
    node_->conclude(over);
  } catch (const std::exception& error) {
    over = {.reason = exception_text(error), .code = code_of(error)};
  }
  end(over);
}

// REQUIRES: mutex_ is held.
void RealNode::end(const JobOver& over) {
  over_ = over;
  if (supervisor_) {
    supervisor_->expected_code = cluster_->expected_code();
    supervisor_->report(over);
  }
  node_->close(over);
  ended_.request_stop();
}

// A node on another machine may not see the run's folder, or the checkpoint that it resumes from.
void RealNode::locate_run() {
  if (located_run_) return;
  located_run_ = {setup_.flags};
  if (!place_.precedes_job || place_.self.value == 0 || !spans_machines() || has_job_begun())
    return;
  const bool knows_others = setup_.engine().survives();
  located_run_ = fetch_run(
      setup_.engine(), setup_.flags,
      knows_others ? cluster_->wait_for_store(ended_.get_token()).members : std::vector<Member>(),
      driver_->background_port());
  const ResumeFlags& resume = located_run_->flags.resume;
  if (!resume || sees_checkpoint(resume) || has_job_begun()) return;
  if (located_run_->refusal.empty())
    throw Error("node 0 was lost before it had sent the checkpoint", ErrorCode::state_lost);
  throw Error(
      fmt::format("node 0 cannot send the checkpoint ({}); it must run on the machine that has {}",
                  located_run_->refusal, resume.path));
}

// A node that is not ready by then can only join the running job.
bool RealNode::has_job_begun() {
  return !is_alone() && setup_.engine().survives() &&
         cluster_->wait_for_store(ended_.get_token()).generation != Generation{0};
}

// Whose backups this node keeps depends on the machines. A wrong guess only costs time.
Roster RealNode::expected_roster() {
  const EngineConfig& config = setup_.engine();
  if (!spans_machines() || !config.survives() || node_->declared().replication_factor() == 1)
    return {};
  std::vector<Member> started = cluster_->wait_for_store(ended_.get_token()).members;
  std::ranges::sort(started, {}, &Member::node);
  const uint32_t nodes = config.cluster.nodes;
  if (started.size() != nodes || started.back().node.value >= nodes) return {};
  return {.backups = backup_ranks(started)};
}

// Built-in models choose their scheme for all nodes, and rows are costly to move or may not fit.
Duration RealNode::least_wait_for_others() const {
  const EngineConfig& config = setup_.engine();
  const bool has_tables = !node_->declared().tables().empty();
  if (!has_tables && !setup_.config.frontend) return {};
  const double share = node_->declared().state_bytes(std::max(config.cluster.min_nodes, 1u));
  const bool may_not_fit = 2 * share > static_cast<double>(memory_limit(config));
  return std::max(config.cluster.join_timeout,
                  may_not_fit ? config.cluster.hang_limit : Duration{});
}

void RealNode::on_ready(const std::exception* failure) {
  if (failure) return refuse(*failure);
  try {
    locate_run();
    const bool joins_later = !place_.precedes_job || has_job_begun();
    Roster roster = joins_later ? Roster{} : expected_roster();
    const std::lock_guard lock(mutex_);
    if (over_) return;
    node_->attach(*core_, *cluster_,
                  {.flags = located_run_->flags,
                   .joins_later = joins_later,
                   .spans_machines = spans_machines(),
                   .host = {std::bind_front(&net::ThreadPool::run,
                                            std::make_shared<net::ThreadPool>(usable_cores())),
                            is_alone() ? nullptr : std::make_shared<net::MemoryFile>()},
                   .expected_roster = std::move(roster)});
    cluster_->has_only_exact_steps = node_->declared().exact_steps() &&
                                     !node_->declared().has_exact_tables() &&
                                     !setup_.engine().sync.averages();
    cluster_->averaged_values =
        node_->declared().averaged_values() * setup_.engine().cluster.workers;
    cluster_->state_bytes = node_->declared().state_bytes(setup_.engine().cluster.nodes);
    cluster_->set_declarations(node_->declared().text());
    const Description& description = node_->declared().description();
    driver_->post_event(
        Prepared{.digest = mix(description.data_digest, hash_bytes(node_->declared().text())),
                 .examples = description.examples,
                 .state_machines = node_->declared().state_machines(),
                 .fingerprints = node_->declared().fingerprints(),
                 .least_wait_for_others = least_wait_for_others()});
    if (supervisor_) supervisor_->report_prepared();
    if (is_alone()) start_loop();
  } catch (const std::exception& error) {
    refuse(error);
  }
}

// Tells the other nodes why this node cannot take part. If there are none, the job ends at once.
void RealNode::refuse(const std::exception& error) {
  if (!is_alone()) {
    return driver_->post_event(Prepared{.error = exception_text(error), .code = code_of(error)});
  }
  const std::lock_guard lock(mutex_);
  end({.reason = exception_text(error), .code = code_of(error)});
}

Worker& RealNode::only_worker() {
  if (node_->workers().size() == 1) return *node_->workers()[0];
  const Error error(
      "join() returns a single Run, but cluster.workers is above 1; use hemiola::run(), which "
      "calls a function in each worker");
  refuse(error);
  wait_until_over();
  throw error;
}

bool RealNode::prepare(const Program& program) {
  try {
    locate_run();
    if (!program.prepare) return true;
    const Flags& flags = located_run_->flags;
    const Preparation preparation{.resumed_from = flags.resume.path,
                                  .files = exchange_,
                                  .events = setup_.events,
                                  .first_node = place_.self.value == 0 && place_.precedes_job,
                                  .on_one_machine = place_.on_one_machine,
                                  .memory_bytes = memory_limit(setup_.engine()),
                                  .folder = flags.run_folder,
                                  .precedes_job = place_.precedes_job};
    const auto work = [prepare = program.prepare, preparation] { prepare(preparation); };
    if (is_alone()) work();
    if (!is_alone() && !run_unless_stopped(work, ended_.get_token())) return false;
    if (const auto revised = program.revise_settings ? program.revise_settings() : std::nullopt) {
      const std::lock_guard lock(mutex_);
      revise_settings(setup_, *revised);
    }
    return true;
  } catch (const std::exception& error) {
    refuse(error);
    return false;
  }
}

Result RealNode::run(const Program& program) {
  const auto& workers = node_->workers();
  if (prepare(program)) {
    std::vector<std::jthread> threads;
    try {
      for (size_t w = 1; w < workers.size(); ++w) {
        threads.emplace_back([&, w] { workers[w]->run_program(program.work); });
      }
      workers[0]->run_program(program.work);
    } catch (const std::system_error& no_thread) {
      workers[0]->fail(
          Error(fmt::format("cannot start worker {} of {} ({}); use fewer workers, or raise "
                            "`ulimit -u` and `ulimit -v`",
                            threads.size() + 2, workers.size(), no_thread.what())));
    }
  }
  wait_until_over();
  for (const auto& worker : workers) rethrow_unless_error(worker->failure);
  if (!job_finished(*over_)) throw error_of_outcome(*over_);
  return workers[0]->result.value_or(Result{.took_part = false});
}

void RealNode::wait_until_over() {
  if (loop_.joinable()) {
    awaited_.set_value();
    loop_.join();
  }
  leave_requests_.reset();
}

}  // namespace hemiola::runtime
