#include "hemiola/average/schemes/lending.h"

#include <algorithm>
#include <cmath>
#include <utility>

#include "hemiola/core/check.h"

namespace hemiola {

Lending::Lending(Crew& crew)
    : Strategy(crew),
      pieces_(crew.options().pieces.size()),
      borrowers_(crew.local().size()),
      post_(crew.place()) {
  for (uint32_t p = 0; p < pieces_.size(); ++p) {
    pieces_[p].last = home(p);
    pieces_[p].here = home(p) == crew.place().self;
  }
}

template <class F>
void Lending::each_row(uint32_t piece, F&& f) {
  const RowPiece& rows = crew_.options().pieces[piece];
  const ReplicaLayout& layout = crew_.layout();
  float* table = crew_.replica(crew_.local()[0]).rows() + layout.table_at(rows.table);
  for (uint32_t i = 0; i < rows.rows; ++i) {
    const Key key{rows.first + i * rows.apart};
    f(table + key.value * layout.stride(rows.table), layout.width(rows.table),
      layout.value_at(rows.table, key));
  }
}

void Lending::stepped(WorkerId worker, Instant, Outbox& out) { crew_.go_on_alone(worker, out); }

void Lending::rested(WorkerId worker, Instant, Outbox& out) {
  post_.open(out);
  put_back(borrower(worker), out);
}

void Lending::borrow(BorrowCall& call, Outbox& out) {
  post_.open(out);
  Borrower& b = borrower(call.worker);
  put_back(b, out);
  b.pieces = call.pieces;
  b.call = &call;
  take_next(call.worker, out);
  for (const uint32_t piece : call.next) {
    if (!pieces_.at(piece).here) ask(piece, out);
  }
}

void Lending::put_back(Borrower& b, Outbox& out) {
  HEMIOLA_CHECK(b.has == b.pieces.size());
  b.has = 0;
  for (const uint32_t piece : std::exchange(b.pieces, {})) {
    pieces_[piece].used = false;
    is_free(piece, out);
  }
}

void Lending::take_next(WorkerId worker, Outbox& out) {
  Borrower& b = borrower(worker);
  for (; b.has < b.pieces.size(); ++b.has) {
    const uint32_t piece = b.pieces[b.has];
    Piece& p = pieces_.at(piece);
    if (!p.here || p.used) {
      p.waiting.push_back(worker);
      if (!p.here) ask(piece, out);
      return;
    }
    p.used = true;
  }
  out.complete(*std::exchange(b.call, nullptr));
}

void Lending::ask(uint32_t piece, Outbox&) {
  if (std::exchange(pieces_[piece].asked, true)) return;
  send(home(piece), Kind::borrow, piece, crew_.place().self);
}

// The piece is here and nobody uses it.
void Lending::is_free(uint32_t piece, Outbox& out) {
  Piece& p = pieces_[piece];
  if (p.next) {
    lend(piece, *std::exchange(p.next, std::nullopt));
    if (!p.waiting.empty()) ask(piece, out);
  } else if (!p.waiting.empty()) {
    serve(piece, out);
  }
}

// The first who waits gets the piece.
void Lending::serve(uint32_t piece, Outbox& out) {
  Piece& p = pieces_[piece];
  const WorkerId worker = p.waiting.front();
  p.waiting.pop_front();
  p.used = true;
  ++borrower(worker).has;
  take_next(worker, out);
}

GroupHead Lending::head_for(NodeId to, uint32_t piece) const {
  GroupHead head{.from = crew_.local()[0],
                 .to = WorkerId{to.value * crew_.place().workers_per_node}};
  head.group = piece;
  head.plan = shows_;
  return head;
}

size_t Lending::floats_in(uint32_t piece) const {
  const RowPiece& rows = crew_.options().pieces[piece];
  return rows.rows * crew_.layout().width(rows.table);
}

void Lending::send(NodeId to, Kind kind, uint32_t piece, NodeId about) {
  GroupHead head = head_for(to, piece);
  head.id = about.value;
  post_.send(kind, head);
}

void Lending::send_rows(NodeId to, Kind kind, uint32_t piece) {
  post_.send(kind, head_for(to, piece), floats_in(piece) * sizeof(float), [&](std::byte* at) {
    each_row(piece, [&](const float* row, size_t width, size_t) {
      std::memcpy(at, row, width * sizeof(float));
      at += width * sizeof(float);
    });
  });
}

void Lending::lend(uint32_t piece, NodeId to) {
  send_rows(to, Kind::lent, piece);
  pieces_[piece].here = false;
  pieces_[piece].known = shows_;
}

void Lending::take_in(uint32_t piece, const Bytes& rows) {
  const std::span<const float> floats = floats_of(rows);
  if (floats.size() != floats_in(piece)) refuse("a piece of another size");
  size_t at = 0;
  each_row(piece, [&](float* row, size_t width, size_t) {
    std::copy_n(&floats[at], width, row);
    at += width;
  });
}

void Lending::on_message(const Envelope& message, Instant, Outbox& out) {
  post_.open(out);
  const auto taken = post_.take(message);
  const GroupHead& head = taken.head;
  if (head.group >= pieces_.size() || head.id >= crew_.place().nodes) refuse("no such piece");
  Piece& p = pieces_[head.group];
  switch (taken.kind) {
    case Kind::borrow:
      if (home(head.group) != crew_.place().self) refuse("a piece of another home");
      send(std::exchange(p.last, NodeId{head.id}), Kind::pass_on, head.group, NodeId{head.id});
      return;
    case Kind::pass_on:
      if (p.next) refuse("a piece that two nodes get next");
      p.next = NodeId{head.id};
      if (p.here && (!p.used || crew_.options().sabotage == AverageSabotage::lent_in_use)) {
        is_free(head.group, out);
      }
      return;
    case Kind::lent:
      if (p.here || !p.asked) refuse("a piece that nobody wants");
      take_in(head.group, taken.tail);
      p.here = true;
      p.asked = false;
      decided("a piece was lent");
      // One that came early passes on if another node wants it now, so nobody waits in a circle.
      p.waiting.empty() ? is_free(head.group, out) : serve(head.group, out);
      return;
    case Kind::shown:
      if (p.here) refuse("a piece that is here");
      take_in(head.group, taken.tail);
      p.known = head.plan;
      return;
    case Kind::shown_all:
      ++seen_;
      return;
    default:
      refuse("no message of lend");
  }
}

// All workers of the job rest, so nobody lends. Others may have shown their pieces before.
bool Lending::show(bool whole, Instant now, Outbox& out) {
  post_.open(out);
  ++shows_;
  const bool saves = shows_ < kUnsaved || shows_ % kUnsaved == 0 || now - saved_ >= seconds(1);
  if (saves) saved_ = now;
  for (uint32_t i = 1; i < crew_.place().nodes; ++i) {
    const NodeId to{(crew_.place().self.value + i) % crew_.place().nodes};
    for (uint32_t piece = 0; piece < pieces_.size(); ++piece) {
      const bool shown = whole || (saves && i == 1) || crew_.options().pieces[piece].everywhere;
      if (pieces_[piece].here && shown) send_rows(to, Kind::shown, piece);
    }
    send(to, Kind::shown_all, 0, to);
  }
  return true;
}

bool Lending::has_seen() {
  if (seen_ + 1 < crew_.place().nodes) return false;
  seen_ = 0;
  return true;
}

std::vector<bool> Lending::pieces() const {
  std::vector<bool> here;
  for (const Piece& p : pieces_) here.push_back(p.here);
  return here;
}

// The next view begins with a mean over all that are left, weighted by what is carried over: pieces
// that are here count, and where nobody has a piece, those who have known it last.
void Lending::settle() {
  constexpr uint32_t kOldest = 10;  // older ones count alike
  Replica& replica = crew_.replica(crew_.local()[0]);
  replica.take_in();
  const std::span<float> values = replica.values();
  std::vector<float> weights(values.size(), 1);
  for (uint32_t piece = 0; piece < pieces_.size(); ++piece) {
    if (pieces_[piece].here) continue;
    const uint32_t age = std::min(shows_ - std::min(shows_, pieces_[piece].known), kOldest);
    const float weight = std::ldexp(1.0F, -20 - 8 * static_cast<int>(age));
    each_row(piece, [&](const float*, size_t width, size_t at) {
      for (size_t i = 0; i < width; ++i) {
        values[at + i] *= weight;
        weights[at + i] = weight;
      }
    });
  }
  crew_.carry(weights);
}

std::string Lending::waits_for(WorkerId) const { return "rows"; }

}  // namespace hemiola
