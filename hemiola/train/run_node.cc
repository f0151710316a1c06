#include "hemiola/train/run_node.h"

#include <sys/eventfd.h>
#include <sys/resource.h>
#include <unistd.h>

#include <algorithm>
#include <chrono>
#include <filesystem>
#include <memory>
#include <optional>
#include <sstream>
#include <string_view>
#include <vector>

#include "hemiola/cluster/state_machine.h"
#include "hemiola/core/random.h"
#include "hemiola/net/handshake.h"
#include "hemiola/net/membership/etcd_store.h"
#include "hemiola/net/membership/membership_store.h"
#include "hemiola/net/node.h"
#include "hemiola/train/codec_speeds.h"
#include "hemiola/train/data_files.h"
#include "hemiola/train/loading.h"
#include "hemiola/train/node_life.h"
#include "hemiola/train/report.h"
#include "hemiola/train/run_choice.h"
#include "hemiola/train/run_data.h"
#include "hemiola/train/run_node_rescue.h"
#include "hemiola/train/run_node_watch.h"
#include "hemiola/train/run_options.h"
#include "hemiola/train/run_settings.h"
#include "hemiola/train/state_options.h"
#include "hemiola/transfer/sending_store.h"
#include "hemiola/transfer/state_machine.h"

namespace hemiola {
namespace {

double cpu_seconds() {
  rusage usage{};
  ::getrusage(RUSAGE_SELF, &usage);
  const auto seconds = [](const timeval& t) {
    return static_cast<double>(t.tv_sec) + 1e-6 * static_cast<double>(t.tv_usec);
  };
  return seconds(usage.ru_utime) + seconds(usage.ru_stime);
}

// The time too: in containers every process may have the same id.
uint64_t instance_of(const NodePlace& place) {
  if (place.instance != 0) return place.instance;
  static const uint64_t instance =
      mix(static_cast<uint64_t>(::getpid()),
          static_cast<uint64_t>(std::chrono::system_clock::now().time_since_epoch().count()));
  return instance;
}

// A node that joins later gets its state from the others, and the checkpoint may be gone.
bool resumes(const Flags& flags, bool joins_later) {
  return flags.resume && !(joins_later && !is_there(flags.resume.path));
}

// Without this check the shortage would show much later, as a peer that never arrives or as a model
// that cannot be saved.
void require_file_descriptors(const Job& job) {
  // For the event loop, the membership store, and the files of data and results.
  constexpr size_t kBesideLinks = 16;
  const size_t needed = kBesideLinks + job.cluster.nodes - 1;
  std::vector<net::Fd> opened;
  while (opened.size() < needed) {
    net::Fd next(::eventfd(0, EFD_CLOEXEC));
    if (!next) break;
    opened.push_back(std::move(next));
  }
  if (opened.size() == needed) return;
  throw Error("a node of this job must open about " + std::to_string(needed) +
              " sockets and files, which exceeds the limit; raise `ulimit -n`");
}

}  // namespace

net::NodeOptions node_options(const Job& job, const NodePlace& place, Progress& progress) {
  require_file_descriptors(job);
  net::NodeOptions options;
  options.self = place.self;
  options.nodes = job.most_nodes();
  options.job = job.name;
  options.secret = place.secret;
  options.tls = job.meeting.tls;
  options.join_ms = static_cast<int>(job.cluster.join_timeout.seconds() * 1e3);
  options.log = [&progress](Level level, std::string_view line) { progress.log(level, line); };
  return options;
}

ClusterOptions cluster_options(const Job& job, const Flags& flags, const NodePlace& place,
                               const std::string& address) {
  ClusterOptions options = job.cluster;
  options.self = place.self;
  options.address = address;
  options.rendezvous = place.self.value == 0 ? address : place.rendezvous;
  options.job_summary = agreement_text(job);
  options.instance = instance_of(place);
  options.goes_on = job.survives();
  if (options.goes_on) options.on_silence = OnSilence::remove;
  options.most_nodes = job.most_nodes();
  const bool store = !place.views.empty() || job.in_etcd();
  options.keeper = store ? MembershipStorage::store : MembershipStorage::leader;
  options.state_machines = NodeLife::state_machines(job);
  options.reads = true;
  if (resumes(flags, place.comes_later) && is_there(flags.resume.path)) {
    Manifest manifest = read_manifest(flags.resume.path);
    options.progress_log = std::move(manifest.progress_log);
    options.resumed_data_digest = manifest.data;
    options.passes = 2 * job.train.epochs;
  }
  options.run = run_text(flags);
  return options;
}

net::EtcdPlace etcd_place(const Job& job, const NodePlace& place) {
  std::string secret = place.secret;
  if (secret.empty()) {
    // A node that does not listen has no peers to share a secret with, so it draws its own.
    const net::Nonce drawn = net::random_nonce();
    secret.assign(drawn.begin(), drawn.end());
  }
  return {job.meeting.etcd, {job.name, secret, place.rendezvous}, instance_of(place)};
}

// Where the membership is stored outside of the nodes; nullptr: the leader stores it.
std::unique_ptr<net::MembershipStore> membership_store_for(const Job& job, const NodePlace& place) {
  if (!place.views.empty()) return net::membership_service_at(place.views);
  if (!job.in_etcd()) return nullptr;
  const net::EtcdPlace etcd = etcd_place(job, place);
  auto store = net::membership_in_etcd(etcd);
  // The nodes of a running job continue without etcd, so a node that joins later may wait for it.
  if (place.comes_later) return store;
  if (const auto error = net::wait_for_etcd(etcd, job.cluster.join_timeout.seconds())) {
    throw TryAgain(*error);
  }
  return store;
}

std::string reached_at(const NodePlace& place, const net::Listener& listener) {
  if (place.listen.empty()) return "none";
  if (place.host.empty()) return listener.address();
  net::Address address = net::Address::parse(listener.address());
  address.host = place.host;
  return address.text();
}

namespace {
std::unique_ptr<Activity> show_loading(const Job& job, const NodePlace& place, Progress& progress) {
  if (place.self.value != 0 || place.comes_later || !progress.shows_live()) return nullptr;
  const DataOptions& data = job.data;
  std::istringstream paths(data.train + "," + data.valid + "," + data.test);
  uint64_t bytes = 0;
  for (std::string path; std::getline(paths, path, ',');) bytes += size_of(path);
  return std::make_unique<Activity>(progress, Activity::Is::loading, bytes);
}

void serve_files(const Ask& ask, RunData& read, std::optional<RunOffer>& offer,
                 const SendingStore& files) {
  const FilePlaces data = [&](const std::string& name) { return read.place(name); };
  FileServer(ask, offer ? offer->fetched(data) : data, [&](const std::string& name) {
    return files.place(name);
  }).serve();
}

bool was_to_throw(const Flags& flags, const NodePlace& place) {
  return place.self.value == flags.throwing_node && !place.comes_later;
}

NodeCounters counters_of(const net::Node& node, double cpu_before) {
  return {node.stats().bytes_sent, node.stats().messages_sent, cpu_seconds() - cpu_before};
}

// What a node has once its data are read: its part of the job, and of the run on disk.
class Workplace {
 public:
  // All that it is given must outlive it.
  Workplace(const Job& job, const FarRun& run, const NodePlace& place, const RunData& data,
            std::shared_ptr<SendingStore> files, WatchedCluster& cluster, Progress& progress)
      : life(job, data.loaded, run_settings(job, run.flags, data.loaded),
             sampling_of(job, *data.loaded.task), place.self,
             job.sync.average.codec == CodecRule::Kind::automatic ? measured_codec_speeds()
                                                                  : std::vector<CodecSpeed>()),
        job_(job),
        data_(data),
        progress_(progress),
        flags_(run.flags),
        there_(run.there),
        far_(place.host.empty() ? nullptr : std::move(files)) {
    // With etcd the job may have begun already. Then this node hears which run it is when it joins.
    if (!job.in_etcd()) enter_folder();
    if (far_) life.follows = [this](const Member& leader) { far_->follow(leader); };
    open(place.comes_later);
    life.enters = [this, &cluster](const Membership& membership) {
      if (join_run(job_, membership.run, flags_) || job_.in_etcd()) {
        enter_folder();
        open(membership.begun);
      }
      if (resumed_ && resumed_->cut_anew) cluster.forget_resumed_blocks();
    };
    life.draft = [this, &cluster] {
      cluster.names_stalls = false;
      return final_report()->draft();
    };
    life.lost_rows = [this] {
      return lost_rows(job_, flags_, data_.loaded, checkpoints_.get(), progress_);
    };
    life.listener = [this] { return report(); };
    if (place.self.value != 0 || place.comes_later) return;
    progress.text(data.loaded.description + "\n" +
                  sharing_text(job, data.loaded, place.host.empty()));
    if (resumed_ && !resumed_->text.empty()) progress.text(resumed_->text + "\n");
    if (!job.in_etcd()) report();
  }

  void rescue(Stranded stranded, NodeCore& core) {
    if (!checkpoints_ || !life.share()) return;
    rescuer_.post(
        rescue_work(std::move(stranded), core, *life.share(), data_of(data_.loaded), progress_));
  }

  JobOver finish(JobOver over) {
    if (checkpoints_) checkpoints_->finish(over.ok);
    const bool others_go_on = over.left || over.fenced || over.alone;
    if (life.concluded() != Concluded::not_yet) return over;
    if (others_go_on || !report_ || !report_->has_result()) return over;
    try {
      final_report()->publish();
      report_->print_result();
    } catch (const Error&) {
      if (over.ok) throw;  // else the job has its reason
    }
    return over;
  }

  NodeLife life;

 private:
  Report* final_report() {
    if (checkpoints_) report()->checkpointed(checkpoints_->totals());
    return report();
  }

  void enter_folder() {
    if (flags_.mark.empty()) return;
    folder_.emplace(RunFolder::join(flags_.out, flags_.mark));
    if (folder_->path() != flags_.out && there_.empty()) {
      progress_.log(Level::warning, "another run on this machine is in " + flags_.out +
                                        ", so this node writes into " + folder_->path());
    }
    flags_.out = folder_->path();
    link_checkpoints(job_, flags_);
    if (far_) far_->enter(flags_.out, checkpoint_folder(job_, flags_));
  }

  void open(bool joins_later) {
    resumed_ = resumes(flags_, joins_later) ? resumed_from(job_, flags_, data_.loaded) : nullptr;
    checkpoints_ = checkpoints_for(job_, flags_, data_.loaded, resumed_.get(), progress_,
                                   far_ ? *far_ : disk());
    life.out = flags_.out;
    life.store = far_ ? far_.get() : &disk();
    life.planned_workers = planned_workers(job_, flags_);
    life.resumed = resumed_.get();
    life.checkpoints = checkpoints_.get();
  }

  Report* report() {
    if (!report_) {
      report_ =
          std::make_unique<Report>(job_, data_.loaded, flags_, "net", data_.seconds, progress_);
    }
    return report_.get();
  }

  const Job& job_;
  const RunData& data_;
  Progress& progress_;
  Flags flags_;                      // which run this is; it may be known only when the node joins
  const std::string there_;          // as in FarRun
  std::optional<RunFolder> folder_;  // none: nobody else knows the folder, or it is not known yet
  const std::shared_ptr<SendingStore> far_;  // none: all nodes are on this machine
  std::unique_ptr<const Resumed> resumed_;
  std::unique_ptr<Checkpoints> checkpoints_;
  std::unique_ptr<Report> report_;
  Background rescuer_{0, 0};
};

}  // namespace

JobOver outcome_of(JobOver over, Concluded concluded) {
  if (concluded == Concluded::not_yet) {
    if (!over.ok && says_full(over.reason)) over.early = true;  // another try may find room
    return over;
  }
  return {.ok = true,
          .reason = std::move(over.reason),
          .early = concluded == Concluded::early,
          .left = over.left || over.fenced || over.alone};
}

void warn_of_unreached_throw(const Flags& flags, Progress& progress) {
  if (flags.throwing_step == 0) return;
  progress.log(Level::warning, "--throw had no effect, because no worker of node " +
                                   std::to_string(flags.throwing_node) + " reached step " +
                                   std::to_string(flags.throwing_step));
}

std::string agreement_text(const Job& job) {
  std::string text;
  for (const auto& [key, value] : job.values) {
    const bool own = key == "cluster.secret_file" || key == "cluster.rendezvous" ||
                     key == "cluster.cert" || key == "cluster.key" || key == "cluster.ca" ||
                     key.starts_with("cluster.etcd_");
    if (!own) text += key + " = " + value + "\n";
  }
  return text;
}

JobOver run_node(const Job& job, const Flags& flags, const NodePlace& place, Progress& progress,
                 net::LeaveRequests* requests) {
  const double cpu_before = cpu_seconds();
  const bool alone = place.listen.empty();
  const auto read = std::make_shared<RunData>(job, flags, progress);
  const auto load = [read] { read->load(); };
  auto reading = show_loading(job, place, progress);
  if (alone) load();

  net::Listener listener = alone ? net::Listener::none() : net::Listener::open(place.listen);
  const std::string address = reached_at(place, listener);
  const ClusterOptions cluster = cluster_options(job, flags, place, address);
  auto core = std::make_unique<NodeCore>(place.self);
  core->add(StateMachineId::cluster, std::make_unique<WatchedCluster>(cluster, progress));
  auto& watch = static_cast<WatchedCluster&>(*core->machine(StateMachineId::cluster));
  core->add(StateMachineId::files, std::make_unique<FileStateMachine>(cluster.instance));
  core->await_prepared();

  std::unique_ptr<Workplace> workplace;
  NodeCore& machines = *core;
  net::NodeOptions options = node_options(job, place, progress);
  watch.stranded = [&](Stranded is) { workplace->rescue(std::move(is), machines); };
  std::unique_ptr<net::MembershipStore> store = membership_store_for(job, place);
  if (store) options.propose = [&](Outbox::Proposal p) { store->propose(std::move(p)); };
  const auto work = [&workplace](WorkerPort& port) { workplace->life.run(port); };
  net::Node node(std::move(options), std::move(listener), std::move(core),
                 [&](WorkerPort& port) { alone ? work(port) : watch.run(port, work); });
  const Ask ask = [&node](Call& call) { node.call(call); };
  const auto files = std::make_shared<SendingStore>(ask, place.self, cluster.instance);
  // Later, or with etcd, node 0 may be another process than the one that began the run.
  const bool from_start = !alone && !place.comes_later && !job.in_etcd();
  FarRun run{flags, ""};
  const auto settle = [&] {
    reading.reset();
    workplace = std::make_unique<Workplace>(job, run, place, *read, files, watch, progress);
    workplace->life.counters = [&] { return counters_of(node, cpu_before); };
    workplace->life.live_in(machines);
    const BlockPlan plan = read->loaded.task->plan(workplace->life.planned_workers);
    node.tell(Prepared{"", read->loaded.digest, plan.examples()});
  };
  const auto failed = [&node](const std::string& error) { node.tell(Prepared{error}); };
  std::unique_ptr<Loading> loading;
  if (alone) {
    settle();
  } else {
    const auto first = [&] {
      if (from_start && place.self.value > 0 && !place.host.empty()) {
        run = ask_for_run(job, flags, ask);
      }
      read->flags = run.flags;
    };
    read->share(node, place.self, !from_start);
    loading = std::make_unique<Loading>(first, load, settle, failed);
  }
  if (store) store->start([&node](Event event) { node.tell(std::move(event)); });

  if (requests) requests->tell([&node](LeaveAsked asked) { node.tell(asked); });
  std::optional<RunOffer> offer;
  if (from_start && place.self.value == 0) offer.emplace(flags);
  if (!alone) node.beside([&] { serve_files(ask, *read, offer, *files); });
  JobOver over = node.run();
  if (requests) requests->finish();
  if (over.ok && !over.left && was_to_throw(flags, place)) warn_of_unreached_throw(flags, progress);
  read->hush();
  loading.reset();
  over = outcome_of(std::move(over), workplace ? workplace->life.concluded() : Concluded::not_yet);
  if (store && over.ok && !over.left) store->job_over(place.self, job_finished(over));
  store.reset();  // it uses `node`
  return workplace ? workplace->finish(over) : over;
}

}  // namespace hemiola
