// The table state machine's messages. Each begins with a StreamHead and is taken in exactly once,
// in order on each pair of nodes (core/streams.h).
//
//   mark     all -> all         my updates of clocks below `clock` are before this, or settled
//   ask      any -> owner       send me these rows: for one read, or because my workers want them
//   give     owner -> asker     a copy for one read, a copy that I keep fresh, or the row itself
//   taken    new -> old owner   I own these rows now; they hold all updates that I sent you before
//   change   any -> owner       add these
//   settled  owner -> origin    N updates of your batch are in their rows; not under static
//   renew    owner -> holder    new values of rows of which you keep a copy
//   round    owner -> holder    your copies of my rows are complete through `complete`
//   leave    holder -> owner    I have dropped my copies of these rows
//   located  old owner -> home  these nodes own these rows now
//   heat     any -> home        how often my workers wanted these rows
//   hot      home -> all        keep copies of these rows from now on, and no longer of those
//   acked    both ways          bare acknowledgement
//
// A node that does not own a row forwards an ask or a change to the last owner that it knows.
#pragma once

#include <optional>
#include <vector>

#include "hemiola/codec/row_coding.h"
#include "hemiola/core/streams.h"

namespace hemiola {

// The rows of a received message: each a key and the row in its form. Points into the message's
// body.
class RowRecords {
 public:
  // Takes the rest of `reader`; nullopt unless that is whole records.
  static std::optional<RowRecords> read(Reader& reader, const RowForm& form);

  // Bytes of one record.
  static size_t size_of(const RowForm& form) { return sizeof(Key) + form.bytes(); }

  size_t count() const { return count_; }
  Key key(size_t i) const;
  std::vector<Key> keys() const;
  // The row's floats, valid until the next call. REQUIRES: bodies start at multiples of 4 bytes.
  const float* row(size_t i);
  const std::byte* encoded(size_t i) const { return records_ + i * record_ + sizeof(Key); }

 private:
  explicit RowRecords(const RowForm& form) : form_(form), record_(size_of(form)) {}

  RowForm form_;
  const std::byte* records_ = nullptr;
  size_t record_ = 0;
  size_t count_ = 0;
  std::vector<float> decoded_;
};

// The sender's whole clock state, so that a later mark replaces an earlier one. generation:
// barriers passed; start: the clock after the last one. clock: kClockNever when all workers of the
// node wait at the next barrier, where their highest clock was `last`.
struct MarkBody {
  uint32_t generation = 0;
  Clock start;
  Clock clock;
  Clock last;
};

struct MarkMessage {
  StreamHead stream;
  MarkBody mark;
  uint32_t low = 0;  // as in RoundBody
};

struct AskHead {
  StreamHead stream;
  TableId table;
  NodeId origin;
  Clock needed;
  uint32_t want = 0;  // 1: the asker's workers have announced that they will use them
  uint32_t hops = 0;
  // uint32_t count, keys
};

enum class GiveKind : uint32_t { passing, kept, owned };

struct GiveHead {  // GiveRecords follow; under static one GiveKind and RowRecords
  StreamHead stream;
  TableId table;
  Clock complete;
};

struct GiveRecord {  // UnitRecords and the row follow; an owned row travels as floats
  Key key;
  uint32_t moves = 0;  // how often the row has changed its owner
  GiveKind kind{};
  uint32_t units = 0;  // UnitRecords that follow, if the row is given away
};

struct ChangeHead {  // RowRecords follow
  StreamHead stream;
  TableId table;
  NodeId origin;
  uint32_t batch = 0;   // as the origin numbers it
  uint32_t packed = 0;  // 1: rows are in the table's coding; 0: floats
  Clock clock;          // strict tables add in the order of these two
  WorkerId worker;
};

struct SettledBody {
  StreamHead stream;
  uint32_t batch = 0;
  uint32_t rows = 0;
};

// Begins all other messages about a table. A list follows; in `hot` two, in `renew` RowRecords.
struct TableHead {
  StreamHead stream;
  TableId table;
};

struct RoundBody {
  StreamHead stream;
  Clock complete;
  uint32_t low = 0;  // the sender has dropped its batches below this one
};

struct LocatedRecord {
  Key key;
  uint32_t moves = 0;
  NodeId owner;
};

struct HeatRecord {
  Key key;
  float share = 0;  // fraction of the sender's clocks in which it wanted the row
};

// A head with lists behind it.
template <Packed Head, class... T>
Writer written(const Head& head, const std::vector<T>&... lists) {
  Writer writer((sizeof head + ... + (4 + lists.size() * sizeof(T))));
  writer.put(head);
  (writer.put_all(std::span<const T>(lists)), ...);
  return writer;
}

// Sends that, and returns the message's number.
template <class... T>
uint32_t send_in_stream(Streams& streams, NodeId to, Kind kind, Outbox& out, const T&... parts) {
  return streams.send(to, kind, written(parts...), out);
}

// Sends each node its list, unless that is empty.
template <Packed Head, class T>
void send_to_each(Streams& streams, Kind kind, Outbox& out, const Head& head,
                  const std::vector<std::vector<T>>& by_node) {
  for (uint32_t n = 0; n < by_node.size(); ++n) {
    if (!by_node[n].empty()) send_in_stream(streams, NodeId{n}, kind, out, head, by_node[n]);
  }
}

}  // namespace hemiola
