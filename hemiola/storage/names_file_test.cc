#include "hemiola/unstable/storage/names_file.h"

#include <gtest/gtest.h>

#include "hemiola/storage/model_for_test.h"

namespace hemiola {
namespace {

TEST(NamesFile, An_unnamed_row_among_named_rows_is_named_after_its_number) {
  const test::TempFolder folder;
  const JobData data = test_data({{"t", {{1}, {2}, {3}}, {"a", "", "b"}}});
  StoredTable table = stored_tables(data)[0];
  table.names = write_names(folder.path(""), data.tables[0]);
  EXPECT_EQ(table.names, feed_names(data.tables[0], [](auto) {}));
  const Dictionary names = read_names(folder.path(""), table);
  EXPECT_EQ(names.name(1), "#1");
  EXPECT_EQ(names.find("b"), 2U);
}

}  // namespace
}  // namespace hemiola
