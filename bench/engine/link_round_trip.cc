// How long do a 64-byte request and its 64-byte answer take, from a worker through its node to a
// state machine in another process and back? The reference is a bare socket with epoll, which
// never encrypts.

#include <algorithm>

#include "bench/support/link_pair.h"

namespace {

using namespace hemiola;
using namespace hemiola::bench;

constexpr int kTrips = 6'000;
constexpr int kRounds = 5;
constexpr size_t kBytes = 64;

double median(std::vector<double>& values) {
  std::nth_element(values.begin(), values.begin() + values.size() / 2, values.end());
  return values[values.size() / 2];
}

template <class Trip>
double median_trip(Trip trip) {
  std::vector<double> times(kTrips);
  for (double& time : times) {
    const double start = seconds_now();
    trip();
    time = seconds_now() - start;
  }
  return median(times);
}

double bare_round_trip(Transport transport, Cores cores) {
  double result = 0;
  bare_pair(
      transport, cores,
      [&](BareSocket& socket) {
        char buffer[kBytes] = {};
        result = median_trip([&] {
          socket.write_all(buffer, kBytes);
          socket.read_some(buffer, kBytes);
        });
      },
      [](BareSocket& socket) {
        char buffer[kBytes];
        while (socket.read_some(buffer, kBytes) > 0) socket.write_all(buffer, kBytes);
      });
  return result;
}

// With `far_busy`, the other node's loop thread answers, because its worker is not in a call.
double node_round_trip(Transport transport, Cores cores, net::Encryption tls, bool far_busy) {
  double result = 0;
  node_pair(
      transport, cores, tls,
      [&](WorkerPort& port) {
        net::ToyEcho::Echo echo;
        echo.peer = NodeId{1};
        echo.body = Bytes::copy_of(std::string(kBytes - kFrameHeaderBytes - 4, 'x'));
        result = median_trip([&] { port.call(echo); });
        echo.body = Bytes::copy_of("end");
      },
      [&](WorkerPort& port) {
        if (far_busy) port.sleep(milliseconds(150));
      });
  return result;
}

void compare(const char* name, Transport transport, Cores cores, net::Encryption tls) {
  std::vector<double> plain, waiting, busy;
  for (int i = 0; i < kRounds; ++i) {
    plain.push_back(bare_round_trip(transport, cores));
    waiting.push_back(node_round_trip(transport, cores, tls, false));
    busy.push_back(node_round_trip(transport, cores, tls, true));
  }
  const double reference = median(plain);
  const double waiting_median = median(waiting), busy_median = median(busy);
  std::printf(
      "round trip %-4s on %s: bare %5.1f us   nodes %5.1f us  ratio %.2f   answered by the "
      "loop's thread %5.1f us  ratio %.2f\n",
      name, cores == Cores::one ? "1 core " : "2 cores", reference * 1e6, waiting_median * 1e6,
      waiting_median / reference, busy_median * 1e6, busy_median / reference);
}

}  // namespace

int main() {
  using Use = hemiola::net::Encryption;
  for (const Cores cores : {Cores::one, Cores::two}) {
    compare("unix", Transport::unix_sockets, cores, Use::never);
    compare("tcp", Transport::tcp, cores, Use::never);
    compare("tls", Transport::tcp, cores, Use::always);
  }
}
