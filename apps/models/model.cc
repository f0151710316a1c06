#include "models/model.h"

namespace hemiola {

RowNames names_of(const Dictionary& names) {
  return
      [&names](uint32_t row) { return row < names.size() ? names.name(row) : std::string_view(); };
}

}  // namespace hemiola
