#include "coordinator/cli/backup/evidence.h"

#include <algorithm>
#include <limits>
#include <set>

#include <fmt/format.h>

#include "coordinator/cli/inspect/seata_branches.h"
#include "coordinator/history/entries.h"
#include "coordinator/history/files.h"
#include "coordinator/state/saga/records.h"
#include "storage/disk/posix_disk.h"

namespace vow::cli {
namespace {

std::vector<FoundBranch> read_prepared(const Databases& databases) {
  std::vector<FoundBranch> rows;
  std::set<std::string> seen;  // a server lists the branches of all its databases
  for (const auto& database : databases) {
    with_database("read a database", *database, [&] {
      for (const PreparedBranch& branch : database->prepared()) {
        const bool is_new = seen.insert(branch.id.name()).second;
        if (is_new) {
          rows.push_back({branch.id, "prepared", database->redacted_url(), branch.is_undo_record()});
        }
      }
    });
  }
  return rows;
}

std::vector<FoundBranch> read_finished(const Databases& databases, FinishedQuery query,
                                       std::vector<std::string>& gaps) {
  query.limit = max_listed_branches;
  std::vector<FoundBranch> rows;
  for (const auto& database : databases) {
    with_database("read a database", *database, [&] {
      const std::vector<FinishedBranch> found = database->finished(query);
      if (found.size() >= query.limit) {
        gaps.push_back(fmt::format("only the newest {} {} in {} were read; query the table for the others",
                                   found.size(), query.saga_steps ? "saga steps" : "branches",
                                   database->redacted_url()));
      }
      for (const FinishedBranch& row : found) {
        rows.push_back({row.id, row.committed ? "committed" : "cancelled", database->redacted_url()});
      }
    });
  }
  return rows;
}

// Looks up each xid, because in a listing the rows written since the restore could displace the proof of a
// commit.
void add_finished_branches(const Databases& databases, Evidence& evidence) {
  constexpr std::size_t xids_per_query = 500;
  auto next = evidence.transactions.begin();
  while (next != evidence.transactions.end()) {
    FinishedQuery query;
    while (next != evidence.transactions.end() && query.xids.size() < xids_per_query) {
      query.xids.push_back(next->first);
      ++next;
    }

    for (FoundBranch& row : read_finished(databases, query, evidence.gaps)) {
      const auto found = evidence.transactions.find(row.id.xid);
      if (found != evidence.transactions.end()) found->second.branches.push_back(std::move(row));
    }
  }
}

// Adds the evidence of one history entry. `has_decisions` is true for the series of commits.
void add_logged_outcome(const wire::TransactionInfo& info, bool has_decisions, InDoubt& transaction) {
  // Only the rollback of a registered transaction is a replicated decision.
  const bool is_registered = txn::parse_xid(info.xid)->is_registered();
  if (is_registered && info.state == "rolled_back") transaction.has_logged_rollback = true;
  if (info.state != "committed") return;

  const bool is_forced = info.reason == txn::name(txn::Reason::forced);
  if (!is_forced && !has_decisions && !is_registered) return;
  if (is_forced) {
    transaction.is_forced_commit = true;
  } else {
    transaction.decided.emplace();
  }

  std::vector<preparation>& named = is_forced ? transaction.forced : *transaction.decided;
  for (const wire::BranchInfo& branch : info.branches) {
    // In a forced outcome, the nonce 0 excludes a branch. Otherwise it identifies one of Seata's.
    if (branch.nonce != 0 || (is_forced && branch.protocol.empty())) {
      named.push_back({info.xid, branch.branch, static_cast<std::uint64_t>(branch.nonce)});
    }
  }
}

void add_commits(std::string_view entries, bool has_decisions, std::map<std::string, InDoubt>& transactions) {
  for (const history::Entry& entry : history::parse_entries(entries)) {
    const auto decoded = history::decode_entry(entry);
    const auto* const info = decoded ? std::get_if<wire::TransactionInfo>(&*decoded) : nullptr;
    if (info == nullptr) continue;

    const auto found = transactions.find(info->xid);
    if (found != transactions.end()) add_logged_outcome(*info, has_decisions, found->second);
  }
}

storage::Result<void> search_commits(const std::string& directory, Evidence& evidence) {
  // Allows for the tolerated skew of a begin time.
  constexpr std::uint64_t slack_ms = 60'000;
  const auto disk = storage::PosixDisk::open_directory(directory + "/history");
  if (!disk) return Failure{disk.error()};

  // No decision precedes the begin of the oldest transaction in doubt.
  std::uint64_t since_ms = std::numeric_limits<std::uint64_t>::max();
  for (const auto& [xid, transaction] : evidence.transactions) {
    since_ms = std::min(since_ms, txn::parse_xid(xid)->begin_ms);
  }

  for (const bool has_decisions : {true, false}) {
    const auto damaged = history::FileSeries::salvage(
        **disk, has_decisions ? "commits" : "others", since_ms - std::min(since_ms, slack_ms),
        [&](std::string_view entries) { add_commits(entries, has_decisions, evidence.transactions); });
    if (!damaged) return Failure{damaged.error()};
    for (const std::string& file : *damaged) {
      evidence.gaps.push_back(
          fmt::format("{}/history/{} is damaged, and was searched only in part", directory, file));
    }
  }
  return {};
}

void find_sagas(std::vector<FoundBranch> steps, OutcomeQuerier& cluster, Evidence& evidence) {
  for (FoundBranch& row : steps) {
    const auto xid = txn::parse_xid(row.id.xid);
    const auto branch = txn::BranchName::parse(row.id.branch);
    if (!xid || !branch) continue;
    const sagas::SagaId saga{*xid, sagas::parse_step_name(*branch).saga_index};
    evidence.saga_steps[to_string(saga)].push_back(std::move(row));
  }

  // A saga is lost if the cluster has lost the history of the transaction that started it.
  std::vector<preparation> queries;
  for (const auto& [saga, rows] : evidence.saga_steps) {
    queries.push_back({rows[0].id.xid, rows[0].id.branch, 1});
  }
  const std::vector<Outcome> outcomes = cluster.outcomes(queries);

  auto outcome = outcomes.begin();
  for (const auto& [saga, rows] : evidence.saga_steps) {
    if (*outcome == Outcome::history_lost) evidence.lost_sagas.push_back(saga);
    ++outcome;
  }
}

// Sorts the prepared branches by their outcomes. Those whose history is lost make their transactions in
// doubt.
void classify_prepared(const std::vector<FoundBranch>& prepared, OutcomeQuerier& cluster,
                       Evidence& evidence) {
  std::vector<preparation> ids;
  for (const FoundBranch& branch : prepared) ids.push_back(branch.id);
  const std::vector<Outcome> outcomes = cluster.outcomes(ids);

  for (std::size_t i = 0; i < prepared.size(); ++i) {
    const FoundBranch& branch = prepared[i];
    const Outcome outcome = outcomes[i];
    if (outcome == Outcome::undetermined) {
      throw CommandFailed({"cannot determine the outcome of " + branch_label(branch.id), "",
                           "the leader is changing", "Retry in a few seconds.", "VOW-4001"});
    }
    if (outcome == Outcome::committed && !branch.is_undo_record) evidence.committing.push_back(branch.id);
    if (outcome == Outcome::rolled_back && is_seata_branch(branch.id)) {
      evidence.rolling_back.push_back(branch.id);
    }
    if (outcome == Outcome::history_lost) evidence.transactions[branch.id.xid].branches.push_back(branch);
  }
}

// A transaction is committed as a whole, although some branches are in doubt, only if that has been forced.
void find_forced_commits(OutcomeQuerier& cluster, Evidence& evidence) {
  std::vector<preparation> ids;
  for (const auto& [xid, transaction] : evidence.transactions) ids.push_back({xid, {}, 0});
  const std::vector<Outcome> outcomes = cluster.outcomes(ids);

  for (std::size_t i = 0; i < ids.size(); ++i) {
    evidence.transactions[ids[i].xid].is_forced_commit = outcomes[i] == Outcome::committed;
  }
}

}  // namespace

std::string InDoubt::commit_evidence() const {
  if (decided) return "an old member's history has the commit";
  if (is_forced_commit) return "the commit of other branches is already forced";
  const auto committed = std::ranges::find(branches, "committed", &FoundBranch::state);
  return committed == branches.end() ? "" : fmt::format("branch {} has committed", committed->id.branch);
}

std::string InDoubt::rollback_evidence() const {
  if (has_logged_rollback) return "an old member's history has the rollback";
  for (const FoundBranch& found : branches) {
    if (found.state == "cancelled" && is_seata_branch(found.id)) {
      return fmt::format("branch {} has rolled back", found.id.branch);
    }
  }
  return {};
}

std::vector<preparation> InDoubt::preparations_to_commit(const std::vector<preparation>& chosen) const {
  // The first source that names a branch wins: the admin, then the histories, then the databases.
  std::map<std::string, preparation> named;
  for (const preparation& id : chosen) named.emplace(id.branch, id);
  for (const preparation& id : forced) named.emplace(id.branch, id);
  for (const preparation& id : decided.value_or(std::vector<preparation>())) named.emplace(id.branch, id);
  for (const FoundBranch& found : branches) {
    if (is_seata_branch(found.id)) continue;
    if (found.state == "committed") named.emplace(found.id.branch, found.id);
    // The decision is complete, so a branch that it does not list is excluded.
    if (decided) named.emplace(found.id.branch, preparation{found.id.xid, found.id.branch, 0});
  }

  // Any other prepared branch commits too, provided that it has only one candidate.
  std::map<std::string, preparation> unproven;
  for (const FoundBranch& found : branches) {
    if (found.state != "prepared" || is_seata_branch(found.id) || named.contains(found.id.branch)) continue;
    const auto [other, is_first] = unproven.emplace(found.id.branch, found.id);
    if (!is_first) {
      throw CommandFailed(
          {fmt::format("branch {} was prepared twice, and only one may commit", found.id.branch), "",
           fmt::format("found {} and {}", other->second.name(), found.id.name()),
           "Choose one with --preparation NAME. The other then rolls back.", "VOW-4034"});
    }
  }
  named.merge(unproven);

  std::vector<preparation> result;
  for (auto& [branch, id] : named) result.push_back(std::move(id));
  return result;
}

Evidence collect_evidence(const Databases& databases, const std::vector<std::string>& directories,
                          const std::vector<std::string>& frozen, OutcomeQuerier& cluster) {
  Evidence evidence;
  for (const std::string& xid : frozen) evidence.transactions[xid].is_frozen = true;
  classify_prepared(read_prepared(databases), cluster, evidence);
  add_finished_branches(databases, evidence);
  find_forced_commits(cluster, evidence);

  for (const std::string& directory : directories) {
    if (const auto searched = search_commits(directory, evidence); !searched) {
      throw CommandFailed({"cannot read the history", directory, searched.error().message,
                           "Pass the data directory of a stopped member.", "VOW-4005"});
    }
  }

  const FinishedQuery steps{.saga_steps = true, .cluster_id = cluster.cluster_id()};
  find_sagas(read_finished(databases, steps, evidence.gaps), cluster, evidence);
  return evidence;
}

}  // namespace vow::cli
