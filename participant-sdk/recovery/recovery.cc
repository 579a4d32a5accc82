#include "participant-sdk/recovery/recovery.h"

#include <fmt/format.h>

#include "coordinator/common/types/xid.h"
#include "participant-sdk/support/errors.h"

namespace vow::sdk {
namespace {

// After this many scans since startup, young prepared branches are assumed to belong to live processes.
constexpr int startup_scans = 3;

wire::OutcomeRequest outcome_query(const preparation& id, std::uint64_t now_ms) {
  wire::OutcomeRequest query;
  query.xid = id.xid;
  query.__set_branch(id.branch);
  query.__set_nonce(static_cast<std::int64_t>(id.nonce));
  // A barrier branch counts as prepared from its try on, while its transaction may still be running in another
  // process. `involved` would roll that transaction back, so it is not set before the deadline.
  query.involved = !id.is_barrier() || txn::parse_xid(id.xid)->deadline_ms() <= now_ms;
  return query;
}

}  // namespace

void Recovery::run(const Resource& resource) {
  Instant next_scan = runtime_.clock().now();
  std::uint64_t connections = 0;
  int scans = 0;
  while (runtime_.wait_for_reconnect(connections, next_scan, resource.is_removing)) {
    try {
      resolve_held(resource);
      if (runtime_.clock().now() < next_scan) continue;
      const Scan result = scan_exclusively(resource);
      const auto interval = static_cast<std::uint64_t>(runtime_.options().recovery_interval.count());
      auto delay = std::chrono::milliseconds(interval / 2 + runtime_.random_below(interval + 1));
      // A young branch may be left by a process that has just died, perhaps this one before it was restarted.
      if (++scans < startup_scans) delay = std::min(delay, result.next_due);
      next_scan = runtime_.clock().now() + delay;
    } catch (...) {
      if (!runtime_.is_dead()) throw;
    }
  }
}

// Queries the outcomes of held branches. A new leader does not know the votes that its predecessor collected,
// so it sends no commands for them, and the branches would keep their locks.
void Recovery::resolve_held(const Resource& resource) {
  const std::vector<preparation> branches = phase_two_.unclaimed(resource.name);
  if (branches.empty()) return;
  if (const auto connection =
          session_.connection(runtime_.clock().now() + runtime_.options().call_timeout, {}))
    resolve(resource, connection, branches);
}

std::vector<database::prepared_branch> Recovery::list_prepared(const Resource& resource,
                                                               Connection& connection) {
  std::vector<database::prepared_branch> branches = resource.db.list_prepared();
  record::store* const store = resource.db.records();
  if (store == nullptr || !(resource.has_actions || store->table_exists())) return branches;
  if (resource.has_actions) {
    for (auto& item : store->list(false, max_outcome_queries))
      branches.push_back({std::move(item.id), item.age});
  }
  try {
    if (resource.has_actions) mark_finished_sagas(resource.name, *store, connection);
    store->remove_expired();
  } catch (const std::exception& failure) {  // Recovery must proceed even if cleanup fails.
    runtime_.log(log_level::warning, fmt::format("cannot clean up the table vow_branch in {}: {}",
                                                 resource.name, without_retry_advice(failure)));
  }
  return branches;
}

// Marks the rows of finished sagas, which are deleted once no late attempt can arrive.
void Recovery::mark_finished_sagas(const std::string& resource, record::store& store,
                                   Connection& connection) {
  std::string last;
  {
    const auto lock = runtime_.lock();
    last = saga_cursors_[resource];
  }
  wire::SagaXids request;
  request.xids = store.list_old_sagas(last, max_outcome_queries);
  {
    const auto lock = runtime_.lock();
    saga_cursors_[resource] = request.xids.size() < max_outcome_queries ? "" : request.xids.back();
  }
  // Another cluster may use the same database.
  std::erase_if(request.xids, [&](const std::string& item) {
    const auto xid = txn::parse_xid(item);
    return !xid || xid->cluster_id != connection.xids->session().cluster_id;
  });
  if (request.xids.empty()) return;
  const auto running = connection.client().running_sagas(request, runtime_.options().call_timeout);
  if (!running) return;
  const std::set<std::string> active(running->xids.begin(), running->xids.end());
  std::erase_if(request.xids, [&](const std::string& xid) { return active.contains(xid); });
  store.mark_sagas_finished(request.xids);
}

std::size_t Recovery::scan_all() {
  std::size_t found = 0;
  for (const std::string& name : resources_.names()) {
    if (const auto resource = resources_.pin(name)) found += scan_exclusively(*resource).found;
  }
  return found;
}

Recovery::Scan Recovery::scan_exclusively(const Resource& resource) {
  Scan result;
  try {
    resource.db.try_run_exclusive([&] { result = scan(resource); });
  } catch (const std::exception& failure) {
    runtime_.log(log_level::warning, fmt::format("cannot scan {} for prepared branches: {}", resource.name,
                                                 without_retry_advice(failure)));
  }
  return result;
}

// Resolves the prepared branches that are old enough.
Recovery::Scan Recovery::scan(const Resource& resource) {
  const Instant until = runtime_.clock().now() + runtime_.options().call_timeout;
  const auto connection = session_.connection(until, {});
  if (!connection) return {};  // The connection error is already logged.
  Scan result{.found = 0};
  std::vector<preparation> branches;
  for (const database::prepared_branch& item : list_prepared(resource, *connection)) {
    const auto xid = txn::parse_xid(item.id.xid);
    const bool is_own_cluster = xid && xid->cluster_id == connection->xids->session().cluster_id;
    result.found += is_own_cluster ? 1 : 0;
    const auto age = runtime_.clock().adjust_age(item.age);
    const bool is_old = age >= runtime_.options().recovery_age;
    if (is_own_cluster && !is_old)
      result.next_due = std::min(result.next_due, runtime_.options().recovery_age - age);
    if (!is_own_cluster || !is_old || branches.size() == max_outcome_queries) continue;
    if (!phase_two_.is_busy(item.id)) branches.push_back(item.id);
  }
  resolve(resource, connection, branches);
  return result;
}

void Recovery::resolve(const Resource& resource, const std::shared_ptr<Connection>& connection,
                       const std::vector<preparation>& branches) {
  if (branches.empty()) return;
  const std::uint64_t now_ms = connection->xids->clock_ms(runtime_.clock().now());
  std::vector<wire::OutcomeRequest> queries;
  for (const preparation& id : branches) queries.push_back(outcome_query(id, now_ms));
  const auto responses = connection->client().outcomes(queries, runtime_.options().call_timeout);
  if (!responses) return session_.abandon(connection);
  for (std::size_t i = 0; i < std::min(branches.size(), responses->size()); ++i) {
    const wire::TransactionResponse& response = (*responses)[i];
    const bool committed = response.verdict == wire::Verdict::committed;
    if (response.verdict == wire::Verdict::forgotten) {
      runtime_.log(
          log_level::error,
          fmt::format("the outcome of {} in {} is no longer retained, so an operator must resolve it: see "
                      "`vow explain VOW-2004`",
                      branches[i].name(), resource.name));
    }
    if (response.verdict == wire::Verdict::denied && i == 0) {
      runtime_.log(log_level::error, fmt::format("{} stays prepared in {}: {}; see `vow explain VOW-2013`",
                                                 branches[i].name(), resource.name, response.message));
    }
    if (!committed && response.verdict != wire::Verdict::rolled_back) continue;
    try {
      const auto action = committed ? wire::Action::commit : wire::Action::rollback;
      if (!phase_two_.finish(resource.name, branches[i], action)) continue;
      phase_two_.acknowledge(branches[i], action, resource.name);  // Stops the coordinator's retries.
      runtime_.log(log_level::info, fmt::format("{} was left prepared in {}: {}", branches[i].name(),
                                                resource.name, committed ? "committed" : "rolled back"));
    } catch (const std::exception& failure) {
      runtime_.log(log_level::warning, fmt::format("cannot finish {} in {}: {}", branches[i].name(),
                                                   resource.name, without_retry_advice(failure)));
    }
  }
}

}  // namespace vow::sdk
