#include "hemiola/average/leaver.h"

#include <fmt/format.h>

namespace hemiola {

void AverageLeaver::on(Event& event, Instant, Outbox& out) {
  if (!streams_.admit(event, out)) return;
  const size_t first_send = out.sends.size();
  bool has_mean = false;
  if (auto* arrived = std::get_if<MessageArrived>(&event)) {
    const Envelope& message = arrived->envelope;
    if (message.kind != Kind::chunk_part && message.kind != Kind::chunk_mean) return;
    try {
      has_mean = mean_.on_message(message, out);
    } catch (const InvalidMessage& error) {
      out.log(Level::warning,
              fmt::format("dropped a message from node {}: {}", message.from.value, error.what()));
    }
  } else if (const auto* notice = std::get_if<Notice>(&event)) {
    has_mean = std::holds_alternative<Connected>(*notice) && mean_.begin(out);
  }
  streams_.send_all(self_, first_send, out);
  if (has_mean) out.notify(StateReady{StateMachineId::average});
}

}  // namespace hemiola
