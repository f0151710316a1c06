// Lets one oracle (a test that checks a guarantee) run on dense and sparse tables, with or without
// an optimizer. A table holds rows of model parameters, each under a key. A dense table has the
// keys 0 to n - 1. In a sparse table any 64-bit number is a key, and a row is created when it is
// first used.
//
// The oracles number their rows from 0 and use the values in the rows as counters, to which workers
// add. In a dense table a row's number is its key. For a sparse table, these classes translate the
// numbers to scattered 64-bit keys. For a table whose optimizer is SGD, they turn an addition into
// the gradient that has the same effect.
#pragma once

#include <cstdint>
#include <span>
#include <vector>

#include "hemiola/table/client.h"

namespace hemiola::oracle {

// The key of row `number`. The sparse keys include the smallest and the largest one, keys that
// differ only in their upper half, and keys that share a partition (a group of rows that is stored
// on one node).
// REQUIRES: in a sparse table, `number` is below 2048.
Key key_of(const TableSpec& spec, uint64_t number);

// The rows with the numbers below `count`, as their owners have them. A row's owner is the node
// that holds its authoritative value, and `nodes` has the tables of each node. A row that a sparse
// table has not created has its initial value. Throws Violation, the exception for a failed check,
// if a row has two owners, if a row of a dense table has none, or if a row is stored whose key
// belongs to no number below `count`.
// REQUIRES: the workers have passed a barrier, and none has updated a row since.
std::vector<std::vector<float>> owned_rows(const std::vector<TableSet*>& nodes, TableId table,
                                           uint32_t count);

// A Client, a worker's interface to the tables, whose calls take the numbers of rows instead of
// their keys.
class NumberedClient {
 public:
  using Numbers = std::span<const Key>;

  // `tables` are those of the worker's node, and `port` carries the worker's requests to that node.
  NumberedClient(TableSet& tables, WorkerPort& port) : client_(tables, port) {}

  // Gives access to the methods of Client that take no keys.
  Client* operator->() { return &client_; }
  const Client* operator->() const { return &client_; }

  // Rows may be changed in place only if updates are simply added to them, without an optimizer.
  bool writes_in_place(TableId table) { return spec(table).optimizer.adds(); }

  // Copies the rows to `out`.
  void pull(TableId table, Numbers numbers, std::span<float> out) {
    client_.pull(table, keys(table, numbers), out);
  }
  // Adds `deltas` to the rows.
  void push(TableId table, Numbers numbers, std::span<const float> deltas);
  // rows() and row() give pointers to the rows instead of copies. `access` says whether the
  // worker will also change them.
  void rows(TableId table, Numbers numbers, Access access, std::span<float*> out) {
    client_.rows(table, keys(table, numbers), access, out);
  }
  float* row(TableId table, Key number) {
    return client_.row(table, key_of(spec(table), number.value));
  }
  // Announces that the worker will use these rows in the steps [first, last). A Clock is a worker's
  // count of its steps.
  void intend(TableId table, Numbers numbers, Clock first, Clock last) {
    client_.intend(table, keys(table, numbers), first, last);
  }
  // The same for the current step only.
  void prefetch(TableId table, Numbers numbers) { client_.prefetch(table, keys(table, numbers)); }
  // Whether the row can be used on this node without waiting.
  bool is_available(TableId table, Key number) {
    return client_.is_available(table, key_of(spec(table), number.value));
  }

 private:
  const TableSpec& spec(TableId table) { return client_.tables().options(table).spec; }
  // The result is valid until the next call.
  std::span<const Key> keys(TableId table, Numbers numbers);

  Client client_;
  std::vector<Key> keys_;
};

}  // namespace hemiola::oracle
