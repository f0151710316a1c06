// For tests: models saved by as many nodes as one likes, without a run.
#pragma once

#include <gtest/gtest.h>

#include <filesystem>
#include <fstream>
#include <iterator>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "hemiola/core/check.h"
#include "hemiola/io/temp_folder.h"
#include "hemiola/storage/model_reader.h"
#include "hemiola/storage/model_saver.h"

namespace hemiola {

struct TestTable {
  std::string name;
  std::vector<std::vector<float>> rows;  // the values
  std::vector<std::string> names;        // empty: none
  uint32_t state_columns = 0;            // row k's are all -k
};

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

// The tables as one node of several holds them.
inline std::unique_ptr<TableSet> test_tables(const std::vector<TestTable>& tables, uint32_t self,
                                             uint32_t nodes) {
  std::vector<TableOptions> options;
  for (const TestTable& t : tables) {
    TableOptions o;
    o.spec.name = t.name;
    o.spec.rows = static_cast<uint32_t>(t.rows.size());
    o.spec.value_columns = static_cast<uint32_t>(t.rows[0].size());
    o.spec.row_length = o.spec.value_columns + t.state_columns;
    options.push_back(o);
  }
  auto set = std::make_unique<TableSet>(options, Place{NodeId{self}, nodes, 1});
  for (uint32_t t = 0; t < tables.size(); ++t) {
    const Rows& rows = set->rows(TableId{t});
    rows.partition().each_of(NodeId{self}, [&](Key key) {
      float* row = rows.owned(key);
      for (const float v : tables[t].rows[key.value]) *row++ = v;
      std::fill_n(row, tables[t].state_columns, -static_cast<float>(key.value));
    });
  }
  return set;
}

inline JobData test_data(const std::vector<TestTable>& tables) {
  JobData data;
  const auto set = test_tables(tables, 0, 1);
  for (uint32_t t = 0; t < tables.size(); ++t) {
    data.tables.push_back({set->rows(TableId{t}).options().spec, {}, {}});
    if (tables[t].names.empty()) continue;
    data.tables[t].names = [list = tables[t].names](uint32_t row) {
      return std::string_view(list[row]);
    };
  }
  return data;
}

// What the workers of a job do, one node after the other.
inline void take_steps(const std::vector<std::unique_ptr<ModelSaver>>& nodes,
                       std::vector<double>& sums) {
  for (uint32_t s = 0; s < ModelSaver::kSteps; ++s) {
    std::vector<double> next(nodes[0]->length());
    for (const auto& node : nodes) {
      const auto part = node->step(s, sums);
      for (size_t i = 0; i < next.size(); ++i) next[i] += part[i];
    }
    sums = next;
  }
}

inline void save_model(const std::string& folder, const Manifest& about,
                       const std::vector<TestTable>& tables, uint32_t nodes = 1,
                       const std::string& known = {}) {
  std::vector<std::unique_ptr<TableSet>> sets;
  std::vector<std::unique_ptr<ModelSaver>> savers;
  for (uint32_t n = 0; n < nodes; ++n) {
    sets.push_back(test_tables(tables, n, nodes));
    savers.push_back(std::make_unique<ModelSaver>(folder, about, test_data(tables), *sets.back(),
                                                  [known](const auto& write) { write(known); }));
  }
  std::vector<double> sums;
  take_steps(savers, sums);
  for (const auto& saver : savers) saver->finish(sums);
}

// A manifest as the first version wrote it, without a checksum: tests may change it.
inline std::string first_version(std::string manifest) {
  manifest.resize(manifest.rfind(",\n  \"checksum\""));
  manifest.replace(manifest.find("\"version\": 3"), 12, "\"version\": 1");
  return manifest + "\n}\n";
}

// The text of the Error that `doing` ends with.
template <class Doing>
std::string refusal_of(Doing&& doing) {
  try {
    doing();
  } catch (const Error& error) {
    return error.what();
  }
  return "no error";
}

}  // namespace hemiola
