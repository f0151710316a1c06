// lend: no two workers change the same rows. The pieces of the tables that a block of data needs
// are lent to the worker that has the block, as they lie in memory, and stay with its node until
// another one wants them. So the job learns as one process does, and a step sends nothing.
//
// Each piece has a home, which knows the node that asked last. That node passes the piece on when
// it has used it: a queue with one entry on each node. A worker takes pieces in rising order, so
// some worker always has all that it needs.
//
// The state of rows travels with them. After a pass each node shows the others the pieces that they
// need to evaluate, and all its pieces to the next node. Of passes that take less than a second,
// only the first ones and each fourth end with that copy. When a node dies, the pieces that it had
// go back to the latest that others know of them, and the other pieces are as they were.
#pragma once

#include <deque>
#include <optional>
#include <vector>

#include "hemiola/average/groups/post.h"
#include "hemiola/average/replicas/strategy.h"

namespace hemiola {

class Lending final : public Strategy {
 public:
  explicit Lending(Crew& crew);

  void stepped(WorkerId worker, Instant now, Outbox& out) override;
  void rested(WorkerId worker, Instant now, Outbox& out) override;
  void borrow(BorrowCall& call, Outbox& out) override;
  bool show(bool whole, Instant now, Outbox& out) override;
  bool has_seen() override;
  std::vector<bool> pieces() const override;
  void on_message(const Envelope& message, Instant now, Outbox& out) override;
  void settle() override;
  std::string waits_for(WorkerId worker) const override;

  // How new this node's rows of the piece are, to compare with other nodes; 0: as the view began.
  uint32_t freshness(uint32_t piece) const {
    return pieces_[piece].here ? UINT32_MAX - 1 : pieces_[piece].known;
  }

 private:
  static constexpr uint32_t kUnsaved = 4;  // passes

  struct Piece {
    bool here = false;
    uint32_t known = 0;            // the last show after which these rows were up to date here
    bool used = false;             // by a worker of this node
    bool asked = false;            // it is on its way
    std::deque<WorkerId> waiting;  // workers of this node
    std::optional<NodeId> next;    // gets it when it is no longer used
    NodeId last;                   // at the home: who asked last
  };
  struct Borrower {
    std::vector<uint32_t> pieces;
    size_t has = 0;  // the first so many of them
    BorrowCall* call = nullptr;
  };

  NodeId home(uint32_t piece) const { return NodeId{piece % crew_.place().nodes}; }
  Borrower& borrower(WorkerId worker) { return borrowers_[worker.value - crew_.local()[0].value]; }
  void put_back(Borrower& b, Outbox& out);
  void take_next(WorkerId worker, Outbox& out);
  void ask(uint32_t piece, Outbox& out);
  void is_free(uint32_t piece, Outbox& out);
  void serve(uint32_t piece, Outbox& out);
  GroupHead head_for(NodeId to, uint32_t piece) const;
  size_t floats_in(uint32_t piece) const;
  void send(NodeId to, Kind kind, uint32_t piece, NodeId about);
  void send_rows(NodeId to, Kind kind, uint32_t piece);
  void lend(uint32_t piece, NodeId to);
  void take_in(uint32_t piece, const Bytes& rows);
  template <class F>
  void each_row(uint32_t piece, F&& f);  // f(float* row, size_t floats, size_t at among the values)

  std::vector<Piece> pieces_;
  std::vector<Borrower> borrowers_;  // by worker of this node
  GroupPost post_;
  uint32_t shows_ = 0;
  Instant saved_;      // when this node last showed all its pieces to the next
  uint32_t seen_ = 0;  // nodes that have shown all that they show
};

}  // namespace hemiola
