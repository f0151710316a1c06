#include "hemiola/guest/run.h"

#include <fcntl.h>
#include <signal.h>
#include <sys/wait.h>
#include <unistd.h>

#include <cstdio>
#include <cstring>
#include <iostream>
#include <utility>

#include "hemiola/guest/node.h"
#include "hemiola/launch/external.h"
#include "hemiola/launch/gang.h"
#include "hemiola/net/forks.h"
#include "hemiola/net/membership/folder_store.h"
#include "hemiola/train/run_options.h"

namespace hemiola {
namespace {

using guest::Script;

// The others went on without this node while it did not answer.
struct Dropped : Error {
  using Error::Error;
};

void flush_output() {
  std::cout.flush();
  std::fflush(nullptr);
}

// This process as a node.
class RealNode {
 public:
  RealNode(const Job& job, Options options, const Script& script, NodePlace place)
      : job_(job),
        options_(std::move(options)),
        place_(std::move(place)),
        guests_(job, options_, place_.self, script, false) {
    if (!options_.listener) return;
    options_.listener = [this, listener = options_.listener](const News& news) {
      const std::lock_guard lock(telling_);
      listener(news);
    };
  }

  // Set these before run().
  std::unique_ptr<net::MembershipStore> store;  // else as the job says
  // Copies are silent when a person stops them (Ctrl-Z, a debugger), and none can replace the
  // caller.
  bool waits_for_silent = false;
  // If this node withdraws from the job, the caller of run() waits until the others have finished.
  bool awaits_the_others = false;

  // From any thread, at any time. The first reason counts.
  void stop(const std::exception_ptr& why) {
    if (const std::lock_guard lock(stopping_); !why_) why_ = why;
    stop_.request_stop();
  }
  guest::Node& guests() { return guests_; }

  Result run() {
    const std::stop_callback asked(options_.stop,
                                   [this] { stop(std::make_exception_ptr(Interrupted())); });
    for (uint32_t w = 1; w < job_.cluster.workers; ++w) guests_.start(w);
    std::thread loop([this] {
      try {
        drive_when_admitted();
      } catch (...) {
        stop(std::current_exception());
      }
      guests_.end(why_);
    });
    guests_.work(0);
    loop.join();
    guests_.join();
    if (guests_.result()) return *guests_.result();
    if (ended_well_ && !guests_.failure()) return {.took_part = false};
    std::rethrow_exception(guests_.failure() ? guests_.failure() : why_);
  }

 private:
  // Jobs that follow each other meet at one address, where node 0 may still be ending the last one.
  [[noreturn]] void drive_when_admitted() {
    constexpr Duration kPause = milliseconds(50), kPatience = seconds(10);
    for (Duration waited;; waited = waited + kPause) {
      try {
        drive();
      } catch (const Error& error) {
        const bool too_soon = std::strstr(error.what(), "it runs another job") != nullptr;
        if (!too_soon || guests_.has_served() || waited >= kPatience) throw;
      }
      std::this_thread::sleep_for(std::chrono::nanoseconds(kPause.ns));
    }
  }

  // Throws why the job has ended.
  [[noreturn]] void drive() {
    const bool alone = place_.listen.empty();
    if (!alone) net::close_sockets_in_forks();
    net::Listener listener = alone ? net::Listener::none() : net::Listener::open(place_.listen);
    ClusterOptions cluster = cluster_options(job_, {}, place_, reached_at(place_, listener));
    if (!store) store = membership_store_for(job_, place_);
    if (store) cluster.keeper = MembershipStorage::store;
    if (waits_for_silent) cluster.on_silence = OnSilence::wait;
    Progress unused({.quiet = true});
    net::NodeOptions options = node_options(job_, place_, unused);
    options.log = [this](Level level, std::string_view line) {
      if (level < Level::warning || !options_.listener) return;
      options_.listener({News::Kind::warning, std::string(line)});
    };
    if (store) options.propose = [this](Outbox::Proposal p) { store->propose(std::move(p)); };
    std::set<const float*> buffers;
    auto core = guests_.make_core(std::move(cluster), buffers);
    net::Node node(std::move(options), std::move(listener), std::move(core),
                   [this](WorkerPort& port) { guests_.serve(port); });
    const std::stop_callback stops(stop_.get_token(), [&] { node.stop(guest::what(why_)); });
    if (store) store->start([&node](Event event) { node.tell(std::move(event)); });
    guests_.leave = [&node] { node.tell(LeaveAsked{}); };
    const JobOver over = node.run();
    ended_well_ = job_finished(over) || (over.ok && awaits_the_others && guests_.has_withdrawn());
    if (store && over.ok && !over.left) store->job_over(place_.self, job_finished(over));
    store.reset();  // it uses `node`
    if (over.fenced) throw Dropped(over.reason);
    throw Error(over.reason);
  }

  const Job& job_;
  Options options_;
  const NodePlace place_;
  guest::Node guests_;
  std::mutex telling_, stopping_;
  std::stop_source stop_;
  std::exception_ptr why_;  // set once, before `stop_`
  bool ended_well_ = false;
};

// A copy of the caller. It says to `tell` why it failed. Returns its exit code.
int be_a_copy(const Job& job, const Options& options, const Script& script, const GangPlace& place,
              int tell) {
  const Script flushing = [&](Worker& worker) {
    script(worker);
    flush_output();
  };
  try {
    RealNode node(job, options, flushing, place.in_job(0));
    node.waits_for_silent = true;
    node.awaits_the_others = true;  // the process that has made this copy does
    node.run();
    place.mark(GangPlace::State::on_its_own);
    return 0;
  } catch (const Dropped&) {
    place.mark(GangPlace::State::dropped);
  } catch (...) {
    flush_output();
    ::dprintf(tell, "%s\n", guest::what(std::current_exception()).c_str());
  }
  return 1;
}

struct FirstCopy {
  ~FirstCopy() {
    ::kill(pid, kEndGang);
    TEMP_FAILURE_RETRY(::waitpid(pid, nullptr, 0));
  }
  pid_t pid;
};

// The caller is node 0. Its first copy starts the other nodes, and replaces them: that one still
// has the caller's memory as it was before the work.
Result run_with_copies(const Job& job, const Options& options, const Script& script) {
  const Gang gang(job.cluster.nodes);
  int ends[2];
  if (::pipe2(ends, O_CLOEXEC) != 0) throw Error("cannot start nodes: " + net::system_text(errno));
  net::Fd heard(ends[0]), told(ends[1]);
  flush_output();  // or each copy would write it too
  RealNode node(job, options, script, gang.place(0).in_job(0));
  node.waits_for_silent = true;
  std::jthread watch;
  const FirstCopy first{fork_child([&] {
    for (const int s : {SIGINT, SIGHUP}) ::signal(s, SIG_IGN);  // they are for the caller
    const Gang::End end = gang.keep(1, [&](const GangPlace& place) {
      return be_a_copy(job, options, script, place, told.get());
    });
    ::dprintf(told.get(), "%s\n", end.why.c_str());
    return 0;
  })};
  told.reset();
  watch = std::jthread([&] {
    std::string why;
    for (char c; TEMP_FAILURE_RETRY(::read(heard.get(), &c, 1)) == 1 && c != '\n';) why += c;
    if (!why.empty()) node.stop(std::make_exception_ptr(Error(why)));
  });
  return node.run();
}

// `hemiola run` has started this process, perhaps in place of a dead one.
Result run_in_gang(const Job& job, const Options& options, const Script& script,
                   const GangPlace& place, uint32_t number) {
  const std::string views = place.views(number);
  if (net::is_over_in_folder(views)) return {.took_part = false};
  RealNode node(job, options, script, place.in_job(number));
  const auto over = [&] {
    if (!node.guests().has_served()) node.stop(std::make_exception_ptr(Dropped("the job is over")));
  };
  if (job.survives()) node.store = net::membership_in_folder(views, over);
  node.awaits_the_others = true;
  place.mark(GangPlace::State::joining);
  node.guests().begins = [&] { place.mark(GangPlace::State::in_job); };
  try {
    const Result result = node.run();
    while (node.guests().has_withdrawn() && !net::is_over_in_folder(views)) {
      place.mark(GangPlace::State::joining);
      if (options.stop.stop_requested()) throw Interrupted();
      std::this_thread::sleep_for(std::chrono::milliseconds(50));
    }
    net::end_in_folder(views);
    if (result.took_part) place.mark(GangPlace::State::on_its_own);
    return result;
  } catch (const Interrupted&) {
    throw;
  } catch (const Error& error) {
    if (net::is_over_in_folder(views)) return {.took_part = false};
    if (dynamic_cast<const Dropped*>(&error)) place.mark(GangPlace::State::dropped);
    throw;
  }
}

}  // namespace

void terminal(const News& news) {
  const char* who = news.kind == News::Kind::warning ? "hemiola: " : "";
  std::fprintf(stderr, "%s%s\n", who, news.text.c_str());
}

Result run(const Options& options, const std::function<void(Worker&)>& work) {
  static std::atomic<uint32_t> jobs = 0;  // under a launcher the n-th jobs of all processes meet
  const Environment variables = environment();
  const auto in_gang = GangPlace::found_in(variables);
  Job job = guest::job_of(options, in_gang ? std::optional(in_gang->nodes) : std::nullopt);
  if (in_gang) return run_in_gang(job, options, work, *in_gang, jobs++);

  LaunchHints hints{.rendezvous = job.meeting.rendezvous, .most = job.cluster.most_nodes};
  if (variables.contains("JOB_COMPLETION_INDEX") && job.cluster.nodes > 1) {
    hints.size = job.cluster.nodes;  // Kubernetes alone does not say it
  }
  const auto launched = find_place(variables, hints);
  check_meeting(job, launched.has_value());
  if (!launched && job.cluster.nodes > 1) return run_with_copies(job, options, work);
  if (!launched) return RealNode(job, options, work, {}).run();
  job = guest::job_of(options, launched->size);
  job.name += "-" + std::to_string(jobs++);
  Progress warnings({.quiet = true});
  return RealNode(job, options, work, external_place(*launched, job, warnings)).run();
}

}  // namespace hemiola
