// Serves the snapshots that this node holds, and fetches those that it lacks (download.h). Nobody
// pushes, and a holder keeps nothing about its readers but their unanswered requests.
//
// It outlives generations, so a transfer goes on for as long as its two ends stay in the job. It
// never touches a file, because the event loop must not wait for a disk; it does that in the
// background.
#pragma once

#include <map>
#include <set>

#include "hemiola/transfer/download.h"

namespace hemiola::transfer {

// Deliberate defects for negative controls.
enum class Sabotage : uint8_t {
  none,
  ignores_ids,        // a holder answers with any snapshot of that name
  ignores_relays,     // every node fetches from the holder itself
  forgets_downloads,  // they begin anew in each generation
};

struct Options {
  size_t chunk_bytes = size_t{256} << 10;
  Sabotage sabotage = Sabotage::none;
};

class StateMachine : public hemiola::StateMachine {
 public:
  // `instance` must differ between a node's successive processes.
  StateMachine(NodeId self, uint64_t instance, Options options = {});

  void on(Event& event, Instant now, Outbox& out) override;

  // These three belong to the event loop, or precede its start.
  void hold(const std::string& name, Snapshot snapshot, bool is_complete = true);
  // `locate` is called in the background for each listing whose name has this prefix. An Error
  // refuses it, and a snapshot without parts means "not yet".
  using Locator = std::function<Snapshot(const std::string& name)>;
  void locate(std::string prefix, Locator locate);
  // StateReady waits until this node has that snapshot from a member, or none of them has it.
  void fetch_before_ready(std::string name) { needed_ = std::move(name); }

 private:
  struct Held {
    std::shared_ptr<const Snapshot> snapshot;
    uint64_t size = 0, available = 0;
  };
  struct Waiting {
    NodeId from;
    Request request;
  };
  struct Fetching {
    Download download;
    Fetch* call = nullptr;
    std::optional<NodeId> leader = {};  // the holder that stands for kCurrentLeader
  };

  void on_call(TransferCall& call, Outbox& out);
  void on_message(const Envelope& message, Instant now, Outbox& out);
  void on_request(NodeId from, Request request, Outbox& out);
  void on_notice(const Notice& notice, Outbox& out);
  void give_up_on(const Member& gone, Outbox& out);
  void on_workers_stopping();
  Fetching* begin_fetch(Fetch& fetch, Outbox& out);
  // Returns whether the download is over.
  bool advance(const std::string& name, Fetching& fetching, Instant now, Outbox& out);
  void review_holders(Fetching& fetching, Outbox& out) const;
  // Whether the job is known not to have this node or, for kCurrentLeader, any node but this one.
  bool is_outside_job(NodeId node) const;
  void answer_requests(Outbox& out);
  const Held* find(const std::string& name, uint64_t id) const;

  const NodeId self_;
  const Options options_;
  uint64_t last_download_;

  std::map<std::string, Held> held_;
  std::set<std::string> promised_;
  std::string located_prefix_;
  Locator locator_;
  std::vector<Waiting> waiting_;  // in the order of their arrival
  bool is_reading_ = false;       // from files, in the background

  std::map<std::string, Fetching> fetching_;
  Instant wakes_at_;
  std::string needed_;
  bool owes_ready_ = false;

  std::set<NodeId> links_;
  std::optional<NodeId> leader_;
  std::vector<Member> started_;  // see JoiningThrough
  Membership membership_;        // empty until this node is a member
};

}  // namespace hemiola::transfer
