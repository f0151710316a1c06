// One node of a guest's job, real or simulated: its workers, and the machines for what they
// declare.
#pragma once

#include <exception>
#include <memory>
#include <mutex>
#include <set>
#include <string>
#include <thread>
#include <vector>

#include "hemiola/guest/course.h"
#include "hemiola/train/node_life.h"

namespace hemiola::guest {

using Script = std::function<void(Worker&)>;

// `launched`: so many nodes, whatever the options say. Throws Error.
Job job_of(const Options& options, std::optional<uint32_t> launched = {});

class Node {
 public:
  // What it is given must outlive it.
  Node(const Job& job, const Options& options, NodeId self, const Script& script, bool simulated);
  ~Node() { join(); }

  // Runs the script as this node's worker `local`: in the calling thread, or in one of its own.
  void work(uint32_t local);
  void start(uint32_t local);

  // Waits until all workers have declared their tables, and makes the machines. Throws what a
  // worker has thrown before. `buffers`: those of replicas in this process so far.
  std::unique_ptr<NodeCore> make_core(ClusterOptions cluster, std::set<const float*>& buffers);
  // What the driver's workers run, under each membership.
  void serve(WorkerPort& port);
  bool has_served() const { return served_; }
  // Set these before serve(): it is called for the first time; this node is to leave in order.
  std::function<void()> begins, leave;
  bool has_withdrawn() const { return withdrawn_; }

  // The job is over: all calls of the script throw `why`.
  void end(const std::exception_ptr& why);
  void join();
  // After join(): the first exception of the script that end() did not cause.
  std::exception_ptr failure() const { return failure_; }
  // After join(): set if all workers of the job have finished.
  std::optional<Result> result() const { return guests_[0]->course.result(); }

 private:
  struct Guest {
    Guest(const Job& job, const Options& options, uint32_t id, bool simulated)
        : seat(simulated), memory(job, id, seat), course(job, options, id, seat, memory) {}
    Seat seat;
    Memory memory;
    Course course;
    std::thread thread;
  };

  [[noreturn]] void withdraw(Seat& seat);

  const Job& job_;
  const Options& options_;
  const NodeId self_;
  const Script& script_;
  const bool simulated_;
  std::vector<std::unique_ptr<Guest>> guests_;
  LoadedTask declared_;
  std::optional<NodeLife> life_;
  std::atomic<bool> served_ = false, withdrawn_ = false;
  std::mutex mutex_;  // guards the next two
  bool over_ = false;
  std::exception_ptr failure_;
};

// What an exception says.
std::string what(const std::exception_ptr& error);

}  // namespace hemiola::guest
