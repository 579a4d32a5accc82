// State that the services of a leader share: the term and its clock, the replicated state, Delivery, and
// access to the log.
#pragma once

#include <map>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "coordinator/common/base/bug_injection.h"
#include "coordinator/service/context/node_context.h"
#include "coordinator/service/delivery/delivery.h"
#include "coordinator/state/txn/term_clock.h"

namespace vow::services {

class LeaderContext {
 public:
  LeaderContext(Term leads_in, NodeContext& of, const DeliveryOptions& options, Random random)
      : term(leads_in),
        local(of),
        node(*of.node),
        machine(of.machine()),
        history(*of.history),
        delivery(options, random),
        now_(of.now),
        clock_(of.now, machine.decisions().time_ms()) {}

  const Term term;
  NodeContext& local;
  node::Node& node;
  const machine::Machine& machine;
  History& history;
  Delivery delivery;

  // Returns a token that expires with the leader, for callbacks that may outlive it.
  [[nodiscard]] std::weak_ptr<void> lifetime() const { return lifetime_; }

  void now(txn::Moment now) { now_ = now; }
  [[nodiscard]] std::uint64_t monotonic_ms() const { return now_.monotonic_ms; }
  // Returns the time of the term clock, which is monotonic and continues from the previous term's clock.
  [[nodiscard]] std::uint64_t clock_ms() const {
    if (VOW_INJECTED_BUG(wall_clock_for_term_clock)) return now_.wall_ms;
    return clock_.now_ms(now_.monotonic_ms);
  }
  [[nodiscard]] bool clock_is_off() const { return clock_.is_off(now_); }

  void propose(const machine::Command& command) { propose(Payload(machine::encode(command))); }
  // Replicates the command, after which Leader::on_applied() is called. A command is never withdrawn: if the log has no
  // capacity for it, it is proposed again at the next tick. An unknown outcome means that leadership is lost.
  void propose(Payload command) {
    has_proposed_ = true;
    node.submit(command, [this, alive = lifetime(), command](const node::CommandResult& result) {
      if (result.outcome == node::Outcome::refused && !alive.expired()) refused_.push_back(command);
    });
  }
  void propose_refused() {
    for (Payload& command : std::exchange(refused_, {})) propose(std::move(command));
  }
  // Returns true if a command was proposed since the last call.
  [[nodiscard]] bool has_proposed() { return std::exchange(has_proposed_, false); }

  // Session numbers are unique within the term.
  [[nodiscard]] bool has_session_number_left() const { return last_session_ < txn::Xid::session_max; }
  [[nodiscard]] std::uint32_t sessions_opened() const { return last_session_; }
  [[nodiscard]] txn::SessionNumber next_session() { return txn::SessionNumber(++last_session_); }
  // Returns the session's term-local number, as Delivery uses it, or 0 for a session of another term.
  [[nodiscard]] txn::SessionNumber here(txn::SessionNumber session) const {
    return txn::term_of(session) == term ? txn::SessionNumber(txn::nth_of(session)) : txn::SessionNumber();
  }

  // Counts of requests rejected by a limit, keyed by the name of its setting.
  using Refusals = std::map<std::string, std::uint64_t, std::less<>>;
  void count_refusal(std::string_view setting) { ++refusals_[std::string(setting)]; }
  [[nodiscard]] const Refusals& refusals() const { return refusals_; }

 private:
  const std::shared_ptr<void> lifetime_ = std::make_shared<char>();
  txn::Moment now_;
  txn::TermClock clock_;
  std::vector<Payload> refused_;
  bool has_proposed_ = false;
  std::uint32_t last_session_ = 0;
  Refusals refusals_{
      {"delivery.backlog_max", 0},         {"sagas.bytes_max", 0},       {"sessions.max", 0},
      {"transactions.decisions_max", 0},   {"transactions.open_max", 0}, {"transactions.resources_max", 0},
      {"transactions.undelivered_max", 0}, {"locks.leases_max", 0},      {"locks.requests_max", 0},
  };
};

}  // namespace vow::services
