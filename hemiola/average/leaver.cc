#include "hemiola/average/leaver.h"

namespace hemiola {

void AverageLeaver::on(Event& event, Instant, Outbox& out) {
  if (!streams_.admit(event, out)) return;
  const size_t first = out.sends.size();
  bool over = false;
  if (auto* arrived = std::get_if<MessageArrived>(&event)) {
    const Envelope& message = arrived->envelope;
    if (message.kind != Kind::chunk_part && message.kind != Kind::chunk_mean) return;
    over = mean_.on_message(message, out);
  } else if (const auto* notice = std::get_if<Notice>(&event)) {
    over = std::holds_alternative<Connected>(*notice) && mean_.begin(out);
  }
  streams_.send_all(self_, first, out);
  if (over) out.notify(StateReady{StateMachineId::average});
}

}  // namespace hemiola
