#include "models/dense/inputs.h"

#include <algorithm>

#include "models/dense/table.h"
#include "models/row_labels.h"

namespace hemiola {

std::vector<NetInput> net_inputs(const ModelReader& model) {
  if (model.manifest().model != "dense") return {};
  const std::string columns_text = model.known();
  if (columns_text.empty()) return {};
  const DenseColumns columns(columns_text);
  const RowLabels labels(model, model.manifest().tables[0]);
  std::vector<NetInput> inputs;
  for (uint32_t i = 0; i < std::min<size_t>(columns.mean.size(), labels.rows()); ++i) {
    inputs.push_back({labels.label(i), columns.mean[i], columns.deviation[i]});
  }
  return inputs;
}

}  // namespace hemiola
