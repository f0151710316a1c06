#include "hemiola/runtime/node/node.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "hemiola/control/run_identity.h"
#include "hemiola/core/exit_status.h"
#include "hemiola/core/random.h"
#include "hemiola/runtime/node/run_choice.h"
#include "hemiola/runtime/rows/exact_tables.h"
#include "hemiola/storage/checkpoint_rows.h"
#include "hemiola/unstable/core/check.h"

namespace hemiola::runtime {
namespace {

// The manifest has all settings except those of [cluster], which only say where the model was
// trained.
Manifest manifest_of(const EngineConfig& config, const Description& description) {
  Manifest manifest;
  manifest.job = config.name;
  manifest.model = description.kind;
  for (const auto& [key, value] : config.values) {
    if (!key.starts_with("cluster.")) manifest.settings[key] = value;
  }
  for (const auto& [key, value] : description.settings) manifest.settings[key] = value;
  manifest.facts = description.facts;
  return manifest;
}

uint32_t planned_workers_of(const EngineConfig& config, const Flags& flags) {
  return flags.resume ? flags.resume.planned_workers
                      : config.cluster.nodes * config.cluster.workers;
}

Checkpoints::Log log_to(EventStream& events) {
  return [&events](Level level, const std::string& line) { events.log(level, line); };
}

std::string first_different_line(const std::string& text, const std::string& other) {
  const auto equal = static_cast<size_t>(std::ranges::mismatch(text, other).in1 - text.begin());
  const size_t from = text.substr(0, equal).rfind('\n') + 1;
  return from < text.size() ? text.substr(from, text.find('\n', from) - from) : "nothing further";
}

// A machine is represented by its first node, unless it is the only machine.
bool is_side_of_dispute(const Member& node, const std::vector<Member>& members) {
  const auto is_neighbour = [&](const Member& m) {
    return m.domain.machine == node.domain.machine;
  };
  return std::ranges::all_of(members, is_neighbour) ||
         std::ranges::find_if(members, is_neighbour)->node == node.node;
}

}  // namespace

Error error_of_outcome(const JobOver& over) {
  if (job_finished(over)) return Error("the job has finished", ErrorCode::job_over);
  ErrorCode code = code_of(over);
  if (exit_code(code) != exit_status(over)) {
    code = exit_status(over) == kRetryStatus ? ErrorCode::unavailable : ErrorCode::job_failed;
  }
  return Error(code == ErrorCode::interrupted ? "the job was stopped on request" : over.reason,
               code);
}

Node::Node(const NodeSetup& setup, NodeId self, Driver driver)
    : setup_(setup), config_(setup.engine()), self_(self), driver_(std::move(driver)) {
  const auto on_declared = [this](const std::exception* failure) { worker_is_ready(failure); };
  if (driver_.recording) {
    record::NodeRecorder::Options options = *driver_.recording;
    options.process.node = self.value;
    options.process.workers = config_.cluster.workers;
    recorder_.emplace(std::move(options));
  }
  const Faults& faults = setup.flags.faults;
  const double slowdown = faults.slow_node == self.value ? faults.slowdown : 1;
  for (uint32_t w = 0; w < config_.cluster.workers; ++w) {
    workers_.push_back(std::make_unique<Worker>(setup, self.value * config_.cluster.workers + w,
                                                on_declared,
                                                MeteredWorker(recorder(), w, slowdown)));
  }
}

transfer::StateMachine& Node::transfer_with(NodeCore& core, uint64_t instance,
                                            transfer::Options options) {
  auto machine = std::make_unique<transfer::StateMachine>(self_, instance, options);
  transfer_ = machine.get();
  core.add(StateMachineId::transfer, std::move(machine));
  return *transfer_;
}

void Node::record_with(NodeCore& core, record::RecordSabotage sabotage) {
  if (!recorder_) return;
  record::RecordStateMachine::Options options{.self = self_, .sabotage = sabotage};
  if (driver_.simulated) {
    options.shortest_period = milliseconds(2);
  } else {
    options.on_period = [this] {
      if (RecordFiles* files = leaders_record_files_) files->write_soon();
    };
  }
  core.add(StateMachineId::record,
           std::make_unique<record::RecordStateMachine>(std::move(options), *recorder_));
  core.observe(recorder_->tracer());
}

void Node::worker_is_ready(const std::exception* failure) {
  if (!failure && ++workers_ready_ < workers_.size()) return;
  if (!has_reported_ready_.exchange(true)) driver_.ready(failure);
}

void Node::require_equal_declarations() const {
  std::set<const float*> replicas;
  for (const auto& worker : workers_) {
    const std::string &first = declared().text(), &own = worker->declared.text();
    if (first != own) {
      throw Error(
          fmt::format("one worker declares {}, another {}; all workers must make the same "
                      "declarations, with equal initial values",
                      first_different_line(first, own), first_different_line(own, first)));
    }
    worker->declared.claim_replica_memory(replicas);
  }
}

void Node::attach(NodeCore& core, ClusterStateMachine& cluster, Attachment attachment) {
  require_equal_declarations();
  attachment_ = std::move(attachment);
  watch_memory();
  if (recorder_) {
    std::vector<std::string> names;
    for (const DeclaredTable& table : declared().tables()) names.push_back(table.spec.name);
    recorder_->set_table_names(std::move(names));
  }
  std::vector<const Declarations*> worker_declarations;
  for (const auto& worker : workers_) worker_declarations.push_back(&worker->declared);
  state_.emplace(config_, worker_declarations, self_, attachment_.large_bytes, attachment_.steps,
                 attachment_.host, attachment_.expected_roster);
  enter_folder();
  open_run(attachment_.joins_later);
  if (resumed_ && !attachment_.joins_later) state_->preload(*resumed_);
  cluster.link_to(link_for_cluster());
  cluster.admit_only_on_request();
  if (declared().exact_steps()) cluster.expect_steps();
  // Only a job without backups has agreed that a failure may set rows back.
  cluster.set_needs_every_update(declared().has_stamps() || declared().replication_factor() > 1);
  core.on_renew([this, &core, &cluster](const Membership& now) { renew(core, cluster, now); });
  if (self_.value != 0 || attachment_.joins_later) return;
  if (const std::string& text = declared().description().text; !text.empty()) {
    setup_.events->text(text);
  }
  // The launcher of a user's program cannot know this, because it depends on the declarations.
  if (resumed_ && !setup_.config.frontend && !resumed_->plan.text.empty()) {
    setup_.events->text(resumed_->plan.text + "\n");
  }
  if (resumed_ && !resumed_->text.empty()) setup_.events->text(resumed_->text + "\n");
  // Create the report now, so that an unwritable folder is noticed before training.
  report();
}

NodeLink Node::link_for_cluster() {
  const auto sample_workers = [this] {
    std::vector<WorkerSample> samples;
    const bool has_writer = state_ && state_->generation() && state_->generation()->has_writer;
    for (const auto& worker : workers_)
      samples.push_back(worker->meter.sample(has_writer && samples.empty()));
    // A device that hangs is treated as a program that hangs.
    if (state_ && state_->waits_for_device()) samples[0].state = WorkerSample::State::download;
    return samples;
  };
  return {.lacks_model = [this] { return state_->lacks_model() || state_->lacks_rows(); },
          .spreads_rows =
              [this] { return declared().trains_tables() || declared().has_exact_tables(); },
          .only_receives = [this] { return state_->awaits_model() && !declared().trains_tables(); },
          .workers = sample_workers,
          .oldest_disk_call = [this] { return attachment_.disk_calls->oldest(); },
          .on_end = [this](const JobOver& over) { prepare_saving_alone(over); },
          .state_size =
              [this] {
                const NodeGeneration* const generation = state_->generation();
                const bool pauses = !generation || !generation->allows_late_members();
                return standbys::StateSize{
                    nodes_for_tables(), pauses ? declared().state_bytes(config_.cluster.nodes) : 0};
              },
          .drain = [this](std::span<const NodeId> nodes) { return state_->drain(nodes); },
          .on_standings = [this](auto standings) { publish(standings); },
          .on_hold_ups = driver_.on_hold_ups};
}

// The tables may take half of the nodes' room. The leader's share stands for the others'.
uint32_t Node::nodes_for_tables() {
  if (!memory_ || !state_->generation() || declared().averages_tables()) return 0;
  const TableSet& tables = state_->generation()->tables;
  const steps::HeldRows* const exact_rows = state_->generation()->exact_rows;
  const uint64_t bytes = exact_rows ? exact_rows->bytes_of_all_partitions()
                                    : tables.memory().owned_bytes * tables.place().nodes;
  const uint64_t half_room = std::max<uint64_t>(memory_->room() / 2, 1);
  if (bytes <= half_room) return 0;
  return static_cast<uint32_t>(
      std::min<uint64_t>(bytes * declared().replication_factor() / half_room + 1, UINT32_MAX));
}

void Node::publish(const std::vector<standbys::Standing>& standings) {
  std::vector<record::MachineFacts> facts;
  for (const auto& [machine, verdict, share, text, is_news, id, bandwidth] : standings) {
    const bool takes_part = verdict.outcome != standbys::Verdict::Outcome::waits;
    const bool has_problem = verdict.cause != standbys::Verdict::Cause::none;
    facts.push_back({machine, takes_part, share, verdict.step_with, verdict.step_without,
                     verdict.is_measured, has_problem ? text : ""});
    if (!is_news) continue;
    setup_.events->emit(MachineJudged{machine, takes_part, name_of(verdict.cause),
                                      verdict.step_with, verdict.step_without, text});
  }
  if (recorder_) recorder_->set_machines(std::move(facts));
  if (driver_.on_standings) driver_.on_standings(standings);
}

void Node::prepare_saving_alone(const JobOver& over) {
  // After other endings the job continues, has saved, or has a state that is not worth saving.
  const ErrorCode code = code_of(over);
  // Nodes that take too many at once tend to fail together, and each expects the others to go on.
  const bool has_lost_nodes = code == ErrorCode::unavailable || code == ErrorCode::cut_off ||
                              code == ErrorCode::too_many_at_once ||
                              (code == ErrorCode::job_failed && !over.node_only_failure);
  if (!checkpoints_ || !declared().exact_steps() || declared().has_exact_tables()) return;
  Worker& worker = *workers_[0];
  const auto self = std::ranges::find(members_, self_, &Member::node);
  if (has_lost_nodes) {
    worker.boundaries.write_alone = [this, &worker] {
      runtime::write_emergency_checkpoint(*checkpoints_, attachment_.flags.resume,
                                          worker.checkpoints, worker.program.steps_done(),
                                          *setup_.events);
    };
  } else if (code == ErrorCode::disputed && self != members_.end() &&
             is_side_of_dispute(*self, members_)) {
    worker.boundaries.write_alone = [this, &worker, member = *self] {
      write_doubtful_checkpoint(*checkpoints_, member, worker.checkpoints,
                                worker.program.steps_done(), *setup_.events);
    };
  }
}

void Node::watch_memory() {
  if (!declared().trains_tables() && !declared().has_exact_tables()) return;
  memory_.emplace(
      attachment_.spans_machines ? memory_limit(config_) : memory_limit_on_one_machine(config_),
      driver_.simulated ? nullptr : &MemoryWatch::query_free_memory);
  // Under exact steps the nodes' shares are unequal, so only the leader can tell.
  if (attachment_.joins_later || !declared().trains_tables()) return;
  require_room_for_tables(config_, declared().specs(), declared().replication_factor(), nullptr,
                          memory_->limit(), attachment_.expected_roster.nodes_backed_up_by(self_));
}

void Node::enter_folder() {
  Flags& flags = attachment_.flags;
  if (flags.run_id.empty() || driver_.simulated) return;
  folder_.emplace(RunFolder::join(flags.run_folder, flags.run_id));
  flags.run_folder = folder_->path();
  link_checkpoints(config_, flags);
}

void Node::open_run(bool joins_later) {
  const Flags& flags = attachment_.flags;
  const bool resumes = flags.resume && sees_checkpoint(flags.resume);
  // A node that joins later gets its state from the others, so it can do without the checkpoint.
  if (flags.resume && !resumes && !joins_later) {
    throw Error(
        fmt::format("the run resumes from {}, but this machine has another checkpoint or "
                    "none in that place; use a folder that all nodes share, or copy it here",
                    flags.resume.path));
  }
  resumed_ = resumes ? open_checkpoint(config_, declared(), flags.resume.path) : nullptr;
  if (resumed_ && declared().trains_tables() && !joins_later) {
    require_room_for_tables(config_, declared().specs(), declared().replication_factor(),
                            &resumed_->checkpoint.manifest(), memory_->limit(),
                            attachment_.expected_roster.nodes_backed_up_by(self_));
  }
  checkpoints_.reset();
  const bool allowed = !driver_.simulated || setup_.config.simulation.checkpoints;
  if (config_.checkpoint.every.never() || !setup_.config.writes_files || !allowed) return;

  CheckpointOptions options = config_.checkpoint;
  options.folder = checkpoint_folder(config_, flags);
  options.first_number = flags.next_checkpoint;
  options.resumed = flags.resume.number;
  options.newest_at_resume = flags.resume.last;
  JobData data = declared().job_data();
  Manifest manifest = manifest_of(config_, declared().description());
  manifest.averages = declared().averages_tables();
  manifest.scheme = scheme_text(config_, declared());
  manifest.seed = config_.seed;
  manifest.planned_workers = planned_workers_of(config_, flags);
  manifest.data = data.examples;
  manifest.tables = stored_tables(data);
  const double elapsed = resumed_ ? resumed_->log().elapsed().seconds() : 0;
  const auto announce = [this](const std::string& folder) {
    if (recorder_) recorder_->observe(CheckpointSaved{folder});
    setup_.events->emit(CheckpointSaved{folder});
  };
  checkpoints_ =
      std::make_unique<Checkpoints>(std::move(options), std::move(manifest), std::move(data),
                                    elapsed, log_to(*setup_.events), *attachment_.disk, announce);
}

void Node::renew(NodeCore& core, ClusterStateMachine& cluster, const Membership& membership) {
  for (const auto& worker : workers_) HEMIOLA_CHECK(!worker->slot.is_offered());
  if (std::exchange(members_, membership.members).empty()) {
    joined_running_job_ = membership.begun;
    if (!driver_.simulated && !membership.begun)
      require_founders_checkpoint(membership.run, attachment_.flags);
    if (!driver_.simulated &&
        adopt_checkpoint(config_, membership.run, attachment_.spans_machines, attachment_.flags))
      open_run(membership.begun);
    if (resumed_) cluster.resume_from(resumed_->log());
    if (joined_running_job_) transfer_->fetch_before_ready(kPositionPart);
  }
  emergency_checkpoints_.release_tables();
  saver_.reset();
  NodeState::Storage storage{resumed_.get()};
  if (setup_.config.writes_files && (checkpoints_ || !driver_.simulated)) {
    storage.lost_rows = [this] {
      const Flags& flags = attachment_.flags;
      // A node that does not see the checkpoints should let the job restart from the newest one.
      // But if it would reset the rows instead, even an old checkpoint is better.
      const bool accepts_outdated = !attachment_.spans_machines || config_.cluster.allow_row_reset;
      return std::make_unique<CheckpointRows>(
          checkpoint_folder(config_, flags),
          checkpoints_ ? checkpoints_->begun() : std::vector<uint32_t>(),
          resumed_ ? flags.resume.path : "", declared().job_data(), log_to(*setup_.events),
          accepts_outdated);
    };
  }
  cluster.set_catch_up({});
  state_->renew(core, membership, storage,
                {[&cluster] { return cluster.wants_pause().load(); },
                 [&cluster](const CatchUp& catch_up) { cluster.set_catch_up(catch_up); },
                 [&cluster](const StepSample& step, Instant now) { cluster.on_step(step, now); },
                 [this](Duration lost) {
                   if (recorder_) recorder_->add_to_pause_of_join(lost);
                 }});
  cluster.record_conclusion(state_->concluded());
  if (NodeGeneration* generation = state_->generation()) {
    generation->cluster_wants_pause = &cluster.wants_pause();
    generation->is_cut_off = &cluster.is_cut_off_from_store();
    generation->has_hung_disk = &cluster.has_hung_disk();
    configure_generation(*generation, membership);
  }
}

void Node::configure_generation(NodeGeneration& generation, const Membership& membership) {
  const Flags& flags = attachment_.flags;
  const Faults& faults = flags.faults;
  generation.number = membership.generation;
  generation.folder = flags.run_folder;
  generation.planned_workers = planned_workers_of(config_, flags);
  generation.cost = {
      .ns_per_example = driver_.simulated ? setup_.config.simulation.ns_per_example : 0,
      .stall_chance =
          faults.stalling_node.value_or(self_.value) == self_.value ? faults.stall_chance : 0,
      .stall = seconds(faults.stall_seconds),
      .seed = mix(config_.seed, 0x57a11),
      .throws_at = faults.throwing_node == self_.value ? faults.throwing_step : 0};
  generation.counters = driver_.counters;
  generation.recorder = recorder();
  const auto launchers = std::ranges::find(membership.members, true, &Member::is_launchers);
  generation.has_writer =
      (launchers == membership.members.end() ? membership.members[0] : *launchers).node == self_;
  generation.memory = memory_ ? &*memory_ : nullptr;
  if (generation.exact_rows) set_memory_of(*generation.exact_rows);
  if (generation.allows_late_members() && !generation.steps->knows_job)
    generation.steps->late_steps = affordable_late_steps(*generation.steps);
  generation.has_room_for = std::bind_front(&Node::has_room_for_copy, this);
  generation.log = log_to(*setup_.events);
  generation.checkpoints = checkpoints_.get();
  if (!membership.begun) generation.first_pass = resumed_ ? resumed_->log().pass() : 0;
  generation.has_initial_values = !membership.begun && !resumed_;
  generation.joined_running_job = joined_running_job_;
  generation.resumed = joined_running_job_ ? nullptr : resumed_.get();
  if (setup_.config.saves_model && setup_.config.writes_files && !declared().tables().empty()) {
    const Description& description = declared().description();
    saver_ = std::make_unique<ModelSaver>(
        flags.run_folder + "/model", manifest_of(config_, description), declared().job_data(),
        mix(membership.generation.value, membership.members[0].instance),
        generation.tables.place().self.value, description.known, *attachment_.disk);
    generation.saver = saver_.get();
  }
  const bool leads = generation.tables.place().self == NodeId{0};
  if (leads && generation.concluded == Concluded::not_yet) generation.report = &report();
  if (leads && record_files_) record_files_->set_generation(membership.generation);
  leaders_record_files_ = leads ? record_files_.get() : nullptr;
}

uint64_t Node::nodes_on_this_machine() const {
  const uint64_t own = std::ranges::find(members_, self_, &Member::node)->domain.machine;
  return static_cast<uint64_t>(
      std::ranges::count(members_, own, [](const Member& other) { return other.domain.machine; }));
}

// Unless its limit is its own already, a node has an equal share of its machine's.
void Node::set_memory_of(steps::HeldRows& rows) {
  const bool is_own = config_.cluster.memory_mb > 0 || !attachment_.spans_machines;
  rows.memory_limit = memory_->limit() / (is_own ? 1 : nodes_on_this_machine());
  rows.room = room_for_exact_rows(rows, *memory_, {});
}

// A copy may take half of the spare memory. With tables, all nodes of a machine make theirs at
// once.
bool Node::has_room_for_copy(uint64_t bytes) const {
  if (driver_.simulated) return bytes <= memory_limit(config_) / 4;
  const uint64_t copies = declared().tables().empty() ? 1 : nodes_on_this_machine();
  return 2 * bytes <= spare_memory(memory_limit(config_), copies);
}

uint32_t Node::affordable_late_steps(const steps::NodeSteps& steps) const {
  const auto state = static_cast<uint64_t>(declared().state_bytes(config_.cluster.nodes));
  uint32_t count = steps.options.tuning.most_late_steps;
  while (count > 0 && !has_room_for_copy(state + count * steps.accumulator.size() * sizeof(float)))
    --count;
  return count;
}

RunReport& Node::report() {
  if (report_) return *report_;
  const auto before_summary = [this](Summary& summary) {
    if (attachment_.before_summary) attachment_.before_summary();
    summary.convictions = workers_[0]->program.convictions;
    summary.refused = driver_.refusals();
    // The launcher learns of a conviction only when the node has ended.
    for (const Conviction& faulty : summary.convictions) {
      if (std::ranges::count(summary.refused, faulty.machine, &record::RefusedMachine::name) == 0)
        summary.refused.push_back(
            {faulty.machine, fmt::format("node {} has computed wrongly", faulty.node)});
    }
    summary.other_bits = workers_[0]->program.other_bits;
    if (checkpoints_) summary.checkpoints = checkpoints_->state().totals;
  };
  const bool continues = attachment_.flags.resume || !members_.empty();
  report_ = std::make_unique<RunReport>(setup_, attachment_.flags, declared(), driver_.simulated,
                                        continues, before_summary);
  if (!recorder_ || !setup_.config.writes_files) return *report_;
  record_files_ =
      std::make_unique<RecordFiles>(setup_, attachment_.flags, declared(), *recorder_,
                                    driver_.simulated ? 0 : driver_.unix_time(), driver_.refusals);
  report_->record_in(*recorder_, *record_files_);
  // Progress is reported by the wall clock, on which a simulation must not depend.
  if (!driver_.simulated) setup_.events->follow_progress();
  return *report_;
}

void Node::serve(WorkerPort& port) {
  NodeGeneration& generation = *state_->generation();
  const uint32_t local = port.worker().value - generation.tables.place().first_worker().value;
  workers_[local]->serve(port, generation);
}

void Node::write_emergency_checkpoint(BlockedJob blocked) {
  if (!checkpoints_ || !state_->generation()) return;
  // A model in the program's memory can be saved only by that program, when the job ends.
  if (declared().exact_steps() || declared().borrows_replicas()) return;
  // The workers are in the middle of their blocks. A resumed run would repeat these blocks, and
  // could not tell which of their pushes an exactly-once table already has.
  if (declared().has_stamps()) return;
  const auto boundary = workers_[0]->boundaries.last_boundary.get();
  if (!boundary) return;
  emergency_checkpoints_.write(std::move(blocked), *boundary, *state_->generation(), declared(),
                               *setup_.events);
}

JobOver Node::outcome(JobOver over) const {
  const Concluded concluded = state_ ? state_->concluded() : Concluded::not_yet;
  if (concluded == Concluded::not_yet) return over;
  return {.ok = true,
          .reason = std::move(over.reason),
          .early = concluded == Concluded::early,
          .left = over.left || over.fenced || over.node_only_failure};
}

void Node::conclude(const JobOver& over) {
  if (over.left || over.fenced || !report_ || state_->concluded() != Concluded::not_yet) return;
  if (RecordFiles* files = leaders_record_files_; files && !over.ok) {
    recorder_->measure(recorder_->now(), true);
    if (over.node_only_failure) {
      files->write_leaders_failure(over.reason);
    } else {
      files->write_failure(over.reason);
    }
  }
  if (over.node_only_failure || !report_->has_result()) return;
  try {
    report_->publish();
    report_->announce_result();
  } catch (const Error&) {
    if (over.ok) throw;  // a job that has already failed keeps its original error
  }
}

void Node::close(const JobOver& over) {
  if (record_files_) record_files_->close();
  const Error error = error_of_outcome(over);
  for (const auto& worker : workers_) worker->slot.close(error);
}

}  // namespace hemiola::runtime
