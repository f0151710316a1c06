// Fuzzes the bodies of messages from peers. Every decoder must survive arbitrary bytes, and what it
// accepts must encode to the same bytes again. A node must survive arbitrary messages about rows,
// whether or not its placement lets rows migrate.
#include <algorithm>
#include <functional>
#include <vector>

#include "hemiola/cluster/messages.h"
#include "hemiola/core/check.h"
#include "hemiola/table/rows/messages.h"
#include "hemiola/table/state_machine.h"
#include "hemiola/transfer/calls.h"

namespace {

using namespace hemiola;

template <class Message>
void round_trip(const Bytes& body) {
  const auto message = Message::decode(body);
  if (message) HEMIOLA_CHECK(std::ranges::equal(message->encode().span(), body.span()));
}

template <class Message>
void round_trip_with_id(const Bytes& body) {
  uint64_t id = 0;
  const auto message = Message::decode(body, id);
  if (message) HEMIOLA_CHECK(std::ranges::equal(message->encode(id).span(), body.span()));
}

// Of a join from another version only a part is read.
void join(const Bytes& body) {
  const auto message = Join::decode(body);
  if (message && message->version == kWireVersion) round_trip<Join>(body);
}

void membership(const Bytes& body) {
  const auto read = decode_membership(body);
  if (read) HEMIOLA_CHECK(std::ranges::equal(encode_membership(*read).span(), body.span()));
}

void records(const Bytes& body) {
  Reader reader(body);
  const auto length = reader.get<uint8_t>();
  const auto read = RowRecords::read(reader, RowForm(length));
  if (!read) return;
  for (size_t i = 0; i < read->count(); ++i) (void)read->key(i);
}

// Node 0 of three, with one operation of each kind in progress.
class NodeUnderFire {
 public:
  explicit NodeUnderFire(const char* placement) : tables_({table(placement)}, {NodeId{0}, 3, 1}) {
    want_.intents.push_back({TableId{0}, Clock{0}, Clock{100}, {Key{0}, Key{1}, Key{2}}});
    post(want_);
    push_.table = TableId{0};
    push_.keys = {Key{1}, Key{4}, Key{5}};
    push_.deltas.assign(6, 1);
    post(push_);
    fetch_.table = TableId{0};
    fetch_.keys = {Key{4}, Key{7}};
    post(fetch_);
    tick_.clock = Clock{1};
    tick_.dirty = {{TableId{0}, {Key{0}, Key{1}}}};
    post(tick_);
  }

  void message(NodeId from, Kind kind, std::span<const std::byte> rest) {
    Writer writer;
    writer.put(StreamHead{++numbers_[from.value], 0});
    if (!rest.empty()) std::memcpy(writer.skip(rest.size()), rest.data(), rest.size());
    on(MessageArrived{{from, NodeId{0}, Generation{1}, kind, std::move(writer).take()}});
  }

 private:
  static TableOptions table(const char* placement) {
    TableOptions options;
    options.spec = {"t", 8, 2, 0, {}};
    options.staleness = parse_staleness("async");
    options.placement = parse_placement(placement);
    return options;
  }
  void post(Call& call) { on(CallPosted{&call}); }
  void on(Event event) {
    out_.clear();
    machine_.on(event, Instant{}, out_);
  }

  TableSet tables_;
  TableStateMachine machine_{tables_};
  IntendCall want_;
  PushCall push_;
  FetchCall fetch_;
  TickCall tick_;
  Outbox out_;
  uint32_t numbers_[3] = {};
};

// The input has several messages, each after two bytes: sender and kind, then length.
void tables(const Bytes& body, const char* placement, Kind first, Kind last) {
  NodeUnderFire node(placement);
  Reader reader(body);
  while (reader.left() > 0) {
    const auto head = reader.get<uint8_t>();
    const size_t length = std::min<size_t>(reader.get<uint8_t>(), reader.left());
    const int kinds = static_cast<int>(last) - static_cast<int>(first) + 1;
    const auto kind = static_cast<Kind>(static_cast<int>(first) + head / 2 % kinds);
    node.message(NodeId{1U + head % 2}, kind, {reader.skip(length), length});
  }
}

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  static const std::vector<std::function<void(const Bytes&)>> kDecoders = {
      join,
      membership,
      records,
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
      round_trip_with_id<FileRequest>,
      round_trip_with_id<FileAnswer>,
      [](const Bytes& body) { tables(body, "intent", Kind::ask, Kind::acked); },
      [](const Bytes& body) { tables(body, "nups", Kind::ask, Kind::acked); },
      [](const Bytes& body) { tables(body, "static", Kind::mark, Kind::acked); },
  };
  if (size == 0) return 0;
  const auto body = Bytes::copy_of(std::as_bytes(std::span(data, size)).subspan(1));
  kDecoders[data[0] % kDecoders.size()](body);
  return 0;
}
