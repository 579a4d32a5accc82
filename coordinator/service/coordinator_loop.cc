#include "coordinator/service/coordinator_loop.h"

#include <ctime>
#include <utility>

namespace vow::services {
namespace {

std::uint64_t read_ms(clockid_t clock) {
  timespec now{};
  clock_gettime(clock, &now);
  return static_cast<std::uint64_t>(now.tv_sec) * 1000 + static_cast<std::uint64_t>(now.tv_nsec) / 1'000'000;
}

}  // namespace

txn::ClockTime read_clocks() {
  return {.monotonic_ms = read_ms(CLOCK_BOOTTIME), .wall_ms = read_ms(CLOCK_REALTIME)};
}

CoordinatorLoop::CoordinatorLoop(const node::Runner::Options& options, NodeCoordinator& coordinator,
                                 std::function<txn::ClockTime()> clock)
    : coordinator_(coordinator), clock_(std::move(clock)), runner_(options, make_hooks()) {}

node::Runner::Hooks CoordinatorLoop::make_hooks() {
  return {.wake = [this](node::Node&) { coordinator_.wake(clock_()); },
          .tick = [this](node::Node&) { coordinator_.tick(); },
          .process =
              [this](node::Node&) {
                const bool more = coordinator_.turn();
                for (const auto& hook : hooks_) hook();
                return more;
              },
          .timer_delay_ms = [this] { return coordinator_.timer_delay_ms(); }};
}

void CoordinatorLoop::start(std::unique_ptr<node::Node> node) {
  coordinator_.attach(*node);
  coordinator_.wake(clock_());
  runner_.start(std::move(node));
}

bool CoordinatorLoop::post(std::function<void(Coordinator&)> task) {
  return runner_.post([this, task = std::move(task)](node::Node&) { task(coordinator_); });
}

bool CoordinatorLoop::post_steps(const node::TaskOrigin& origin, Step step) {
  return runner_.post_steps(origin, [this, step = std::move(step)] { return step(coordinator_); });
}

}  // namespace vow::services
