// A read-only client that queries random nodes about recent, old and foreign transactions. Its queries must
// not change any outcome.
#pragma once

#include "tests/sim/coordinator/initiator.h"

namespace vow::sim::coordinator {

class Watcher final : public Client {
 public:
  Watcher(const Surroundings& around, NodeId id, std::string name, const Habits& habits, Time pause,
          const Business& business, Random random)
      : Client(around, id, std::move(name), habits, random), pause_(pause), business_(business) {}

 private:
  void started() override { again(); }
  void again();
  void ask();

  const Time pause_;
  const Business& business_;
};

}  // namespace vow::sim::coordinator
