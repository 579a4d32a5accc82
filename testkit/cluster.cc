#include <array>
#include <thread>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "common/types/wire_states.h"
#include "coordinator/service/saga/saga_view.h"
#include "testkit/coordinator.h"
#include "testkit/process.h"

#include "vow/testing.h"

namespace vow::testing {
namespace {

using namespace std::chrono_literals;
using SteadyClock = std::chrono::steady_clock;

// The limit for transactions(), which no test should reach.
constexpr std::size_t max_listed = 10'000;
// settle() polls for `settle_grace` without advancing the clock. It then advances by `settle_step`, which is
// below the session timeout, after each poll.
constexpr auto settle_grace = 20ms;
constexpr auto settle_step = 4s;
constexpr auto settle_poll_interval = 2ms;
// A timer that ends this soon counts as due, because the leader's clock may be slightly ahead of the wall
// clock.
constexpr std::uint64_t timer_margin_ms = 100;
// A client's maximum reconnect backoff.
constexpr auto reconnect_time = 1s;

vow::outcome outcome_for_state(const std::string& state) {
  using State = wire::TransactionState;
  switch (parse_name<State>(state).value()) {
    case State::committing:
    case State::committed:
      return vow::outcome::committed;
    case State::rolling_back:
    case State::rolled_back:
    case State::nothing_to_commit:
      return vow::outcome::rolled_back;
    case State::open:
    case State::preparing:
    case State::deciding:
    case State::in_doubt:
    case State::forgotten:
    case State::unknown:
      break;
  }
  return vow::outcome::unknown;
}

transaction_status to_status(const services::TransactionInfo& info) {
  transaction_status status{
      .xid = info.xid, .state = info.state, .outcome = outcome_for_state(info.state), .branches = {}};
  for (const services::BranchInfo& branch : info.branches) {
    status.branches.push_back({branch.resource, branch.state});
  }
  return status;
}

// Returns one line for each piece of unfinished work. Must run on the coordinator's loop.
std::vector<std::string> pending_in_coordinator(const services::NodeCoordinator& coordinator) {
  std::vector<std::string> pending;
  using State = wire::TransactionState;
  for (const State state :
       {State::open, State::preparing, State::deciding, State::committing, State::rolling_back}) {
    for (const services::TransactionInfo& item :
         coordinator.status().list_transactions({.state = std::string(name(state)), .resource = {}})) {
      const std::string suffix = item.blocked_on.empty() ? "" : "; blocked on " + item.blocked_on;
      pending.push_back(fmt::format("transaction {} is {}{}", item.xid, item.state, suffix));
    }
  }

  // A new leader resumes the replicated decisions gradually.
  const std::size_t replicated = coordinator.machine().decisions().unfinished();
  if (pending.empty() && replicated > 0) {
    pending.push_back(fmt::format("{} decisions are unfinished", replicated));
  }
  return pending;
}

// Runs recovery on all clients and adds one line for each piece of their unfinished work.
void add_pending_in_clients(ClusterState& clients, std::vector<std::string>& pending) {
  clients.for_each_client([&](sdk::ProbeTarget& client) {
    for (const std::string& name : client.held()) pending.push_back("a client holds " + name);
    try {
      const std::size_t found = client.recover_all();
      if (found > 0) pending.push_back(fmt::format("{} branches were found prepared in databases", found));
    } catch (const crashed& dead) {
      pending.push_back(dead.process + " has just crashed");
    }
  });
}

// Returns the name of a step that waits for a signal or a future timer, an empty string if the saga has
// finished, and nullopt while it has other work. Must run on the coordinator's loop.
std::optional<std::string> idle_step(const services::NodeCoordinator& coordinator, const sagas::SagaId& id,
                                     std::uint64_t now_ms) {
  const sagas::Saga* const saga = coordinator.machine().sagas().find(id);
  if (saga == nullptr) return std::string();
  if (saga->state() != sagas::State::running) return std::nullopt;

  std::optional<std::string> waiting;
  for (std::size_t index = 0; index < saga->steps().size(); ++index) {
    if (saga->step_state(index) != sagas::StepState::waiting || !saga->steps()[index].ready) continue;
    const sagas::Step& ready = saga->definition().steps[index];
    if (ready.kind == sagas::StepKind::call) return std::nullopt;
    const bool is_due = saga->timer_ms(index).value_or(UINT64_MAX) <= now_ms + timer_margin_ms;
    if (is_due) return std::nullopt;
    if (!waiting) waiting = ready.name;
  }
  return waiting;
}

}  // namespace

std::string_view name(request value) {
  return std::array{"vote",     "commit",       "rollback",        "outcome",   "poll",
                    "report",   "acquire_lock", "release_lock",    "reconcile", "start_saga",
                    "add_step", "end_saga",     "begin_registered"}
      .at(static_cast<std::size_t>(value));
}

class cluster::impl {
 public:
  [[nodiscard]] const std::shared_ptr<ClusterState>& state() const { return state_; }
  [[nodiscard]] Coordinator& node() { return node_; }

  // Returns the result of `task`, which runs on the coordinator's loop.
  template <class Task>
  auto query(Task task) {
    std::invoke_result_t<Task, services::NodeCoordinator&> response;
    const bool is_running =
        node_.on_loop([&](services::NodeCoordinator& coordinator) { response = task(coordinator); });
    if (!is_running) throw std::logic_error("cannot query the coordinator: the cluster is stopped");
    return response;
  }

 private:
  const std::shared_ptr<ClusterState> state_ = std::make_shared<ClusterState>();
  Coordinator node_{state_->clock()};
};

cluster::cluster() : impl_(std::make_shared<impl>()) {}
cluster::~cluster() = default;

client_options cluster::options(const std::string& process) const {
  client_options options;
  options.endpoints = {impl_->node().address()};
  options.process = process;
  // A jump of the clock while the client reconnects would otherwise count as an outage.
  options.coordinator_timeout = std::chrono::milliseconds::max();
  options.probe = [state = impl_->state()](const std::string& name) -> std::shared_ptr<sdk::Probe> {
    return std::make_shared<Process>(name, state);
  };
  return options;
}

void cluster::advance(std::chrono::milliseconds time) {
  impl_->state()->advance(time);
  // Wait until the coordinator, unless it is stopped, has processed the expired deadlines.
  (void)impl_->node().on_loop([](services::NodeCoordinator& coordinator) { coordinator.tick(); });
}

std::string cluster::wait_until_idle(const std::string& saga_id, std::chrono::milliseconds timeout) {
  const auto id = sagas::parse_saga_id(saga_id);
  if (!id) throw std::invalid_argument("invalid saga id '" + saga_id + "'");

  const auto deadline = SteadyClock::now() + timeout;
  while (true) {
    const auto waiting = impl_->query([&](const services::NodeCoordinator& coordinator) {
      return idle_step(coordinator, *id, impl_->state()->clock().moment().wall_ms);
    });
    if (waiting) return *waiting;

    if (SteadyClock::now() >= deadline) {
      const std::string blocked_on = impl_->query([&](const services::NodeCoordinator& coordinator) {
        const sagas::Saga* const saga = coordinator.machine().sagas().find(*id);
        if (saga == nullptr || !coordinator.is_leader()) return std::string("the coordinator");
        return services::to_info(*id, *saga, &coordinator.leader_state()->sagas()).blocked_on;
      });
      throw settle_timeout(
          fmt::format("saga {} still waits after {} ms for {}", saga_id, timeout.count(), blocked_on));
    }
    std::this_thread::sleep_for(settle_poll_interval);
  }
}

void cluster::crash_before(step at, const fault_filter& filter) {
  impl_->state()->faults().add(Crash{at, sdk::Edge::before}, filter);
}
void cluster::crash_after(step at, const fault_filter& filter) {
  impl_->state()->faults().add(Crash{at, sdk::Edge::after}, filter);
}
void cluster::drop_request(request type, const fault_filter& filter) {
  impl_->state()->faults().add(NetworkFault{type, {.kind = NetworkEffect::Kind::drop_request}}, filter);
}
void cluster::drop_response(request type, const fault_filter& filter) {
  impl_->state()->faults().add(NetworkFault{type, {.kind = NetworkEffect::Kind::drop_response}}, filter);
}
void cluster::delay(request type, std::chrono::milliseconds time, const fault_filter& filter) {
  impl_->state()->faults().add(NetworkFault{type, {.kind = NetworkEffect::Kind::delayed, .delay = time}},
                               filter);
}
std::size_t cluster::pending_faults() const { return impl_->state()->faults().pending(); }

void cluster::stop() { impl_->node().stop(); }

void cluster::start() {
  impl_->node().start();
  advance(reconnect_time);
}

void cluster::restart() {
  stop();
  start();
}

void cluster::settle(std::chrono::milliseconds timeout) {
  const auto start_time = SteadyClock::now();
  while (true) {
    std::vector<std::string> pending = impl_->query(pending_in_coordinator);
    add_pending_in_clients(*impl_->state(), pending);
    if (pending.empty()) return;

    const auto waited = SteadyClock::now() - start_time;
    if (waited >= timeout) {
      throw settle_timeout(fmt::format("the cluster did not settle within {} ms: {}", timeout.count(),
                                       fmt::join(pending, "; ")));
    }
    if (waited >= settle_grace) advance(settle_step);
    std::this_thread::sleep_for(settle_poll_interval);
  }
}

std::vector<transaction_status> cluster::transactions() const {
  const auto info = impl_->query([](const services::NodeCoordinator& coordinator) {
    return coordinator.status().list_transactions(
        {.state = {}, .resource = {}, .limit = max_listed, .max_bytes = ~std::size_t{0}});
  });
  std::vector<transaction_status> result;
  for (const services::TransactionInfo& item : info) result.push_back(to_status(item));
  return result;
}

vow::outcome cluster::outcome(const std::string& xid) const {
  const auto parsed = txn::parse_xid(xid);
  if (!parsed) throw std::invalid_argument("invalid transaction id '" + xid + "'");
  const txn::Response response = impl_->query([&](services::NodeCoordinator& coordinator) {
    return coordinator.transactions().outcome(*parsed, std::nullopt, txn::CallerRole::watcher);
  });

  if (response.verdict == txn::Verdict::committed) return vow::outcome::committed;
  const bool is_rolled_back =
      response.verdict == txn::Verdict::rolled_back || response.verdict == txn::Verdict::nothing_to_commit;
  return is_rolled_back ? vow::outcome::rolled_back : vow::outcome::unknown;
}

}  // namespace vow::testing
