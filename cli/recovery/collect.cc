#include "cli/recovery/collect.h"

#include <algorithm>

#include <fmt/format.h>

#include "cli/databases/audit/restores.h"
#include "cli/recovery/old_history.h"
#include "cli/recovery/old_sessions.h"
#include "common/base/strings.h"
#include "common/errors/codes.h"
#include "common/types/wire_states.h"
#include "common/types/xid.h"
#include "coordinator/state/txn/forced_outcomes.h"
#include "database-tools/participant_database.h"
#include "database-tools/seata_branches.h"

namespace vow::cli {
namespace {

bool was_open_in_backup(const wire::TransactionInfo& transaction) {
  const auto state = parse_name<wire::TransactionState>(transaction.state);
  if (!state) {
    throw CommandFailed({"cannot recover transaction " + sanitize(transaction.xid), "",
                         "this release does not know its state " + vow::quoted(transaction.state),
                         "Use the `vow` binary of the cluster's release.", codes::invalid_response});
  }

  switch (*state) {
    case wire::TransactionState::in_doubt:
      return true;
    case wire::TransactionState::open:
    case wire::TransactionState::preparing:
    case wire::TransactionState::deciding:
    case wire::TransactionState::committing:
    case wire::TransactionState::rolling_back:
    case wire::TransactionState::committed:
    case wire::TransactionState::rolled_back:
    case wire::TransactionState::nothing_to_commit:
    case wire::TransactionState::forgotten:
    case wire::TransactionState::unknown:
      break;
  }
  return false;
}

// Returns a table that an SDK always creates but the database lacks, or an empty string. Only some resources
// have vow_branch on a server, and only the C++ SDK creates vow_xa on MariaDB.
std::string find_missing_table(ParticipantDatabase& database) {
  if (database.kind() == DatabaseUrl::Kind::sqlite)
    return database.has_table("vow_branch") ? "" : "vow_branch";

  const bool may_lack_markers =
      database.kind() == DatabaseUrl::Kind::mysql && database.has_table("vow_branch");
  if (!may_lack_markers && !database.has_table("vow_xa")) return "vow_xa";
  return database.has_table("vow_expiry") ? "" : "vow_expiry";
}

// Rules 2 and 3: returns the reasons why the database may not show every commit of the lost cluster.
std::vector<std::string> make_commits_visible(ParticipantDatabase& database,
                                              std::chrono::milliseconds timeout) {
  try {
    std::vector<std::string> sessions = wait_for_old_sessions(database, timeout);
    if (!sessions.empty()) return sessions;
  } catch (const std::exception& exception) {
    return {"its sessions cannot be listed: " + error_message(exception)};
  }

  try {
    database.confirm_primary(timeout);
  } catch (const std::exception& exception) {
    return {
        fmt::format("it has not acknowledged a write ({}), so it may be a replica or a former primary; "
                    "pass the URL of the primary, and check its synchronous standbys",
                    error_message(exception))};
  }
  return {};
}

std::vector<std::string> prepare_for_search(ParticipantDatabase& database,
                                            std::chrono::milliseconds timeout) {
  const std::string missing_table = find_missing_table(database);
  const bool is_only_for_seata =
      !database.resources().empty() && std::ranges::all_of(database.resources(), is_seata_resource);
  if (!missing_table.empty() && !is_only_for_seata) {
    return {
        fmt::format("it has no table {}; check the URL and the role. Do not create the table, because an "
                    "empty one would hide the commits",
                    missing_table)};
  }
  return make_commits_visible(database, timeout);
}

// Looks up each xid, because in a listing the rows written since the restore could displace the proof of a
// commit.
void add_finished_branches(ParticipantDatabase& database, Evidence& evidence) {
  std::vector<std::string> xids;
  for (const auto& [xid, transaction] : evidence.transactions) xids.push_back(xid);

  for (const FinishedBranch& row : look_up_finished(database, xids)) {
    std::vector<FoundBranch>& branches = evidence.transactions.at(row.id.xid).branches;
    const record::state state = row.committed ? record::state::committed : record::state::cancelled;

    // The branch may have finished since the listing, or two URLs may lead to one database.
    std::erase_if(branches, [&](const FoundBranch& found) {
      return found.id == row.id && found.state != record::state::committed;
    });
    if (std::ranges::count(branches, row.id, &FoundBranch::id) == 0) {
      branches.push_back({row.id, state, row.mode, database.redacted_url()});
    }
  }
}

void read_scopes(ParticipantDatabase& database, std::uint32_t cluster_id, DatabaseEvidence& evidence) {
  for (const auto& row : database.query("select scope, min(xid) from vow_xa group by scope").rows) {
    if (const auto xid = txn::parse_xid(sql::text(row.at(1)))) {
      evidence.marker_scopes[sql::number(row.at(0))] = xid->cluster_id;
    }
  }
  for (const auto& row : database.query("select scope, deadline from vow_expiry").rows) {
    evidence.expiry_bounds[sql::number(row.at(0))] = sql::number(row.at(1));
  }

  const std::string of_cluster = sql::xid_condition({.cluster_id = cluster_id});
  if (!database.query(fmt::format("select 1 from vow_branch where {} limit 1", of_cluster)).rows.empty()) {
    evidence.has_unscoped_branches = true;
  }
}

ForcedOutcome to_forced_outcome(const wire::ForcedOutcomeInfo& info) {
  ForcedOutcome forced{.committed = info.committed};
  for (const wire::Preparation& named : info.preparations) {
    forced.preparations.push_back({info.xid, named.branch, static_cast<std::uint64_t>(named.nonce)});
  }
  return forced;
}

// Describes a prepared branch that no forced outcome can finish, or returns an empty string.
std::string describe_other_branch(const preparation& id, Outcome outcome) {
  if (outcome == Outcome::wrong_cluster) {
    return fmt::format(
        "the databases also hold prepared branches of cluster {}; they are not resolved here. Unless that "
        "cluster is running, check the cluster ID of the restore, and see `vow explain VOW-2010`",
        txn::parse_xid(id.xid)->cluster_id);
  }
  if (outcome != Outcome::unknown && outcome != Outcome::transaction_committed) return {};
  return fmt::format("{} stays prepared for another reason than the restore; follow `vow explain {}`",
                     branch_label(id),
                     outcome == Outcome::unknown ? codes::forgotten : codes::decision_compacted);
}

}  // namespace

std::vector<std::string> frozen_transactions(const Client& client) {
  // List all states, because a filter would hide those that this release does not know.
  wire::ListTransactionsRequest request;
  request.unfinished = true;
  request.limit = 1'000;

  std::vector<std::string> frozen;
  while (true) {
    const auto page = client.call_leader("cannot list transactions", calls::list_transactions, request);
    for (const wire::TransactionInfo& transaction : page->transactions) {
      if (was_open_in_backup(transaction)) frozen.push_back(transaction.xid);
    }
    if (!page->__isset.next_cursor) return frozen;
    request.__set_after(page->next_cursor);
  }
}

EvidenceCollector::EvidenceCollector(const Context& context, Databases databases)
    : databases_(std::move(databases)),
      client_(context.client()),
      cluster_(client_.client_addresses("cannot query the cluster"), client_.credentials()) {
  for (const auto& database : databases_) {
    sources_.push_back({*database, {.url = database->redacted_url(), .resources = database->resources()}});
  }
}

Evidence EvidenceCollector::collect(const std::vector<std::string>& histories,
                                    std::chrono::milliseconds timeout) {
  const auto recovery = client_.call("cannot query the recovery", calls::show_recovery);
  restored_ms_ = recovery->restored_ms;
  Evidence evidence{.cluster_id = cluster_.cluster_id()};
  evidence.backup_resources.insert(recovery->backup_resources.begin(), recovery->backup_resources.end());
  evidence.served_resources.insert(recovery->served_resources.begin(), recovery->served_resources.end());

  for_each_source(
      [&](Source& source) { source.evidence.problems = prepare_for_search(source.database, timeout); });

  std::vector<FoundBranch> prepared;
  for_each_source(
      [&](Source& source) { std::ranges::copy(list_prepared(source), std::back_inserter(prepared)); });
  const std::vector<ListedBranch> listed = query_outcomes(std::move(prepared));
  add_transactions(listed, evidence);
  add_forced_outcomes(recovery->backup_ms, evidence);
  evidence.unfinished = select_unfinished(listed);

  for_each_source([&](Source& source) { add_finished_branches(source.database, evidence); });
  for_each_source(
      [&](Source& source) { read_scopes(source.database, evidence.cluster_id, source.evidence); });
  for (const std::string& directory : histories) search_old_history(directory, evidence);

  for (Source& source : sources_) {
    for (const std::string& table : source.database.truncated_tables()) {
      source.evidence.problems.push_back(
          fmt::format("only {} prepared rows of {} were read", max_listed_branches, table));
    }
    evidence.databases.push_back(source.evidence);
  }
  return evidence;
}

std::vector<UnfinishedBranch> EvidenceCollector::list_unfinished(const RecoveryPlan& applied) {
  std::vector<FoundBranch> prepared;
  for (Source& source : sources_) {
    if (!source.is_readable) continue;
    with_database("wait for the participants", source.database,
                  [&] { std::ranges::copy(list_prepared(source), std::back_inserter(prepared)); });
  }

  // Behind a load balancer, the query may reach a follower that has not applied the forced outcomes yet.
  std::vector<ListedBranch> listed = query_outcomes(std::move(prepared));
  for (auto& [branch, outcome] : listed) {
    const PlannedOutcome planned = applied.outcome_of(branch.id);
    if (outcome != Outcome::history_lost || planned == PlannedOutcome::in_doubt) continue;
    outcome = planned == PlannedOutcome::commit ? Outcome::committed : Outcome::rolled_back;
  }
  return select_unfinished(listed);
}

void EvidenceCollector::for_each_source(const std::function<void(Source&)>& read) {
  for (Source& source : sources_) {
    if (!source.is_readable) continue;
    try {
      read(source);
    } catch (const std::exception& exception) {
      source.is_readable = false;
      source.evidence.problems.push_back("it cannot be read: " + error_message(exception));
    }
  }
}

std::vector<FoundBranch> EvidenceCollector::list_prepared(Source& source) const {
  std::vector<FoundBranch> branches;
  for (const PreparedBranch& branch : source.database.prepared()) {
    const auto xid = txn::parse_xid(branch.id.xid);
    if (!xid) continue;
    const record::state state = branch.is_attempting ? record::state::attempting : record::state::prepared;
    branches.push_back({branch.id, state, branch.mode, source.evidence.url});

    // MySQL also lists the branches of the server's other databases.
    if (xid->cluster_id == cluster_.cluster_id() && source.database.kind() != DatabaseUrl::Kind::mysql) {
      source.evidence.has_unscoped_branches = true;
    }
  }
  return branches;
}

std::vector<EvidenceCollector::ListedBranch> EvidenceCollector::query_outcomes(
    std::vector<FoundBranch> branches) {
  std::vector<ListedBranch> listed;
  std::vector<preparation> ids;
  std::set<std::string> seen;  // several URLs may lead to one server
  for (FoundBranch& branch : branches) {
    if (!seen.insert(branch.id.name()).second) continue;
    ids.push_back(branch.id);
    listed.push_back({std::move(branch)});
  }

  const std::vector<Outcome> outcomes = cluster_.outcomes(ids);
  for (std::size_t i = 0; i < listed.size(); ++i) {
    if (outcomes[i] == Outcome::undetermined) {
      throw CommandFailed({"cannot determine the outcome of " + branch_label(ids[i]), "",
                           "the leader is changing", "Retry in a few seconds.", codes::no_node_reachable});
    }
    listed[i].outcome = outcomes[i];
  }
  return listed;
}

std::vector<UnfinishedBranch> EvidenceCollector::select_unfinished(
    const std::vector<ListedBranch>& listed) const {
  std::vector<UnfinishedBranch> unfinished;
  for (const auto& [branch, outcome] : listed) {
    const bool is_old = static_cast<std::int64_t>(txn::parse_xid(branch.id.xid)->begin_ms) < restored_ms_ ||
                        lost_xids_.contains(branch.id.xid);
    // The undo record of a committed transaction leaves no work.
    const bool must_commit = outcome == Outcome::committed && branch.mode != BranchMode::at;
    if (is_old && (must_commit || outcome == Outcome::rolled_back))
      unfinished.push_back({branch, must_commit});
  }
  return unfinished;
}

void EvidenceCollector::add_transactions(const std::vector<ListedBranch>& listed, Evidence& evidence) {
  // A registered transaction that was open in the backup needs an outcome even if no branch is found.
  for (const std::string& xid : frozen_transactions(client_)) evidence.transactions.try_emplace(xid);

  for (const auto& [branch, outcome] : listed) {
    if (outcome == Outcome::history_lost) evidence.transactions[branch.id.xid].branches.push_back(branch);

    const std::string note = describe_other_branch(branch.id, outcome);
    if (!note.empty() && std::ranges::count(evidence.notes, note) == 0) evidence.notes.push_back(note);
  }
}

void EvidenceCollector::add_forced_outcomes(std::int64_t backup_ms, Evidence& evidence) {
  // Keep the rollbacks of this recovery in the evidence. An interrupted run may not have listed them, and an
  // earlier search may have lacked the database that has their commit.
  for (const wire::ForcedOutcomeInfo& forced : list_forced_outcomes(client_)) {
    lost_xids_.insert(forced.xid);
    const bool is_recent_rollback = !forced.committed && forced.at_ms > backup_ms;
    if (is_recent_rollback || evidence.transactions.contains(forced.xid)) {
      evidence.transactions[forced.xid].forced = to_forced_outcome(forced);
    }
  }
  for (const auto& [xid, transaction] : evidence.transactions) lost_xids_.insert(xid);

  if (lost_xids_.size() >= txn::ForcedOutcomes::max_outcomes) {
    evidence.notes.push_back(
        fmt::format("the cluster retains only {} forced outcomes, so save this output; a later run may not "
                    "list all rollbacks",
                    txn::ForcedOutcomes::max_outcomes));
  }
}

}  // namespace vow::cli
