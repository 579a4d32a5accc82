#include "coordinator/service/status/status_service.h"

#include <algorithm>

#include <fmt/format.h>

#include "coordinator/service/membership/membership_checks.h"
#include "coordinator/service/registered/registered_view.h"
#include "coordinator/service/saga/saga_view.h"
#include "coordinator/service/status/diagnostics.h"
#include "coordinator/service/txn/txn_view.h"

namespace vow::services {
namespace {

// The part of `max_list_cost` for scanning a saga, whose definition is rarely in the CPU's cache.
constexpr std::size_t saga_scan_cost = 5;

// Maximum number of holders and waiters listed for one lock.
constexpr std::size_t max_listed_requests = 10;

template <class Branches>
bool matches(std::string_view state, const Branches& branches, const TransactionFilter& filter) {
  if (!filter.state.empty() && state != filter.state) return false;
  if (filter.resource.empty()) return true;
  return std::any_of(branches.begin(), branches.end(),
                     [&](const auto& branch) { return branch.resource == filter.resource; });
}

bool has_wanted_label(const txn::Xid& xid, const Labels& labels, const TransactionFilter& filter) {
  return matches_label(labels, filter.label) || xid == filter.first_attempt;
}

// A transaction's position in a list.
using ListPosition = std::pair<ListSection, txn::Xid>;

// Returns the oldest matching transactions, including those in `result`, with abort tombstones last. If
// the budget runs out, the result covers only part of the table.
std::vector<ListPosition> find_oldest(const TxnService& service, const TransactionFilter& filter,
                                      std::vector<ListPosition> result) {
  const txn::OpenTransactions& table = service.open();
  if (filter.unfinished && table.size() == table.count(txn::State::rolled_back)) return result;

  const ListPosition after{filter.section, filter.after};
  const auto keep_oldest = [&] {
    if (result.size() <= filter.limit) return;
    std::nth_element(result.begin(), result.begin() + number(filter.limit), result.end());
    result.resize(filter.limit);
  };
  const auto is_wanted = [&](const txn::Xid& xid, const txn::Transaction& transaction) {
    if (!matches(name(transaction.state), transaction.branches, filter)) return false;
    return filter.label.empty() || has_wanted_label(xid, service.labels(xid), filter);
  };

  // The table is not in the order of the list, so collect candidates, and trim them whenever they pile up.
  std::size_t cost = 0;
  for (std::size_t page = 0; page < table.page_count() && cost < max_list_cost; ++page) {
    table.for_each_in_page(page, [&](const txn::Xid& xid, const txn::Transaction& transaction) {
      const bool is_tombstone = transaction.state == txn::State::rolled_back;
      if (is_tombstone && filter.unfinished) return;
      cost += 1 + (filter.resource.empty() ? 0 : transaction.branches.size());

      const ListPosition position{is_tombstone ? ListSection::tombstones : ListSection::unfinished, xid};
      if (position > after && is_wanted(xid, transaction)) result.push_back(position);
    });
    if (result.size() >= 4 * filter.limit) keep_oldest();
  }

  keep_oldest();
  std::sort(result.begin(), result.end());
  return result;
}

bool matches(const RecentTransactions::Entry& ended, const TransactionFilter& filter) {
  const std::string_view state = name(shown_state(ended.response.verdict));
  const bool has_wanted_branches = ended.details ? matches(state, ended.details->branches, filter)
                                                 : matches(state, ended.branches, filter);
  return has_wanted_branches && has_wanted_label(ended.xid, ended.labels, filter);
}

bool matches(const sagas::Saga& saga, const SagaFilter& filter) {
  const sagas::Definition& definition = saga.definition();
  if (!filter.state.empty() && filter.state != name(saga.state())) return false;
  if (!filter.name.empty() && filter.name != definition.name) return false;
  if (!filter.key.empty() && (!definition.key || definition.key->text != filter.key)) return false;
  return matches_label(definition.labels, filter.label);
}

// Thousands of branches can each have a long error.
void shorten_errors(TransactionInfo& info) {
  constexpr std::size_t max_error_bytes = 64u << 10;
  std::size_t bytes = 0;
  for (BranchInfo& branch : info.branches) {
    bytes += branch.last_error.size();
    if (bytes > max_error_bytes && !branch.last_error.empty())
      std::string("(omitted)").swap(branch.last_error);
  }
}

// Adds the branches that an operator has resolved manually.
void add_forced_branches(TransactionInfo& info, const txn::Xid& xid, const txn::Decisions& decisions) {
  const auto* const forced = decisions.forced(xid);
  if (forced == nullptr) return;

  for (const txn::ForceBranch& entry : *forced) info.forced.push_back(to_forced_info(entry));
  for (BranchInfo& branch : info.branches) {
    const auto is_same_branch = [&](const txn::ForceBranch& entry) {
      return entry.branch.view() == branch.branch;
    };
    if (std::any_of(forced->begin(), forced->end(), is_same_branch))
      branch.state = name(wire::BranchState::forced);
  }
}

// The number of committed entries that a ready node may have yet to apply.
constexpr std::uint64_t max_unapplied_entries = 1'000;

Check check_applied_index(const node::Node& local_node) {
  const Index committed = local_node.known_commit();
  const Index applied = local_node.applied().index;
  const bool caught_up = applied + max_unapplied_entries >= committed;
  return {"applied", caught_up,
          fmt::format("applied up to {} of {} committed", applied.value(), committed.value())};
}

Check check_term_started(const node::Node& local_node, bool is_serving) {
  if (local_node.raft().leadership().role != raft::Role::leader)
    return {"term_started", true, "this node is a follower"};
  if (is_serving) return {"term_started", true, "this node is the leader and is serving requests"};
  return {"term_started", false,
          "this node is the leader and is waiting for the first entry of its term to be committed"};
}

Check check_accepting_work(const NodeContext& local) {
  if (local.draining) return {"serving", false, "this node is shutting down"};
  return {"serving", true, "this node accepts new work"};
}

}  // namespace

Page<TransactionInfo> StatusService::list_transactions(const TransactionFilter& filter) const {
  std::vector<ListPosition> oldest;
  if (filter.section == ListSection::unfinished) {
    for (const txn::Xid& xid : find_oldest_registered(filter))
      oldest.emplace_back(ListSection::unfinished, xid);
  }
  if (leader_ && filter.section != ListSection::finished)
    oldest = find_oldest(leader_->transactions(), filter, std::move(oldest));

  PageBuilder<TransactionInfo> page(filter.limit, filter.max_bytes);
  for (const auto& [section, xid] : oldest) {
    page.add(show_recorded(xid).value(), cursor_text({section, to_string(xid)}));
    if (page.has_ended()) return page.take();
  }

  if (!filter.unfinished) add_finished(page, filter);
  return page.take();
}

// Adds finished transactions, newest first.
void StatusService::add_finished(PageBuilder<TransactionInfo>& page, const TransactionFilter& filter) const {
  const RecentTransactions& recent = local_.recent_transactions;
  // If the cursor's entry has been evicted, so have all older ones.
  const std::size_t first = filter.section == ListSection::finished ? recent.index_of(filter.after) + 1 : 0;

  std::size_t cost = 0;
  for (std::size_t index = first; index < recent.size() && !page.has_ended(); ++index) {
    const RecentTransactions::Entry& ended = recent.latest(index);
    if (recent.index_of(ended.xid) != index) continue;  // a cursor would lead back to its newer duplicate

    const auto cursor = [&] { return cursor_text({ListSection::finished, to_string(ended.xid)}); };
    const bool is_in_table = leader_ && leader_->transactions().open().find(ended.xid) != nullptr;
    if (!is_in_table && matches(ended, filter))
      page.add(ended.details ? to_info(*ended.details, ended.at_ms) : to_info(ended), cursor());

    cost += 1 + (ended.details ? ended.details->branches.size() : ended.branches.size());
    if (cost >= max_list_cost && !page.has_ended()) page.end_at(cursor());
  }
}

std::optional<TransactionInfo> StatusService::show(const txn::Xid& xid) const {
  std::optional<TransactionInfo> info = show_recorded(xid);
  if (!info || !leader_) return info;

  add_reported_branches(*leader_, xid, *info);
  shorten_errors(*info);
  return info;
}

std::optional<TransactionInfo> StatusService::show_recorded(const txn::Xid& xid) const {
  std::optional<TransactionInfo> info = xid.is_registered() ? show_registered(xid) : show_native(xid);
  if (info) shorten_errors(*info);
  return info;
}

std::optional<TransactionInfo> StatusService::show_native(const txn::Xid& xid) const {
  // Use the most detailed record that is left of the transaction.
  TransactionInfo info;
  const txn::Transaction* transaction = leader_ ? leader_->transactions().open().find(xid) : nullptr;
  if (transaction != nullptr) {
    info = to_info(xid, *transaction, leader_->context());
    info.labels = leader_->transactions().labels(xid);

    // An abort tombstone has no branches, name or message.
    const RecentTransactions::Entry* ended =
        info.branches.empty() ? local_.recent_transactions.find(xid) : nullptr;
    if (ended != nullptr) {
      info.branches = to_info(*ended).branches;
      info.name = ended->name;
      info.message = ended->reason;
    }
  } else if (const RecentTransactions::Entry* ended = local_.recent_transactions.find(xid)) {
    info = to_info(*ended);
  } else if (const auto decision = machine().decisions().find(xid)) {
    info = to_info(*decision, machine().decisions().resources());
  } else {
    const txn::Response response =
        leader_ ? leader_->transactions().peek_outcome(xid) : local_.replicated_outcome(xid);
    const bool is_known = response.verdict == txn::Verdict::committed ||
                          response.verdict == txn::Verdict::rolled_back ||
                          response.verdict == txn::Verdict::forgotten;
    if (!is_known) return std::nullopt;
    info = to_info(xid, response);
  }

  if (const txn::ForceOutcome* outcome = machine().decisions().forced_outcomes().find(xid))
    info = to_info(*outcome);
  add_forced_branches(info, xid, machine().decisions());
  return info;
}

Page<SagaInfo> StatusService::list_sagas(const SagaFilter& filter) const {
  PageBuilder<SagaInfo> page(filter.limit);

  if (filter.section == ListSection::unfinished) {
    std::size_t cost = 0;
    machine().sagas().for_each_after(filter.after, [&](const sagas::SagaTable::Entry& entry) {
      if (matches(entry.saga, filter))
        page.add(to_info(entry.id, entry.saga, saga_service()), to_string(entry.id));
      cost += saga_scan_cost;
      if (cost >= max_list_cost && !page.has_ended()) page.end_at(to_string(entry.id));
      return !page.has_ended();
    });
  }
  if (filter.unfinished) return page.take();

  // Finished sagas follow, newest first. If the cursor's entry has been evicted, so have all older ones.
  bool is_past_cursor = filter.section != ListSection::finished;
  for (const auto& ended : local_.recent_sagas.all()) {
    if (page.has_ended()) break;
    if (is_past_cursor && matches(ended.saga, filter))
      page.add(to_info(ended), cursor_text({ListSection::finished, to_string(ended.id)}));
    if (ended.id == filter.after) is_past_cursor = true;
  }
  return page.take();
}

std::optional<SagaInfo> StatusService::show(const sagas::SagaId& id) const {
  if (const sagas::Saga* const saga = machine().sagas().find(id)) return to_info(id, *saga, saga_service());
  for (const auto& ended : local_.recent_sagas.all()) {
    if (ended.id == id) return to_info(ended);
  }
  return std::nullopt;
}

Page<wire::LockInfo> StatusService::list_locks(const wire::ListLocksRequest& request) const {
  const locks::LockTable& table = machine().locks();
  const auto& queues = table.queues();
  auto it =
      request.after < request.prefix ? queues.lower_bound(request.prefix) : queues.upper_bound(request.after);

  PageBuilder<wire::LockInfo> page(static_cast<std::size_t>(request.limit));
  for (; it != queues.end() && it->first.starts_with(request.prefix) && !page.has_ended(); ++it) {
    wire::LockInfo lock;
    lock.name = it->first;
    for (const auto& [position, slot] : it->second) {
      if (lock.queue.size() == max_listed_requests) break;
      lock.queue.push_back(to_info(*table.entries().at(slot), table));
    }
    lock.omitted = number(it->second.size() - lock.queue.size());
    page.add(std::move(lock), it->first);
  }
  return page.take();
}

std::vector<SessionInfo> StatusService::list_sessions() const {
  if (!leader_) return {};
  std::vector<SessionInfo> result = leader_->delivery().sessions(local_.now.monotonic_ms);

  // Delivery knows a session by its number within the term. Clients know the number that includes the term.
  for (SessionInfo& session : result) {
    const auto number_in_term = static_cast<std::uint32_t>(session.session);
    session.session = number(txn::session_number(leader_->term(), number_in_term).value());
  }
  return result;
}

std::vector<ResourceInfo> StatusService::list_resources() const {
  return leader_ ? leader_->delivery().resources(local_.now.monotonic_ms) : std::vector<ResourceInfo>();
}

std::uint64_t StatusService::backup_age_ms() const {
  const std::uint64_t backup_ms = machine().last_backup_ms();
  const std::uint64_t since_ms = backup_ms != 0 ? backup_ms : machine().restore_info().restored_ms;
  return wall_ms() - std::min(wall_ms(), since_ms);
}

void StatusService::tick() {
  update_disk_health();
  monitor_.tick(local_.now);
}

std::optional<std::string> StatusService::check_overload() {
  constexpr std::uint64_t interval_ms = 10'000;
  const std::uint64_t now_ms = local_.now.monotonic_ms;
  if (now_ms >= overload_.clear_at_ms) overload_.cause.clear();

  const CallBudget::Overloads overloads = local_.call_budget->overloads();
  if (overloads.total == overload_.count) return std::nullopt;
  overload_.count = overloads.total;
  overload_.cause = overloads.last_cause;
  overload_.clear_at_ms = now_ms + interval_ms;

  if (now_ms < overload_.next_warning_ms) return std::nullopt;
  overload_.next_warning_ms = now_ms + interval_ms;
  return fmt::format("this node is overloaded and rejects calls or ends their waits early ({} so far): {}",
                     overloads.total, overloads.last_cause);
}

void StatusService::update_disk_health() {
  const raft::Raft& raft = node().raft();
  // The count is 1 at the first tick of a wait. On a busy disk, it is never 0 at a tick.
  if (raft.ticks_without_write() <= 1)
    disk_wait_ = {.since_ms = local_.now.monotonic_ms, .is_for_snapshot = !raft.log().has_pending_writes()};

  const bool healthy = node().write_error().empty() && !raft.is_disk_stalled();
  if (healthy == disk_healthy_) return;
  disk_healthy_ = healthy;
  disk_changed_({"disk", healthy, healthy ? "the disk has recovered" : check_disk().detail});
}

Check StatusService::check_disk() const {
  const auto failed = [](std::string detail) { return Check{"disk", false, std::move(detail)}; };
  if (node().stopped()) return failed(node().stopped()->message);
  const raft::Raft& raft = node().raft();
  if (!raft.is_writable())
    return failed("this node rejects new entries until its disk is writable: " + node().write_error());

  if (!raft.is_disk_stalled()) {
    const std::string& write_error = node().write_error();
    return {"disk", true,
            write_error.empty() ? "the log is writable"
                                : "the log is writable, but snapshots are failing: " + write_error};
  }

  // Under overload, the logs of all nodes wait for a snapshot together, and the nodes must stay ready for
  // phase two.
  constexpr std::uint64_t snapshot_timeout_ms = 60'000;
  const std::uint64_t waited_ms = local_.now.monotonic_ms - disk_wait_.since_ms;
  if (disk_wait_.is_for_snapshot && waited_ms < snapshot_timeout_ms)
    return {"disk", true, "the log is full, and this node rejects new entries until its snapshot completes"};

  return failed(
      fmt::format("the disk is stalled: {} has waited for {:.1f} s without an error. This node applies "
                  "no entries until the write completes, and is the leader only if no other node can be. "
                  "Check the disk and the kernel log",
                  raft.log().has_pending_writes() ? "a write" : "the log is full, and a snapshot",
                  static_cast<double>(waited_ms) / 1000));
}

void StatusService::describe_cluster(wire::ClusterInfo& cluster) const {
  cluster.cluster_id = machine().decisions().cluster_id();
  cluster.home_cluster_id = machine().home_cluster_id();
  cluster.drained = machine().placement().drained;
  cluster.consoles = local_.consoles;

  wire::DeclaredMembers declared;
  declared.voters = machine().roster().declared.voters;
  declared.standbys = machine().roster().declared.standbys;
  declared.is_changing = local_.node->raft().status().configuration_index > local_.node->applied().index;
  if (leader_) declared.pending = leader_->membership().differences();
  cluster.__set_declared(declared);
}

std::vector<Check> StatusService::checks() const {
  return {check_disk(),
          check_member(local_),
          check_leader(local_),
          check_applied_index(node()),
          check_term_started(node(), /*is_serving=*/leader_ != nullptr),
          check_accepting_work(local_),
          check_clock()};
}

Check StatusService::check_clock() const {
  const std::string remedy = "fix time synchronization on this host";
  if (const auto skew_ms = node().clock_skew_ms(node().self())) {
    return {"clock", false,
            fmt::format("the wall clock is {} most members' clocks: this node should not be the leader; {}",
                        format_skew(*skew_ms), remedy)};
  }
  if (local_.now.wall_ms > txn::Xid::max_clock_ms) {
    return {"clock", false,
            "the wall clock is set to a year after 2108, which transaction IDs cannot represent; " + remedy};
  }
  if (leader_ && leader_->clock_has_drifted()) {
    return {"clock", false,
            "the wall clock has jumped by more than 5 s since this node became the leader: " + remedy};
  }

  return {"clock", true, "the wall clock agrees with those of the members"};
}

}  // namespace vow::services
