// Fuzzes the bodies of messages from peers. Every decoder must survive arbitrary bytes, and what it
// accepts must encode to the same bytes again. A node must survive arbitrary messages about rows,
// under any placement, both while workers train and during a recovery.
#include <algorithm>
#include <cstring>
#include <functional>
#include <optional>
#include <vector>

#include "hemiola/cluster/messages.h"
#include "hemiola/core/finite.h"
#include "hemiola/steps/messages.h"
#include "hemiola/table/calls.h"
#include "hemiola/table/frames.h"
#include "hemiola/table/node_table.h"
#include "hemiola/table/state_machine.h"
#include "hemiola/transfer/state_machine.h"
#include "hemiola/unstable/core/check.h"
#include "hemiola/unstable/record/diagnosis.h"

namespace {

using namespace hemiola;

template <class Message>
void round_trip(const Bytes& body) {
  const auto message = try_decode<Message>(body);
  if (message) HEMIOLA_CHECK(std::ranges::equal(encode(*message).span(), body.span()));
}

// A node that holds one snapshot and fetches another gets the same bytes as each kind of message,
// before and after a listing.
void snapshot_message(const Bytes& body) {
  transfer::StateMachine machine(NodeId{0}, 1, {.chunk_bytes = 16});
  machine.hold("a", {1, "", {Part::in_memory("part", {Bytes::copy_of(std::string(50, 'x'))})}});
  Outbox out;
  const auto handle = [&](Event event) { machine.on(event, {}, out); };
  const auto receive = [&](Kind kind, const Bytes& bytes) {
    handle(MessageArrived{{NodeId{1}, NodeId{0}, {}, kind, bytes}});
  };
  transfer::Fetch fetch({"b", 0, {NodeId{1}}}, transfer::Fetch::Into::memory);
  handle(CallPosted{&fetch});
  const uint64_t download = try_decode<transfer::Request>(out.sends.at(0).body)->download;
  const Bytes answer = Bytes::copy_of(encode_as_text(download) + as_text(body));
  receive(Kind::ask_snapshot, body);
  receive(Kind::snapshot_range, answer);
  receive(Kind::snapshot_listing, answer);
  receive(Kind::snapshot_listing, encode(transfer::Answer{download, Snapshot{2, "", {{"p", 20}}}}));
  receive(Kind::snapshot_range, answer);
  receive(Kind::ask_snapshot, body);
}

// A Join with another wire version is only partly decoded, so it cannot be encoded again.
void join(const Bytes& body) {
  const auto message = decode_join(body);
  if (message && message->version == kWireVersion) round_trip<Join>(body);
}

void membership(const Bytes& body) {
  const auto read = try_decode<Membership>(body);
  if (read) HEMIOLA_CHECK(std::ranges::equal(encode(*read).span(), body.span()));
}

struct TableKind {
  const char* placement;
  const char* scheme;
  bool sparse = false;
  bool recovers = false;  // the node is in its second generation, and workers have not started
};

constexpr TableKind kTableKinds[] = {
    {"static", "async"},           {"static", "bsp strict"},   {"intent", "async"},
    {"nups", "essp(1)", true},     {"rotate", "async"},        {"static", "async", false, true},
    {"static", "bsp", true, true}, {"static", "ssp(1)", true}, {"rotate", "async", false, true}};

// Node 0 of three. Unless it recovers, it has one operation of each kind in progress.
class FuzzedNode {
 public:
  explicit FuzzedNode(const TableKind& kind) : tables_(setup(kind), place(0)) {
    state_machine_.emplace(tables_);
    if (kind.recovers) {
      state_machine_->end_generation();
      state_machine_.reset();
      tables_.begin_generation(place(0), {.generation = 2});
      state_machine_.emplace(tables_);
    }
    on(Notice{Connected{}});
    if (kind.recovers) return;
    on(Notice{JobStarted{}});
    post_calls(tables_.options(kTable).placement.rotates());
  }

  // Delivers a valid frame with one section, whose body is arbitrary.
  void receive_section(NodeId from, table::Section kind, std::span<const std::byte> body) {
    table::Frames& peer = peers_[from.value - 1];
    Outbox sent;
    peer.begin_event(sent);
    Writer& writer = peer.open(NodeId{0}, kind, kTable);
    if (!body.empty()) std::memcpy(writer.skip(body.size()), body.data(), body.size());
    peer.flush();
    for (Outbox::Send& send : sent.sends) {
      on(MessageArrived{{from, NodeId{0}, Generation{1}, send.kind, send.body, send.stream}});
    }
  }
  // Delivers arbitrary bytes as the first frame from node 1.
  void receive_frame(Kind kind, const Bytes& frame) {
    on(MessageArrived{{NodeId{1}, NodeId{0}, Generation{1}, kind, frame, {1, 0}}});
  }

 private:
  static constexpr TableId kTable{0};

  static Place place(uint32_t node) { return {NodeId{node}, 3, 1}; }
  static TableSetup setup(const TableKind& kind) {
    TableOptions options;
    options.spec = {.name = "t", .rows = kind.sparse ? 0U : 8U, .row_length = 2};
    if (kind.sparse) options.spec.optimizer = sgd(1);
    options.staleness = parse_staleness(kind.scheme);
    options.placement = parse_placement(kind.placement);
    return {.tables = {options}, .copies = 2, .cache_bytes = 1024};
  }

  void post_calls(bool rotates) {
    std::vector<Key> remote;
    for (Key key{0}; remote.size() < 4; ++key.value) {
      if (tables_.holding(kTable, key) == TableSet::Holding::none) remote.push_back(key);
    }
    intend_.intents.push_back({kTable, Clock{0}, Clock{100}, {Key{0}, remote[0], remote[1]}});
    on(CallPosted{&intend_});
    if (!rotates) post_push(remote[0]);
    tick_.clock = Clock{1};
    tick_.uses.resize(1);
    on(CallPosted{&tick_});
    fetch_.clock = Clock{1};
    fetch_.keys = {remote[2], remote[3]};
    on(CallPosted{&fetch_});
  }
  void post_push(Key key) {
    const auto updates = std::make_shared<table::RemoteUpdates>();
    updates->owner = tables_[kTable].owner_of(key);
    updates->keys = {key};
    updates->values = Bytes::copy_of("12345678");
    push_.parts = {{kTable, {updates}, {}}};
    if (tables_[kTable].policy.bypasses_cache()) {
      table::RowRequest& request =
          *push_.requests.emplace_back(std::make_shared<table::RowRequest>());
      request.owner = updates->owner;
      request.keys = {key};
      request.rows = MutableBytes(8);
    }
    on(CallPosted{&push_});
  }
  void on(Event event) {
    out_.clear();
    try {
      if (!diverged_) state_machine_->on(event, Instant{}, out_);
    } catch (const NonFiniteValue&) {
      diverged_ = true;  // NodeCore then gives the state machine no more events either
    }
  }

  TableSet tables_;
  table::IntendCall intend_;
  table::PushCall push_;
  table::FetchCall fetch_;
  table::FlushCall tick_;
  std::optional<TableStateMachine> state_machine_;
  table::Frames peers_[2] = {table::Frames(place(1)), table::Frames(place(2))};
  Outbox out_;
  bool diverged_ = false;
};

// The first byte chooses the kind of table. Each section that follows has a header of two bytes:
// one for its sender and kind, and one for its length in words of four bytes.
void table_sections(const Bytes& body) {
  constexpr int kSections = static_cast<int>(table::Section::replicated) + 1;
  Reader reader(body);
  FuzzedNode node(kTableKinds[reader.get<uint8_t>() % std::size(kTableKinds)]);
  while (reader.left() > 1) {
    const auto head = reader.get<uint8_t>();
    const size_t words = reader.get<uint8_t>() % 64;
    const size_t length = 4 * std::min(words, reader.left() / 4);
    const auto kind = static_cast<table::Section>(head / 2 % kSections);
    node.receive_section(NodeId{1U + head % 2}, kind, {reader.skip(length), length});
  }
}

// A record of a run comes from another node, or from a folder that anybody may have written.
void run_record(const Bytes& body) {
  const std::string text(reinterpret_cast<const char*>(body.span().data()), body.size());
  try {
    const record::RunRecord run = record::parse_record(
        R"({"hemiola_record":1,"run":{"state":"running"},"processes":[)" + text + "]}", "fuzz");
    record::diagnose(run);
    record::to_json(run);
  } catch (const Error&) {
  }
}

void table_frame(const Bytes& body) {
  for (const Kind kind : {Kind::table_frame, Kind::table_chunk})
    FuzzedNode(kTableKinds[0]).receive_frame(kind, body);
}

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  static const std::vector<std::function<void(const Bytes&)>> kDecoders = {
      join,
      membership,
      round_trip<Ready>,
      round_trip<Heartbeat>,
      round_trip<Failed>,
      round_trip<Finished>,
      round_trip<End>,
      round_trip<WantBlock>,
      round_trip<BlocksDone>,
      round_trip<AskLeave>,
      round_trip<GiveBlock>,
      round_trip<ReducePart>,
      round_trip<ReduceSum>,
      round_trip<steps::StepStatus>,
      round_trip<steps::Proceed>,
      round_trip<steps::ReplayTime>,
      round_trip<transfer::Request>,
      round_trip<transfer::Answer>,
      snapshot_message,
      table_frame,
      table_sections,
      run_record,
  };
  if (size == 0) return 0;
  const auto body = Bytes::copy_of(std::as_bytes(std::span(data, size)).subspan(1));
  kDecoders[data[0] % kDecoders.size()](body);
  return 0;
}
