// Lets one oracle run on dense and sparse tables, with or without an optimizer. Oracles number
// their rows from 0 and add to them. For a sparse table the numbers become scattered keys, and for
// a table with SGD an addition becomes the gradient with the same effect.
#pragma once

#include <cstdint>
#include <span>
#include <vector>

#include "hemiola/table/client.h"

namespace hemiola::oracle {

// The sparse keys include the smallest and the largest, keys that differ only in their upper half,
// and keys that share a partition. REQUIRES: in a sparse table, `number` is below 2048.
Key key_of(const TableSpec& spec, uint64_t number);

// The rows below `count` as their owners have them, or their initial values if they do not exist.
// Throws Violation for a row with two owners, a dense row with none, or an unexpected key.
// REQUIRES: the workers have passed a barrier, and none has updated a row since.
std::vector<std::vector<float>> owned_rows(const std::vector<TableSet*>& nodes, TableId table,
                                           uint32_t count);

// A Client whose calls take the numbers of rows instead of their keys.
class NumberedClient {
 public:
  using Numbers = std::span<const Key>;

  NumberedClient(TableSet& tables, WorkerPort& port) : client_(tables, port) {}

  // Gives access to the methods of Client that take no keys.
  Client* operator->() { return &client_; }
  const Client* operator->() const { return &client_; }

  bool writes_in_place(TableId table) { return spec(table).optimizer.adds(); }

  void pull(TableId table, Numbers numbers, std::span<float> out) {
    client_.pull(table, keys(table, numbers), out);
  }
  // Adds `deltas` to the rows.
  void push(TableId table, Numbers numbers, std::span<const float> deltas);
  void rows(TableId table, Numbers numbers, Access access, std::span<float*> out) {
    client_.rows(table, keys(table, numbers), access, out);
  }
  float* row(TableId table, Key number) {
    return client_.row(table, key_of(spec(table), number.value));
  }
  void intend(TableId table, Numbers numbers, Clock first, Clock last) {
    client_.intend(table, keys(table, numbers), first, last);
  }
  void prefetch(TableId table, Numbers numbers) { client_.prefetch(table, keys(table, numbers)); }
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
