#include "tests/sim/coordinator/wire.h"

#include <utility>

namespace vow::sim::coordinator {

void Wire::send(NodeId from, NodeId to, const std::function<void()>& deliver) {
  const bool immediately = std::exchange(skip_delay_, false);
  if (!network_.is_healed() && random_.chance(options_.loss)) {
    world_.record_event(Rare::call_lost);
    return;
  }
  send_copy(from, to, deliver, immediately);
  if (network_.is_healed() || !random_.chance(options_.duplication)) return;
  world_.record_event(Rare::call_duplicated);
  send_copy(from, to, deliver, false);
}

void Wire::send_copy(NodeId from, NodeId to, const std::function<void()>& deliver, bool immediately) {
  const NetworkOptions& options = world_.options.network;
  Time delay = options.min_latency + random_.below(options.latency_spread + 1);
  if (!network_.is_healed() && random_.chance(options_.late)) {
    world_.record_event(Rare::call_late);
    delay += random_.below(options.max_late);
  }
  if (immediately) delay = 0;
  world_.clock.after(delay, [this, from, to, deliver] {
    if (network_.is_partitioned(from, to)) {
      world_.record_event(Rare::call_partitioned);
      return;
    }
    deliver();
  });
}

}  // namespace vow::sim::coordinator
