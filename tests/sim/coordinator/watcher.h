// A read-only client that queries random nodes about recent, old and foreign transactions. Its queries must
// not change any outcome.
#pragma once

#include "tests/sim/coordinator/initiator.h"

namespace vow::sim::coordinator {

class Watcher final : public Client {
 public:
  Watcher(const Environment& env, NodeId id, std::string name, const Timeouts& timeouts, Time interval,
          const Registry& registry, Random random)
      : Client(env, id, std::move(name), timeouts, random), interval_(interval), registry_(registry) {}

 private:
  void on_start() override { schedule_query(); }
  void schedule_query();
  void query();

  const Time interval_;
  const Registry& registry_;
};

}  // namespace vow::sim::coordinator
