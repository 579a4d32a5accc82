#include "participant-sdk/recovery/outcome_resolver.h"

#include <fmt/format.h>

#include "participant-sdk/support/errors.h"

namespace vow::sdk {

void OutcomeResolver::add_in_doubt(const preparation& as, const std::string& resource) {
  const auto lock = runtime_.lock();
  in_doubt_.insert_or_assign(as.xid, InDoubt{as, resource});
}

outcome OutcomeResolver::settle(const InDoubt& one) {
  const auto pin = resources_.pin(one.resource);
  record::book* const book = pin ? pin->db.records() : nullptr;
  if (book == nullptr) return outcome::unknown;
  const outcome came_to = record::settle_alone(*book, one.as);
  const auto lock = runtime_.lock();
  in_doubt_.erase(one.as.xid);
  return came_to;
}

std::optional<outcome> OutcomeResolver::local_outcome(const std::string& xid) {
  try {
    std::optional<InDoubt> alone;
    {
      const auto lock = runtime_.lock();
      const auto at = in_doubt_.find(xid);
      if (at != in_doubt_.end()) alone = at->second;
    }
    if (alone) return settle(*alone);
    for (const std::string& name : resources_.names()) {
      const auto pin = resources_.pin(name);
      record::book* const book = pin ? pin->db.records() : nullptr;
      if (book != nullptr && book->says_committed(xid)) return outcome::committed;
    }
    return std::nullopt;
  } catch (const std::exception& problem) {
    runtime_.log(log_level::debug,
                 fmt::format("cannot determine the outcome of {} yet: {}", xid, without_retry_advice(problem)));
    return outcome::unknown;
  }
}

void OutcomeResolver::wait_for_winner(const std::string& xid, const std::stop_token& stop) {
  constexpr std::chrono::milliseconds longest{50};
  constexpr std::chrono::milliseconds ask_every{3};
  wire::Question question;
  question.xid = xid;
  const Instant until = runtime_.clock().now() + longest;
  while (runtime_.clock().now() < until && !stop.stop_requested()) {
    const auto connection = link_.connection(runtime_.clock().now(), stop);
    if (connection == nullptr) return;
    const auto answer = connection->client().outcome(question, longest);
    const bool is_open =
        answer && (answer->verdict == wire::Verdict::open || answer->verdict == wire::Verdict::pending ||
                   answer->verdict == wire::Verdict::unknown);
    if (!is_open) return;
    runtime_.pause(ask_every, stop);
  }
}

outcome OutcomeResolver::wait(const std::string& xid, Instant until, const std::stop_token& stop) {
  runtime_.check_process();
  wire::Question question;
  question.xid = xid;
  const auto call = [&](Connection& connection, rpc::CallTimeout timeout, const auto& done) {
    connection.client().outcome(question, timeout, done);
  };
  while (true) {
    const std::optional<outcome> on_record = local_outcome(xid);
    if (on_record && *on_record != outcome::unknown) return *on_record;
    const auto answer = link_.ask_unless_stopped(call, until, stop);
    runtime_.check_process();
    if (!answer) return outcome::unknown;
    if (answer->verdict == wire::Verdict::committed) return outcome::committed;
    const bool is_over =
        answer->verdict == wire::Verdict::rolled_back || answer->verdict == wire::Verdict::nothing_to_commit;
    // The coordinator also reports a rollback for transactions that it never saw. An unreachable database may
    // have committed this one in one phase.
    if (is_over && !on_record) return outcome::rolled_back;
    if (!is_over && answer->verdict != wire::Verdict::open) return outcome::unknown;
    const auto delay =
        std::min<Instant::duration>(until - runtime_.clock().now(), std::chrono::milliseconds(50));
    if (!runtime_.pause(delay, stop) || runtime_.clock().now() >= until) return outcome::unknown;
  }
}

}  // namespace vow::sdk
