// A net with one hidden layer learns the squares of a chessboard. Its weights are the program's own
// vector, of which each worker has a replica.
#include "example.h"

constexpr size_t kHidden = 64, kTrain = 64'000, kTest = 8'000;
constexpr float kRate = 0.01f;

// Returns whether the net is right about point `n`, and adds the gradient of its log loss.
bool classify(size_t n, std::span<const float> net, std::span<float> gradient) {
  hemiola::Random random(n);
  const float x = random.uniform(-1.5, 1.5), y = random.uniform(-1.5, 1.5);
  const bool black = (std::abs(x) < 0.5f) == (std::abs(y) < 0.5f);
  constexpr size_t X = 0, Y = kHidden, kBias = 2 * kHidden, kOut = 3 * kHidden;
  float hidden[kHidden];
  for (size_t h = 0; h < kHidden; ++h) {
    hidden[h] = std::max(0.0f, net[X + h] * x + net[Y + h] * y + net[kBias + h]);
  }
  const float score = dot(hidden, net.subspan(kOut));
  const float error = 1 / (1 + std::exp(-std::clamp(score, -30.0f, 30.0f))) - black;
  for (size_t h = 0; h < kHidden; ++h) {
    const float back = hidden[h] > 0 ? error * net[kOut + h] : 0;
    gradient[X + h] += back * x, gradient[Y + h] += back * y, gradient[kBias + h] += back;
    gradient[kOut + h] += error * hidden[h];
  }
  return (score > 0) == black;
}

int main(int, char** argv) try {
  start(argv + 1, [](hemiola::Run& run) {
    std::vector<float> net(4 * kHidden), gradient(net.size());
    hemiola::Random generator(1);  // the same in all workers
    for (float& weight : net) weight = 0.5 * generator.normal();
    run.replica("net", net);

    for (int epoch : run.epochs(8)) {
      for (auto block : run.blocks(kTrain, 640)) {
        for (size_t n : block) {
          classify(n, net, gradient);
          if (n % 32 < 31) continue;
          for (size_t i = 0; i < net.size(); ++i) {
            net[i] -= kRate / (1 + epoch) * std::exchange(gradient[i], 0);
          }
          run.step(32);
        }
      }
    }

    for (auto block : run.blocks(kTest, 1'000)) {
      for (size_t n : block) run.add(classify(kTrain + n, net, gradient));
    }
    run.log({{"accuracy", run.totals()[0] / kTest}});
    run.finish();
  });
} catch (const std::exception& error) {
  return complain(error);
}
