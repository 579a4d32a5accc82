#include "tests/sim/coordinator/service_outages.h"

#include <string>

namespace vow::sim::coordinator {

void ServiceOutages::schedule() {
  world_.clock.after(jitter(random_, 20 * second), [this] {
    if (settling_) return;
    begin_outage();
    schedule();
  });
}

void ServiceOutages::begin_outage() {
  // A participant's name is that of its resource, a slash and a number.
  const std::string& chosen = participants_[random_.below(participants_.size())]->name();
  const std::string prefix = chosen.substr(0, chosen.find('/') + 1);
  for (Participant* participant : participants_) {
    if (!participant->name().starts_with(prefix)) continue;
    participant->crash();
    world_.clock.after(25 * second, [participant] { participant->start(); });
  }

  Host* const leader = cluster_.leader();
  if (leader == nullptr || random_.chance(0.5)) return;
  leader->crash(Crash::process);
  cluster_.start_soon(leader->id(), jitter(random_, second));
}

}  // namespace vow::sim::coordinator
