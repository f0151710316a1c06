#include "hemiola/guest/worker.h"

#include <utility>

#include "hemiola/guest/course.h"
#include "hemiola/guest/memory.h"

namespace hemiola {

Init constant(double value) { return {{Initialiser::Kind::constant, static_cast<float>(value)}}; }
Init uniform(double low, double high) {
  return {{Initialiser::Kind::uniform, static_cast<float>(low), static_cast<float>(high)}};
}
Init normal(double deviation) {
  return {{Initialiser::Kind::normal, 0, static_cast<float>(deviation)}};
}
Init values(std::vector<float> row_after_row) {
  return {{Initialiser::Kind::given},
          std::make_shared<const std::vector<float>>(std::move(row_after_row))};
}

Pulled Table::pull(const Keys& keys) const { return memory_->pull(id_, keys); }
Edited Table::edit(const Keys& keys) const { return memory_->edit(id_, keys); }
void Table::push(const Keys& keys, std::span<const float> deltas) const {
  memory_->push(id_, keys, deltas);
}
void Table::push(const Keys& keys, std::initializer_list<float> deltas) const {
  memory_->push(id_, keys, deltas);
}
void Table::intend(const Keys& keys, uint32_t ticks) const { memory_->intend(id_, keys, ticks); }
std::vector<float> Table::values() const { return memory_->values(id_); }

Table Worker::table(const std::string& name, const TableShape& shape) {
  return {memory_, memory_.declare(name, shape)};
}
void Worker::replica(const std::string& name, std::span<float> values) {
  memory_.declare(name, values);
}

Loop<int> Worker::epochs(int count) {
  return Loop<int>([this, count, done = 0]() mutable -> std::optional<int> {
    if (done > 0) course_.end_epoch(done, count);
    return done < count ? std::optional(done++) : std::nullopt;
  });
}

Loop<Examples> Worker::blocks(size_t count, size_t size) {
  return Loop<Examples>([this, count, size, open = false]() mutable {
    if (!open) course_.open_blocks(count, size);
    const auto block = course_.next_block();
    open = block.has_value();
    return block;
  });
}

void Worker::add(double value, size_t which) { course_.add(value, which); }
double Worker::total(size_t which) const { return course_.total(which); }
void Worker::tick(size_t examples) { course_.tick(examples); }

double Worker::sum(double value) { return sum(std::vector{value})[0]; }
std::vector<double> Worker::sum(std::vector<double> values) {
  return course_.step("sum() of " + std::to_string(values.size()), values);
}
void Worker::barrier() { course_.step("barrier()"); }

void Worker::once(const std::function<void()>& action) { course_.once(action); }

int Worker::workers() const { return static_cast<int>(course_.workers()); }
int Worker::id() const { return static_cast<int>(course_.id()); }

}  // namespace hemiola
