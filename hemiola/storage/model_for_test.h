// Saves small models as if any number of nodes had trained them, without running a job.
#pragma once

#include <gtest/gtest.h>

#include <algorithm>
#include <filesystem>
#include <fstream>
#include <iterator>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "hemiola/storage/model_saver.h"
#include "hemiola/table/store/partitioning.h"
#include "hemiola/transfer/nodes_for_test.h"
#include "hemiola/unstable/core/check.h"
#include "hemiola/unstable/io/temp_folder.h"
#include "hemiola/unstable/storage/model_reader.h"

namespace hemiola {

struct TestTable {
  std::string name;
  std::vector<std::vector<float>> rows;  // each row's parameters, without the optimiser's state
  std::vector<std::string> names;        // of the rows; empty: they have none
  uint32_t state_columns = 0;            // floats of optimiser state per row; all -k in row k
  std::vector<uint64_t> ids = {};        // of the rows of a sparse table; empty: it is dense
  RowOptimizer optimizer = {};
};

// Row k has the values k and 0.5, and an id that needs 64 bits.
inline TestTable example_sparse_table(uint32_t rows) {
  TestTable items{"items", {}, {}, 2, {}, adagrad(0.1F)};
  for (uint32_t k = 0; k < rows; ++k) {
    items.rows.push_back({static_cast<float>(k), 0.5F});
    items.ids.push_back(UINT64_MAX - k * 0x1'0000'0001ULL);
  }
  return items;
}

inline std::vector<TestTable> example_model(uint32_t rows = 7) {
  TestTable words{"words", {}, {}, 2};
  TestTable plain{"plain", {{1}, {2}, {3}}, {}, 0};
  for (uint32_t r = 0; r < rows; ++r) {
    words.rows.push_back({static_cast<float>(r), 0.5f, -static_cast<float>(r * r)});
    words.names.push_back("word " + std::to_string(r));
  }
  return {words, plain};
}

inline Manifest example_manifest() {
  Manifest m;
  m.job = "job";
  m.model = "word2vec";
  m.settings = {{"model.dim", "3"}};
  m.facts = {{"mean", 1.5}};
  return m;
}

inline TableSpec spec_of(const TestTable& table) {
  const auto values = static_cast<uint32_t>(table.rows[0].size());
  const auto rows = static_cast<uint32_t>(table.ids.empty() ? table.rows.size() : 0);
  return {table.name, rows, values + table.state_columns, values, {}, table.optimizer};
}

class TestRows final : public RowSource {
 public:
  explicit TestRows(const std::vector<TestTable>& tables) : tables_(tables) {}

  std::string open(uint32_t) override { return "a test"; }
  // Copies one row to `row`. `key` is its index in TestTable::rows, also for a sparse table.
  bool fill(TableId table, Key key, std::span<float> row) override {
    const auto state = std::ranges::copy(tables_[table.value].rows[key.value], row.begin()).out;
    std::fill(state, row.end(), -static_cast<float>(key.value));
    return true;
  }
  void each_in_partition(TableId table, uint32_t partition, const Visit& visit) override {
    const TestTable& t = tables_[table.value];
    std::vector<float> row(spec_of(t).row_length);
    for (size_t k = 0; k < t.ids.size(); ++k) {
      if (table::Partitioning(spec_of(t)).partition_of(Key{t.ids[k]}) != partition) continue;
      fill(table, Key{k}, row);
      visit(Key{t.ids[k]}, row);
    }
  }

 private:
  const std::vector<TestTable>& tables_;
};

// The part of the tables that node `self` holds, with initial values.
inline std::unique_ptr<TableSet> initial_tables(const std::vector<TestTable>& tables, uint32_t self,
                                                uint32_t nodes) {
  TableSetup setup;
  for (const TestTable& t : tables) setup.tables.emplace_back().spec = spec_of(t);
  return std::make_unique<TableSet>(std::move(setup), Place{NodeId{self}, nodes, 1});
}

// The same, but with the values of TestTable::rows.
inline std::unique_ptr<TableSet> test_tables(const std::vector<TestTable>& tables, uint32_t self,
                                             uint32_t nodes) {
  auto set = initial_tables(tables, self, nodes);
  TestRows rows(tables);
  set->load(rows);
  return set;
}

template <class Visit>
void for_each_owned_row(const TableSet& tables, uint32_t table, const Visit& visit) {
  for (const PartitionView& view : tables.owned_partitions(TableId{table})) {
    for (uint32_t i = 0; i < view.rows; ++i) visit(view.key(i), view.row(i));
  }
}

inline JobData test_data(const std::vector<TestTable>& tables) {
  JobData data;
  for (uint32_t t = 0; t < tables.size(); ++t) {
    data.tables.push_back({spec_of(tables[t]), {}, {}});
    if (tables[t].names.empty()) continue;
    data.tables[t].names = [list = tables[t].names](uint32_t row) {
      return std::string_view(list[row]);
    };
  }
  return data;
}

inline std::vector<ShardContent> shards_of(const TableSet& tables) {
  std::vector<ShardContent> shards;
  for (TableId t{0}; t.value < tables.size(); ++t.value) shards.emplace_back(tables, t);
  return shards;
}

// `known` is the content of the model's known.txt. With `other_disks`, all nodes but the first
// write into sub-folders of that.
inline void save_model(const std::string& folder, const Manifest& base_manifest,
                       const std::vector<TestTable>& tables, uint32_t nodes = 1,
                       const std::string& known = {}, const std::string& other_disks = {}) {
  test::TransferNodes job(nodes);
  job.run([&](uint32_t rank, WorkerPort& port) {
    const bool is_elsewhere = rank > 0 && !other_disks.empty();
    ModelSaver saver(is_elsewhere ? other_disks + "/" + std::to_string(rank) : folder,
                     base_manifest, test_data(tables), /*seed=*/nodes, rank,
                     [&](const auto& write) { write(known); });
    if (rank == 0) saver.fence();
    job.barrier(port);
    saver.write(shards_of(*test_tables(tables, rank, nodes)), 0, port);
    job.barrier(port);
    if (rank == 0) saver.publish(job.membership.members, port);
    job.barrier(port);
    saver.remove_drafts();
  });
}

// Version 1 of the format has no checksum, so tests may edit the text.
inline std::string first_version(std::string manifest) {
  manifest.resize(manifest.rfind(",\n  \"checksum\""));
  manifest.replace(manifest.find("\"version\": 3"), 12, "\"version\": 1");
  return manifest + "\n}\n";
}

}  // namespace hemiola
