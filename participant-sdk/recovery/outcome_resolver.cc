// The outcome of a transaction, from the coordinator or from the one database that committed it by itself.
#include <algorithm>

#include <fmt/format.h>

#include "participant-sdk/core/client_core.h"
#include "participant-sdk/tcc/actions.h"

namespace vow::sdk {

void client_core::is_in_doubt_alone(const preparation& as, const std::string& resource) {
  const std::lock_guard lock(mutex_);
  alone_in_doubt_.insert_or_assign(as.xid, Alone{as, resource});
}

vow::outcome client_core::settle(const Alone& one) {
  const Use use(*this, one.resource);
  record::book* const book = use.one() == nullptr ? nullptr : use.one()->database_->records();
  if (book == nullptr) return outcome::unknown;
  const outcome came_to = record::settle_alone(*book, one.as);
  const std::lock_guard lock(mutex_);
  alone_in_doubt_.erase(one.as.xid);
  return came_to;
}

std::optional<vow::outcome> client_core::outcome_on_record(const std::string& xid) {
  try {
    std::optional<Alone> alone;
    {
      const std::lock_guard lock(mutex_);
      const auto at = alone_in_doubt_.find(xid);
      if (at != alone_in_doubt_.end()) alone = at->second;
    }
    if (alone) return settle(*alone);
    for (const std::string& name : served()) {
      const Use use(*this, name);
      record::book* const book = use.one() == nullptr ? nullptr : use.one()->database_->records();
      if (book != nullptr && book->says_committed(xid)) return outcome::committed;
    }
    return std::nullopt;
  } catch (const std::exception& problem) {
    log(log_level::debug, fmt::format("{} is not known yet: {}", xid, problem.what()));
    return outcome::unknown;
  }
}

void client_core::follow(const std::string& xid, const std::stop_token& stop) {
  constexpr std::chrono::milliseconds longest{50};
  constexpr std::chrono::milliseconds ask_every{3};
  wire::Question question;
  question.xid = xid;
  const Instant until = clock_.now() + longest;
  while (clock_.now() < until && !stop.stop_requested()) {
    const auto connection = link_.connection(clock_.now(), stop);
    if (connection == nullptr) return;
    const auto answer = connection->client().outcome(question, longest);
    const bool is_open =
        answer && (answer->verdict == wire::Verdict::open || answer->verdict == wire::Verdict::pending ||
                   answer->verdict == wire::Verdict::unknown);
    if (!is_open) return;
    pause(ask_every, stop);
  }
}

vow::outcome client_core::wait(const std::string& xid, Instant until, const std::stop_token& stop) {
  check_process();
  wire::Question question;
  question.xid = xid;
  const auto call = [&](Connection& connection, rpc::CallTimeout timeout,
                        const rpc::Done<wire::Answer>& done) {
    connection.client().outcome(question, timeout, done);
  };
  while (true) {
    const std::optional<outcome> on_record = outcome_on_record(xid);
    if (on_record && *on_record != outcome::unknown) return *on_record;
    const auto answer = link_.ask_unless_stopped(call, until, stop);
    check_process();
    if (!answer) return outcome::unknown;
    if (answer->verdict == wire::Verdict::committed) return outcome::committed;
    const bool is_over =
        answer->verdict == wire::Verdict::rolled_back || answer->verdict == wire::Verdict::nothing_to_commit;
    // The coordinator also says so of a transaction that it never heard of. A database that cannot be asked
    // now may know better.
    if (is_over && !on_record) return outcome::rolled_back;
    if (!is_over && answer->verdict != wire::Verdict::open) return outcome::unknown;
    std::unique_lock lock(mutex_);
    const Instant again = std::min(until, clock_.now() + std::chrono::milliseconds(50));
    clock_.wait(changed_, lock, stop, again, [&] { return stopping_; });
    if (stopping_ || stop.stop_requested() || clock_.now() >= until) return outcome::unknown;
  }
}

}  // namespace vow::sdk
