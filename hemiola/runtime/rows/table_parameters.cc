#include "hemiola/runtime/rows/table_parameters.h"

namespace hemiola::runtime {

TableParameters::TableParameters(Client& client, WorkerPort& port, const StepCost& cost,
                                 std::function<void(size_t)> after_step)
    : client_(client), cost_injector_(port, cost, std::move(after_step)) {}

void TableParameters::step(size_t examples) {
  cost_injector_.step(examples);
  client_.tick();
}

}  // namespace hemiola::runtime
