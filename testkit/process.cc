#include "testkit/process.h"

#include "testkit/faulty_channel.h"

namespace vow::testing {
namespace {

// An upper bound; calls time out sooner.
constexpr std::chrono::seconds drain_timeout{30};

}  // namespace

void Process::begin(sdk::ProbeTarget& client) {
  client_ = &client;
  state_->add(client);
}

void Process::end() { state_->remove(*client_); }

void Process::check_alive() {
  const std::lock_guard lock(mutex_);
  if (liveness_ != Liveness::alive) throw crashed{name_, died_at_};
}

void Process::reached(step at, sdk::Edge edge, const std::string& resource) {
  check_alive();
  if (!state_->faults().trigger(name_, at, edge, resource)) return;

  std::unique_lock lock(mutex_);
  if (liveness_ == Liveness::alive) {
    liveness_ = Liveness::dying;
    died_at_ = at;
    changed_.wait_for(lock, drain_timeout, [&] { return in_flight_ == 0; });
    liveness_ = Liveness::dead;
  }
  throw crashed{name_, died_at_};
}

std::unique_ptr<sdk::Interceptor> Process::intercept(rpc::Caller& target) {
  return std::make_unique<FaultyChannel>(shared_from_this(), target);
}

bool Process::begin_call() {
  const std::lock_guard lock(mutex_);
  if (liveness_ != Liveness::alive) return false;  // A dying process starts no new calls.
  ++in_flight_;
  return true;
}

void Process::end_call() {
  const std::lock_guard lock(mutex_);
  --in_flight_;
  changed_.notify_all();
}

bool Process::is_dead() const {
  const std::lock_guard lock(mutex_);
  return liveness_ == Liveness::dead;
}

}  // namespace vow::testing
