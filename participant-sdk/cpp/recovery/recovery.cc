// Finishes the prepared branches that no thread and no command would finish.
//
// A process prepares a branch, and dies before its vote reaches the leader. The leader has never heard of the
// branch and sends no command, so the database keeps its rows locked. The next process finds the branch, but
// must not simply roll it back: in the database it looks exactly like one whose vote did arrive, and whose
// transaction has committed elsewhere.
//
// Each process therefore lists the prepared branches of its resources periodically, reports them to the
// cluster that their xid names, and commits or rolls back only on that leader's instruction. Without a
// response, a branch stays prepared. The same response permits the deletion of the cluster's expired markers
// and barrier rows. Age alone does not, because a cluster that is restored from a backup needs those rows to
// learn what has committed.
#include "participant-sdk/cpp/recovery/recovery.h"

#include <algorithm>
#include <set>

#include <fmt/format.h>

#include "common/base/strings.h"
#include "participant-sdk/cpp/support/errors.h"

namespace vow::sdk {
namespace {

constexpr std::size_t max_reported_error_bytes = 500;
constexpr std::size_t max_listed_rows = 10'000;
// The delay of the next scan if the last one has changed the state that it reported.
constexpr std::chrono::milliseconds follow_up_delay{1'000};
// The delay of the next scan while expired rows remain. Each scan renews the clusters' consent to their
// removal.
constexpr std::chrono::milliseconds expiry_backlog_delay{100};

wire::FoundBranch found_branch(std::string name, wire::FoundState::type state = wire::FoundState::prepared) {
  wire::FoundBranch branch;
  branch.name = std::move(name);
  branch.state = state;
  return branch;
}

// Returns valid UTF-8 within the limit of the wire format.
std::string reported_text(std::string_view text) {
  std::string valid = sanitize_utf8(text.substr(0, max_reported_error_bytes));
  std::size_t size = std::min(valid.size(), max_reported_error_bytes);
  while (size < valid.size() && (valid[size] & 0xc0) == 0x80) --size;  // inside a character
  valid.resize(size);
  return valid;
}

wire::OutboxReport outbox_report(const record::store::outbox_summary& summary) {
  wire::OutboxReport report;
  report.messages = summary.messages;
  report.oldest_ms = summary.oldest.count();
  report.blocked = summary.blocked;
  report.blocked_id = reported_text(summary.blocked_id);
  report.blocked_topic = reported_text(summary.blocked_topic);
  report.error = reported_text(summary.blocked_error);
  return report;
}

// Returns the text that begins with the xid. The name of a saga's rows is the xid alone.
std::string_view xid_part(std::string_view name) { return name.substr(name.find('.') + 1); }

// The rows of a lost cluster stay open and can fill the listing, which must not hide those of a connected
// cluster.
std::vector<record::store::row_summary> list_open_rows(record::store& store, Clusters& clusters) {
  auto rows = store.list(max_listed_rows, std::nullopt);
  if (rows.size() < max_listed_rows) return rows;

  std::set<std::string> names;
  for (const auto& row : rows) names.insert(row.id.name());
  for (const CoordinatorSession& session : clusters.sessions()) {
    if (!session.is_connected()) continue;
    for (auto& row : store.list(max_listed_rows, session.cluster_id())) {
      const bool is_new = names.insert(row.id.name()).second;
      if (is_new) rows.push_back(std::move(row));
    }
  }
  return rows;
}

// Logs the rejections that need an operator. `failure` may be null.
void log_reconcile_rejection(const Runtime& runtime, const std::string& resource,
                             const wire::Error* failure) {
  if (is_denial(failure)) {
    runtime.log(log_level::error,
                fmt::format("cannot recover {}: {}; see `vow explain VOW-2013`", resource, failure->message));
  } else if (failure != nullptr && failure->code == wire::ErrorCode::invalid) {
    runtime.log(log_level::error, fmt::format("cannot recover {}: {}", resource, failure->message));
  }
}

}  // namespace

// A new leader knows neither the votes nor the scans that its predecessor received, so every reconnect starts
// a round.
void Recovery::run(const Resource& resource) {
  State state;
  Instant next_scan = runtime_.clock().now();
  std::uint64_t scanned_connections = 0;
  std::uint64_t connections = 0;

  while (runtime_.wait_for_reconnect(connections, next_scan, resource.is_removing)) {
    try {
      // Treat a reconnect like a startup, whose scans come back for young branches. A failover orphans such
      // branches, as the restart of a process does.
      const bool had_backlog = std::exchange(state.has_expiry_backlog, false);
      if (connections != scanned_connections) {
        scanned_connections = connections;
        state.startup_scans = std::max(state.startup_scans, 1);
      } else if (state.startup_scans > 0 && !had_backlog) {
        --state.startup_scans;
      }

      run_round(resource, state);
      next_scan = runtime_.clock().now() + state.delay;
    } catch (...) {
      if (!runtime_.is_dead()) throw;
    }
  }
}

void Recovery::run_round(const Resource& resource, State& state) {
  // The delay varies from half the interval to one and a half. The steps below can only shorten it.
  const auto interval = static_cast<std::uint64_t>(runtime_.options().recovery_interval.count());
  state.delay = std::chrono::milliseconds(interval / 2 + runtime_.random_below(interval + 1));

  for (const CoordinatorSession& session : clusters_.sessions()) {
    if (session.has_expired()) phase_two_.detach_unclaimed(resource.name, session);
  }

  // Reconcile the branches that this process holds first, without a scan, which may fail or be running in
  // another process.
  Found held;
  for (const preparation& id : phase_two_.unclaimed(resource.name)) held.push_back(found_branch(id.name()));
  if (!held.empty()) reconcile(resource, state, held, /*is_scan=*/false);

  try_scan(resource, state);
  if (state.has_repaired) {
    // Scan again. The last scan has listed a branch that is finished now, and the leader clears a finding
    // about it only after a complete scan without it. This process may exit before its next round.
    state.has_repaired = false;
    try_scan(resource, state);
  }

  if (state.has_expiry_backlog) state.delay = std::min(state.delay, expiry_backlog_delay);
}

std::size_t Recovery::scan_all() {
  std::size_t found = 0;
  for (const std::string& name : resources_.names()) {
    State state;
    if (const auto resource = resources_.pin(name)) try_scan(*resource, state);
    found += state.found;
  }
  return found;
}

void Recovery::try_scan(const Resource& resource, State& state) {
  try {
    const auto finish_orphans = [&] {
      const std::uint64_t finished_earlier = phase_two_.finished(runtime_.lock()).added();
      (void)reconcile_orphans(resource, state, resource.db.list_prepared(), finished_earlier);
    };
    const ResourceRole::ScanSteps steps{.scan = [&] { scan(resource, state); },
                                        .finish_orphans = finish_orphans};

    const bool has_scanned = resource.role.try_scan(steps, state.identity);
    if (!state.scan_error.empty()) {
      state.scan_error.clear();
      state.delay = std::min(state.delay, follow_up_delay);
    }
    if (has_scanned) return;

    // Check again soon, because an operator may adopt the database at any time.
    if (state.identity.is_rejected) {
      state.delay = std::min(state.delay, follow_up_delay);
      ++state.found;
      return;
    }
  } catch (const std::exception& failure) {
    state.scan_error = without_retry_advice(failure);
    runtime_.log(log_level::warning, fmt::format("cannot scan {}: {}", resource.name, state.scan_error));
  }

  // Report the error, or that the leader should expect a scan.
  ++state.found;
  reconcile(resource, state, /*found=*/{}, /*is_scan=*/false);
}

void Recovery::scan(const Resource& resource, State& state) {
  const std::uint64_t finished_earlier = phase_two_.finished(runtime_.lock()).added();
  std::vector<database::prepared_branch> listed = resource.db.list_prepared();

  // Finish the orphans before any table is read. A statement such as VACUUM FULL may be waiting for them, and a
  // read of its table would wait behind it.
  record::store* const store = resource.db.records();
  if (store != nullptr && reconcile_orphans(resource, state, listed, finished_earlier)) {
    listed = resource.db.list_prepared();
  }

  // Append the open barrier rows to the prepared transactions.
  const std::size_t first_row = listed.size();
  const bool has_table = store != nullptr && (resource.has_actions || store->table_exists());
  if (has_table) {
    for (auto& row : list_open_rows(*store, clusters_)) listed.push_back({std::move(row.id), row.age});
  }

  resource.role.identify(state.identity);

  Found found;
  auto errors = std::exchange(state.branch_errors, {});
  for (const auto& [id, listed_age] : listed) {
    // Forget that this process has finished the branch, if it did so before the listing. A failover of the
    // database has then brought it back, and its command would otherwise be confirmed from memory.
    phase_two_.finished(runtime_.lock()).remove_if_before(id.name(), finished_earlier);

    // List a row as in use if this process has no actions to finish it. Omitting the row would clear the
    // leader's findings about it.
    const bool is_foreign_row = found.size() >= first_row && !resource.has_actions;
    const auto usage =
        is_foreign_row || phase_two_.is_busy(id) ? wire::FoundState::in_use : wire::FoundState::prepared;
    const auto age = runtime_.clock().adjust_age(listed_age);
    found.push_back(found_branch(id.name(), usage));
    found.back().age_ms = age.count();
    state.branch_errors.insert(errors.extract(id.name()));  // keeps only the errors of listed branches

    // Scan again when a young branch reaches the minimum age. It may be left by a process that has just died,
    // perhaps this one before it was restarted.
    const bool is_young = age < runtime_.options().recovery_age;
    if (is_young && resource.role.awaits_young_branch(is_foreign_row, state.startup_scans > 0)) {
      state.delay = std::min(state.delay, runtime_.options().recovery_age - age);
    }
  }

  const std::exception_ptr outbox_error = store != nullptr ? read_outbox(*store, state) : nullptr;
  const Consents consents = reconcile(resource, state, found, /*is_scan=*/true);
  if (store == nullptr) return;
  // An agent's URL may lead to the wrong database, so it deletes nothing until a cluster has consented.
  if (consents.empty() && !resource.role.owns_database()) return;

  // Expire only the rows of the clusters that have consented. Those of any other may be the only evidence of
  // its commits, should it have to be restored.
  for (const auto& [session, scope] : consents) {
    state.has_expiry_backlog |= store->remove_expired_markers(scope);
    if (has_table) state.has_expiry_backlog |= remove_expired(*session, scope, resource, state);
  }
  // One-phase commits belong to no cluster.
  if (has_table) state.has_expiry_backlog |= store->remove_expired({.cluster_id = 0}, nullptr);
  state.has_expiry_backlog |= store->remove_expired_inbox_rows();

  if (outbox_error) std::rethrow_exception(outbox_error);
}

bool Recovery::reconcile_orphans(const Resource& resource, State& state,
                                 const std::vector<database::prepared_branch>& listed,
                                 std::uint64_t finished_earlier) {
  Found orphans;
  for (const auto& [id, listed_age] : listed) {
    const auto age = runtime_.clock().adjust_age(listed_age);
    if (age < runtime_.options().recovery_age || phase_two_.is_busy(id)) continue;

    phase_two_.finished(runtime_.lock()).remove_if_before(id.name(), finished_earlier);  // as in scan()
    orphans.push_back(found_branch(id.name()));
    orphans.back().age_ms = age.count();
  }

  if (!orphans.empty()) reconcile(resource, state, orphans, /*is_scan=*/false);
  return !orphans.empty();
}

std::exception_ptr Recovery::read_outbox(record::store& store, State& state) {
  try {
    state.outbox = store.summarize_outbox();
    return nullptr;
  } catch (const std::exception&) {
    state.outbox.reset();
    return std::current_exception();
  }
}

bool Recovery::remove_expired(CoordinatorSession& session, const record::store::expiry_scope& scope,
                              const Resource& resource, const State& state) {
  const record::store::saga_filter finished_sagas = [&](const std::vector<std::string>& xids) {
    Share share;
    for (const std::string& xid : xids) {
      share.branches.push_back(found_branch(xid, wire::FoundState::finished));
    }
    reconcile_share(session, resource, state, share, /*is_scan=*/false);
    return share.may_delete_rows ? std::optional(std::move(share.expired)) : std::nullopt;
  };
  return resource.db.records()->remove_expired(scope,
                                               resource.role.expires_step_rows() ? finished_sagas : nullptr);
}

Recovery::Consents Recovery::reconcile(const Resource& resource, State& state, const Found& found,
                                       bool is_scan) {
  std::map<CoordinatorSession*, Share> shares;
  // The branches of an unidentified cluster wait for a later scan, in the share of the null session.
  for (const wire::FoundBranch& branch : found) {
    shares[clusters_.of(xid_part(branch.name))].branches.push_back(branch);
  }

  std::vector<std::function<void()>> tasks;
  for (CoordinatorSession& session : clusters_.sessions()) {
    Share* const share = &shares[&session];
    if (!is_scan && !found.empty() && share->branches.empty()) continue;
    // Skip a disconnected cluster. Waiting would delay the next scan for the other clusters, and the
    // reconnect starts a round anyway.
    if (clusters_.has_several() && !session.is_connected()) {
      ++share->found;
      continue;
    }
    tasks.emplace_back(
        [&, share, target = &session] { reconcile_share(*target, resource, state, *share, is_scan); });
  }
  run_parallel(helpers_, std::move(tasks));

  Consents consents;
  for (const auto& [session, share] : shares) {
    if (share.may_delete_rows) consents[session] = {session->cluster_id(), share.finished_before};
    if (share.wants_table_id && !std::exchange(state.identity.is_requested, true)) {
      state.delay = std::min(state.delay, follow_up_delay);
    }
    state.found += share.found;
    state.has_repaired |= share.has_finished_any && is_scan;
    for (const auto& [name, message] : share.errors) {
      const bool is_new_error = state.branch_errors.insert_or_assign(name, message).second;
      if (is_new_error) state.delay = std::min(state.delay, follow_up_delay);
    }
  }
  return consents;
}

void Recovery::reconcile_share(CoordinatorSession& session, const Resource& resource, const State& state,
                               Share& share, bool is_scan) {
  const Found& found = share.branches;
  const client_options& options = runtime_.options();
  share.is_other_database = state.identity.is_rejected;

  wire::ReconcileRequest request;
  request.resource = resource.name;
  request.process = options.process;
  request.error = state.scan_error.substr(0, max_reported_error_bytes);
  request.table_id = is_scan ? state.identity.table_id : 0;
  request.min_age_ms = is_scan ? options.recovery_age.count() : 0;
  request.interval_ms = options.recovery_interval.count();
  if (state.outbox) request.outbox = outbox_report(*state.outbox);
  resource.role.describe(request, session.cluster_id(), is_scan);
  request.write_error = reported_text(request.write_error);
  if (const auto lock = runtime_.lock(); resource.outbox_conflict)
    request.__set_outbox_conflict(*resource.outbox_conflict);

  const auto call = [&](rpc::Client client, auto done) {
    client.reconcile(request, options.call_timeout, std::move(done));
  };

  // Send the branches in pages, at least one, and execute the leader's resolutions.
  for (std::size_t first = 0; first == 0 || first < found.size(); first += max_outcome_queries) {
    request.page = is_scan ? static_cast<std::int32_t>(first / max_outcome_queries + 1) : 0;
    request.__isset.outbox = state.outbox.has_value() && request.page == 1;
    request.has_more = first + max_outcome_queries < found.size();
    const auto begin = found.begin() + static_cast<std::ptrdiff_t>(first);
    request.branches.assign(begin, request.has_more ? begin + max_outcome_queries : found.end());
    for (wire::FoundBranch& branch : request.branches) {
      const auto it = state.branch_errors.find(branch.name);
      if (it != state.branch_errors.end()) branch.error = it->second.substr(0, max_reported_error_bytes);
    }

    const auto response = session.request_idempotent<wire::ReconcileResponse>(
        call, runtime_.clock().now() + options.call_timeout, resource.removal.get_token());
    const auto notify_role = [&] {
      if (is_scan) resource.role.on_scan(session.cluster_id(), request.table_id, response);
    };

    const bool is_accepted = response && !response->wrong_database;
    share.may_delete_rows = is_accepted && !response->keep_rows;
    if (response) {
      share.finished_before = response->finished_before;
      share.wants_table_id = response->wants_table_id;
    }
    if (!is_accepted || response->resolutions.size() != request.branches.size()) {
      if (!response) log_reconcile_rejection(runtime_, resource.name, response.error().server_error());
      ++share.found;
      notify_role();
      break;
    }

    for (std::size_t i = 0; i < request.branches.size(); ++i) {
      const wire::BranchResolution& resolution = response->resolutions[i];
      if (is_scan && resolution.verdict != wire::Verdict::wrong_cluster) ++share.found;
      apply_resolution(resource, share, request.branches[i].name, resolution);
    }
    if (!request.has_more) notify_role();  // Last, because it may wait for a table lock.
  }
}

void Recovery::apply_resolution(const Resource& resource, Share& share, const std::string& name,
                                const wire::BranchResolution& resolution) {
  if (resolution.action == wire::RecoveryAction::commit) {
    finish(resource, share, name, /*commits=*/true);
  } else if (resolution.action == wire::RecoveryAction::rollback) {
    finish(resource, share, name, /*commits=*/false);
  } else if (resolution.action == wire::RecoveryAction::delete_rows) {
    share.expired.push_back(name);
  } else if (resolution.action == wire::RecoveryAction::needs_operator) {
    runtime_.log(log_level::error,
                 fmt::format("{} stays prepared in {}: {}", name, resource.name, resolution.message));
  }
}

void Recovery::finish(const Resource& resource, Share& share, const std::string& name, bool commits) {
  const auto action = commits ? wire::Action::commit : wire::Action::rollback;
  try {
    preparation id;
    if (!preparation::parse(name, id)) return;
    const bool is_finished = phase_two_.finish(resource.name, id, action, PhaseTwo::Source::listing);
    if (!is_finished) return;

    // Stop the coordinator's retries, unless this may be the copy of a branch that is still prepared in the original.
    if (!share.is_other_database) phase_two_.acknowledge(id, action, resource.name);
    runtime_.log(log_level::info, fmt::format("{} was left prepared in {}: {}", name, resource.name,
                                              commits ? "committed" : "rolled back"));
    share.has_finished_any = true;
  } catch (const std::exception& failure) {
    const std::string message = without_retry_advice(failure);
    share.errors[name] = message;
    runtime_.log(log_level::warning, fmt::format("cannot finish {} in {}: {}", name, resource.name, message));
  }
}

}  // namespace vow::sdk
