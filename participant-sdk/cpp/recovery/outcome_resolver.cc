#include "participant-sdk/cpp/recovery/outcome_resolver.h"

#include <fmt/format.h>

#include "participant-sdk/cpp/support/errors.h"

namespace vow::sdk {

void OutcomeResolver::add_in_doubt(const preparation& id, const std::string& resource) {
  const auto lock = runtime_.lock();
  in_doubt_.insert_or_assign(id.xid, InDoubt{id, resource});
}

outcome OutcomeResolver::resolve(const InDoubt& entry) {
  const auto pin = resources_.pin(entry.resource);
  record::store* const store = pin ? pin->db.records() : nullptr;
  if (store == nullptr) return outcome::unknown;
  const outcome result = record::resolve_one_phase(*store, entry.id);

  const auto lock = runtime_.lock();
  in_doubt_.erase(entry.id.xid);
  return result;
}

std::optional<outcome> OutcomeResolver::local_outcome(const std::string& xid) {
  try {
    std::optional<InDoubt> one_phase;
    {
      const auto lock = runtime_.lock();
      const auto it = in_doubt_.find(xid);
      if (it != in_doubt_.end()) one_phase = it->second;
    }
    if (one_phase) return resolve(*one_phase);

    // Another process may have committed the transaction in one phase in a database that this one serves.
    for (const std::string& name : resources_.names()) {
      const auto pin = resources_.pin(name);
      record::store* const store = pin ? pin->db.records() : nullptr;
      if (store != nullptr && store->has_committed_branch(xid)) return outcome::committed;
    }
    return std::nullopt;
  } catch (const std::exception& failure) {
    runtime_.log(log_level::debug, fmt::format("cannot determine the outcome of {} yet: {}", xid,
                                               without_retry_advice(failure)));
    return outcome::unknown;
  }
}

void OutcomeResolver::wait_for_winner(const std::string& xid, const std::stop_token& stop) {
  constexpr std::chrono::milliseconds max_wait{50};
  constexpr std::chrono::milliseconds poll_interval{3};

  wire::OutcomeRequest query;
  query.xid = xid;
  const Instant until = runtime_.clock().now() + max_wait;
  while (runtime_.clock().now() < until && !stop.stop_requested()) {
    const auto connection = clusters_.connect(Target::of(xid), runtime_.clock().now(), stop).connection;
    if (connection == nullptr) return;

    const auto response = connection->client().outcome(query, max_wait);
    const bool is_open = response && (response->verdict == wire::Verdict::open ||
                                      response->verdict == wire::Verdict::pending ||
                                      response->verdict == wire::Verdict::unknown);
    if (!is_open) return;
    runtime_.sleep_for(poll_interval, stop);
  }
}

outcome OutcomeResolver::wait(const std::string& xid, Instant until, const std::stop_token& stop) {
  runtime_.throw_if_forked();
  wire::OutcomeRequest query;
  query.xid = xid;
  const auto call = [&](Connection& connection, rpc::CallTimeout timeout, const auto& done) {
    connection.client().outcome(query, timeout, done);
  };

  while (true) {
    // Check the databases first, because the coordinator never sees a one-phase commit.
    const std::optional<outcome> local = local_outcome(xid);
    if (local && *local != outcome::unknown) return *local;

    CoordinatorSession* const session = clusters_.resolve(Target::of(xid), until, stop);
    const auto response =
        session != nullptr ? session->request_unless_stopped(call, until, stop) : std::nullopt;
    runtime_.throw_if_forked();
    if (!response) return outcome::unknown;

    if (response->verdict == wire::Verdict::committed) return outcome::committed;
    const bool is_rolled_back = response->verdict == wire::Verdict::rolled_back ||
                                response->verdict == wire::Verdict::nothing_to_commit;
    // Believe a rollback only if all databases have responded. The coordinator also reports one for
    // transactions that it never saw, and an unreachable database may have committed this one in one phase.
    if (is_rolled_back && !local) return outcome::rolled_back;
    if (!is_rolled_back && response->verdict != wire::Verdict::open) return outcome::unknown;

    // Poll again, because the transaction is open, or a database has yet to respond.
    constexpr std::chrono::milliseconds poll_interval{50};
    const auto delay = std::min<Instant::duration>(until - runtime_.clock().now(), poll_interval);
    if (!runtime_.sleep_for(delay, stop)) return outcome::unknown;
    if (runtime_.clock().now() >= until) return outcome::unknown;
  }
}

}  // namespace vow::sdk
