#include "cli/databases/audit/lost_work.h"

#include <algorithm>
#include <functional>
#include <limits>
#include <map>
#include <span>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "cli/client/history_query.h"
#include "cli/client/progress_line.h"
#include "cli/format/time.h"
#include "common/types/wire_states.h"
#include "common/types/xid.h"
#include "coordinator/history/search.h"
#include "coordinator/server/supported_version.h"
#include "coordinator/state/registered/records.h"
#include "coordinator/state/saga/saga_table.h"
#include "database-tools/participant_database.h"

namespace vow::cli {
namespace {

constexpr std::int32_t history_page_size = 2'000;
constexpr std::int64_t default_retention_ms = 3'600'000;
// The retention of a step's row begins after its saga has ended, but by the database's clock.
constexpr std::int64_t step_clock_slack_ms = 60'000;

// A branch or a saga step that the history lists.
struct ExpectedRow {
  preparation id;
  std::string subject;  // the resource, or for a step "resource/name"
  std::string owner;    // the transaction or saga, for display
  std::int64_t end_ms = 0;
  std::int64_t expiry_ms = 0;  // the row is kept until the expiry bound passes this time
  bool is_compensated = false;
};

// Returns true if every branch of a transaction that has ended in this state must have left a row.
bool leaves_rows(wire::TransactionState state) {
  switch (state) {
    case wire::TransactionState::committed:
      return true;
    case wire::TransactionState::rolled_back:
    case wire::TransactionState::nothing_to_commit:
    case wire::TransactionState::forgotten:
    case wire::TransactionState::unknown:
      return false;
    case wire::TransactionState::open:
    case wire::TransactionState::preparing:
    case wire::TransactionState::deciding:
    case wire::TransactionState::in_doubt:
    case wire::TransactionState::committing:
    case wire::TransactionState::rolling_back:
      break;  // the history has only finished transactions
  }
  return false;
}

// Returns true if the states of the steps show which rows a saga that has ended in this state has left.
bool leaves_rows(wire::SagaState state) {
  switch (state) {
    case wire::SagaState::completed:
    case wire::SagaState::compensated:
      return true;
    case wire::SagaState::running:
    case wire::SagaState::compensating:
    case wire::SagaState::forced:
      break;
  }
  return false;
}

bool leaves_rows(wire::StepState state) {
  switch (state) {
    case wire::StepState::completed:
    case wire::StepState::compensated:
      return true;
    case wire::StepState::waiting:
    case wire::StepState::ready:
    case wire::StepState::running:
    case wire::StepState::sleeping:
    case wire::StepState::awaiting_signal:
    case wire::StepState::blocked:
    case wire::StepState::skipped:
    case wire::StepState::in_doubt:
    case wire::StepState::compensating:
    case wire::StepState::refused:
    case wire::StepState::not_started:
    case wire::StepState::cancelled:
      break;
  }
  return false;
}

bool leaves_rows(registered::Protocol protocol) {
  switch (protocol) {
    case registered::Protocol::vow:
      return true;
    case registered::Protocol::at:
    case registered::Protocol::tcc:
    case registered::Protocol::xa:
    case registered::Protocol::saga_annotation:
      break;
  }
  return false;
}

// The states of rows, by the name of their preparation.
using RowStates = std::map<std::string, std::string>;

RowStates look_up_rows(ParticipantDatabase& database, std::span<const ExpectedRow> expected) {
  std::set<std::string> xids;
  std::set<std::int64_t> scopes;
  std::set<std::uint64_t> deadlines;
  for (const ExpectedRow& row : expected) {
    const txn::Xid xid = txn::parse_xid(row.id.xid).value();  // one that parses needs no quoting
    xids.insert(row.id.xid);
    scopes.insert(sql::scope_of(xid.cluster_id, row.subject));
    deadlines.insert(xid.deadline_ms());
  }

  RowStates states;
  const auto read = [&](const std::string& query) {
    for (const auto& row : database.query(query).rows) {
      const preparation id{sql::text(row.at(0)), sql::text(row.at(1)),
                           static_cast<std::uint64_t>(sql::number(row.at(2)))};
      states[id.name()] = sql::text(row.at(3));
    }
  };
  read(fmt::format("select xid, branch, nonce, state from vow_branch where xid in ('{}')",
                   fmt::join(xids, "','")));

  // The range is redundant, but without it PostgreSQL scans the whole table for each page of the history.
  for (const std::int64_t scope : scopes) {
    read(
        fmt::format("select xid, branch, nonce, 'committed' from vow_xa "
                    "where scope = {} and deadline between {} and {} and deadline in ({})",
                    scope, *deadlines.begin(), *deadlines.rbegin(), fmt::join(deadlines, ",")));
  }
  return states;
}

// The contents of vow_expiry.
class StoredBounds {
 public:
  explicit StoredBounds(ParticipantDatabase& database) {
    for (const auto& row : database.query("select scope, deadline from vow_expiry").rows) {
      by_scope_[sql::number(row.at(0))] = sql::number(row.at(1));
      highest_ = std::max(highest_, sql::number(row.at(1)));
    }
    has_markers_ = database.kind() != DatabaseUrl::Kind::sqlite;
  }

  // Markers expire by their own scope, but every resource of a database removes rows from vow_branch.
  [[nodiscard]] bool may_have_expired(const ExpectedRow& row) const {
    if (row.id.is_barrier() || !has_markers_) return row.expiry_ms < highest_;
    const auto own = by_scope_.find(sql::scope_of(txn::parse_xid(row.id.xid)->cluster_id, row.subject));
    return own != by_scope_.end() && row.expiry_ms < own->second;
  }
  [[nodiscard]] std::int64_t lowest() const {
    std::int64_t lowest = highest_;
    for (const auto& [scope, deadline] : by_scope_) lowest = std::min(lowest, deadline);
    return lowest;
  }

 private:
  std::map<std::int64_t, std::int64_t> by_scope_;
  std::int64_t highest_ = 0;
  bool has_markers_ = false;
};

// PostgreSQL's adapter does not connect to a standby at all.
bool may_be_replica(ParticipantDatabase& database) {
  return database.kind() == DatabaseUrl::Kind::mysql &&
         !sql::is_true(database.query("SELECT NOT @@global.read_only").rows.at(0).at(0));
}

std::string resource_of_step(const std::string& step) { return step.substr(0, step.find('/')); }

Violation describe_loss(const ExpectedRow& row, const ParticipantDatabase& database) {
  const std::string message =
      row.is_compensated
          ? fmt::format("{} has compensated {}, but the step is still committed here", row.owner, row.subject)
          : fmt::format("{} has committed in {}, but the database has no record of it", row.owner,
                        row.subject);
  return {.kind = Violation::Kind::lost_branch,
          .database = database.redacted_url(),
          .id = row.id,
          .message = message,
          .remedy = fmt::format(
              "see `vow {} show`, and apply the changes that the tables lack; Vow does not repeat them",
              row.id.is_saga_step() ? "saga" : "tx")};
}

class LostWorkFinder {
 public:
  LostWorkFinder(const Databases& databases, const LostWorkOptions& options);

  void check_cluster(const Context& cluster);
  [[nodiscard]] LostWork finish();

 private:
  struct Subject {
    ParticipantDatabase* database = nullptr;  // null while it is unknown
    bool is_step = false;
    std::uint64_t count = 0;
    std::int64_t oldest_ms = std::numeric_limits<std::int64_t>::max();
    std::vector<ExpectedRow> missing{};
  };
  using Page = wire::SearchHistoryResponse;

  void check_cluster_version(const Client& client);
  // Passes each entry with this final state to `visit` once, newest first.
  void read_history(const Client& client, std::string_view state,
                    const std::function<void(const Page&)>& visit);
  void expect_branches(const wire::TransactionInfo& transaction, std::vector<ExpectedRow>& expected);
  void expect_steps(const wire::SagaInfo& saga, std::vector<ExpectedRow>& expected);
  void check_page(const Page& page);
  void confirm_losses(const Subject& subject);
  void conclude(const std::string& name, const Subject& subject);
  using Locations = std::map<std::string, ParticipantDatabase*>;  // by resource
  // Concludes the subjects whose database is known, and returns the databases of their resources.
  Locations conclude_located();
  // Reports the subjects without any row. Returns the resources that are in none of the databases.
  std::set<std::string> report_unlocated(const Locations& located);
  void report_limitations(const std::set<std::string>& other_resources);
  void add_doubt(std::string description);
  // Reports the work that this release cannot check, because it does not know a value.
  void add_unknown(std::string_view field, const std::string& value);

  const Databases& databases_;
  const LostWorkOptions& options_;
  // A gap in the history after this time makes the result inconclusive.
  const std::int64_t required_since_ms_;
  std::int64_t since_ms_;
  std::map<const ParticipantDatabase*, StoredBounds> initial_bounds_;
  std::map<std::string, Subject> subjects_;
  // The xids and branches that an operator has resolved.
  std::set<std::pair<std::string, std::string>> forced_;
  std::int64_t gap_end_ms_ = 0;  // of the latest gap in the history
  std::uint64_t seata_branches_ = 0;
  LostWork result_;
};

LostWorkFinder::LostWorkFinder(const Databases& databases, const LostWorkOptions& options)
    : databases_(databases),
      options_(options),
      required_since_ms_(options.since_ms > 0 ? options.since_ms : now_ms() - default_retention_ms),
      since_ms_(required_since_ms_) {
  for (const auto& database : databases_) {
    with_database("audit a database", *database, [&] {
      const StoredBounds& bounds = initial_bounds_.try_emplace(database.get(), *database).first->second;
      if (options.since_ms <= 0) since_ms_ = std::clamp<std::int64_t>(bounds.lowest(), 1, since_ms_);
    });
    for (const std::string& resource : database->resources()) subjects_[resource].database = database.get();
  }
}

void LostWorkFinder::check_cluster(const Context& cluster) {
  const Client client = cluster.client();
  check_cluster_version(client);
  read_history(client, history::forced_filter, [&](const Page& page) {
    for (const wire::TransactionInfo& transaction : page.transactions) {
      for (const wire::ForcedBranchInfo& forced : transaction.forced) {
        forced_.emplace(transaction.xid, forced.branch);
      }
    }
  });

  ProgressLine progress(cluster);
  std::int64_t checked = 0;
  const auto check = [&](const Page& page) {
    check_page(page);
    checked += std::ssize(page.transactions) + std::ssize(page.sagas);
    if (checked <= history_page_size) return;  // a short audit prints only its result
    progress.show(fmt::format("Looking for lost work: {} commits and sagas checked", checked));
  };
  for (const auto state : enum_values<wire::TransactionState>()) {
    if (leaves_rows(state)) read_history(client, name(state), check);
  }
  for (const auto state : enum_values<wire::SagaState>()) {
    if (leaves_rows(state)) read_history(client, name(state), check);
  }
}

// The history is searched by state, so a search never returns a final state that this release does not know. Such
// a state needs a newer cluster version.
void LostWorkFinder::check_cluster_version(const Client& client) {
  try {
    const std::int64_t version =
        client.call("cannot query the version", calls::show_versions)->cluster_version;
    if (version > server::supported_version()) {
      add_unknown("cluster version", std::to_string(version));
    }
  } catch (const CommandFailed& failed) {
    add_doubt("lost work, because the cluster version is unknown: " + failed.diagnostic().cause);
  }
}

void LostWorkFinder::read_history(const Client& client, std::string_view state,
                                  const std::function<void(const Page&)>& visit) {
  wire::SearchHistoryRequest request;
  request.__set_state(std::string(state));
  request.since_ms = since_ms_;
  request.limit = history_page_size;

  for (;;) {
    HistoryResult found;
    try {
      found = query_history(client, "cannot read the history", request);
    } catch (const CommandFailed& failed) {
      add_doubt("lost work, because the history is unavailable: " + failed.diagnostic().cause);
      return;
    }
    for (const wire::HistoryGap& gap : found.entries.gaps) gap_end_ms_ = std::max(gap_end_ms_, gap.to_ms);

    Page& page = found.entries;
    if (std::ssize(page.transactions) + std::ssize(page.sagas) < request.limit) {
      visit(page);
      return;
    }

    // Leave the last millisecond of a full page to the next page, because the page may end within it. If one
    // millisecond fills a whole page, skip its remainder, or the search would never advance.
    const std::int64_t last_ms =
        page.sagas.empty() ? page.transactions.back().end_time_ms : page.sagas.back().end_time_ms;
    if (last_ms == request.until_ms) {
      add_doubt(fmt::format("some of the more than {} commits of one millisecond", request.limit));
      --request.until_ms;
    } else {
      const auto is_last = [&](const auto& entry) { return entry.end_time_ms == last_ms; };
      std::erase_if(page.transactions, is_last);
      std::erase_if(page.sagas, is_last);
      request.until_ms = last_ms;
    }
    visit(page);
  }
}

void LostWorkFinder::expect_branches(const wire::TransactionInfo& transaction,
                                     std::vector<ExpectedRow>& expected) {
  const auto deadline_ms = static_cast<std::int64_t>(txn::parse_xid(transaction.xid).value().deadline_ms());
  for (const wire::BranchInfo& branch : transaction.branches) {
    // A forced outcome lists no resources.
    if (branch.resource.empty() || forced_.contains({transaction.xid, branch.branch})) continue;

    // A branch of a native transaction has no protocol.
    const auto protocol = branch.protocol.empty() ? std::optional(registered::Protocol::vow)
                                                  : parse_name<registered::Protocol>(branch.protocol);
    if (!protocol) {
      add_unknown("branch protocol", branch.protocol);
      continue;
    }
    if (!leaves_rows(*protocol)) {
      ++seata_branches_;
      continue;
    }

    expected.push_back({.id = {transaction.xid, branch.branch, static_cast<std::uint64_t>(branch.nonce)},
                        .subject = branch.resource,
                        .owner = fmt::format("transaction '{}'", transaction.name),
                        .end_ms = transaction.end_time_ms,
                        .expiry_ms = deadline_ms});
  }
}

void LostWorkFinder::expect_steps(const wire::SagaInfo& saga, std::vector<ExpectedRow>& expected) {
  const sagas::SagaId id = sagas::parse_saga_id(saga.saga).value();
  for (std::size_t index = 0; index < saga.steps.size(); ++index) {
    const wire::StepInfo& step = saga.steps[index];
    const auto state = parse_name<wire::StepState>(step.state);
    if (!state) {
      add_unknown("step state", step.state);
      continue;
    }

    const bool is_manual = std::ranges::count(saga.actions, step.name, &wire::AdminActionInfo::step) > 0;
    if (!leaves_rows(*state) || is_manual || step.call.empty() || sagas::is_http_call(step.call)) continue;
    if (std::ranges::count(options_.ignored_steps, step.call) > 0) continue;

    const txn::BranchName branch = sagas::to_branch_name({id.index, index});
    expected.push_back({.id = {to_string(id.xid), std::string(branch.view()), 1},
                        .subject = step.call,
                        .owner = fmt::format("saga '{}'", saga.name),
                        .end_ms = saga.end_time_ms,
                        .expiry_ms = std::max<std::int64_t>(0, saga.end_time_ms - step_clock_slack_ms),
                        .is_compensated = state == wire::StepState::compensated});
  }
}

// A compensated step without a row has lost both of its effects, which is consistent.
bool is_lost(const ExpectedRow& row, const RowStates& states) {
  const auto found = states.find(row.id.name());
  if (found == states.end()) return !row.is_compensated;
  return row.is_compensated && found->second == record::name(record::state::committed);
}

void LostWorkFinder::check_page(const Page& page) {
  // Collect the rows that the page's commits must have left, and look them up in every database.
  std::vector<ExpectedRow> expected;
  for (const wire::TransactionInfo& transaction : page.transactions) expect_branches(transaction, expected);
  for (const wire::SagaInfo& saga : page.sagas) expect_steps(saga, expected);
  if (expected.empty()) return;

  std::map<ParticipantDatabase*, RowStates> states;
  for (const auto& database : databases_) {
    states[database.get()] =
        with_database("audit a database", *database, [&] { return look_up_rows(*database, expected); });
  }

  // Assign each subject to the first database that has one of its rows, and record the rows that are lost.
  for (ExpectedRow& row : expected) {
    Subject& subject = subjects_[row.subject];
    subject.is_step = row.id.is_saga_step();
    for (const auto& database : databases_) {
      if (subject.database == nullptr && states[database.get()].contains(row.id.name())) {
        subject.database = database.get();
      }
    }

    // Skip a row that may have been deleted after its retention period, because its absence proves nothing.
    if (subject.database != nullptr && initial_bounds_.at(subject.database).may_have_expired(row)) continue;

    subject.oldest_ms = std::min(subject.oldest_ms, row.end_ms);
    ++subject.count;
    if (is_lost(row, states[subject.database]) && subject.missing.size() < options_.max_violations) {
      subject.missing.push_back(std::move(row));
    }
  }
}

// A branch is prepared, then has its row, and then falls below the expiry bound. Reading in the same order
// cannot miss it.
void LostWorkFinder::confirm_losses(const Subject& subject) {
  ParticipantDatabase& database = *subject.database;
  std::set<std::string> prepared;
  for (const PreparedBranch& branch : database.prepared()) prepared.insert(branch.id.name());

  std::span rest(subject.missing);
  while (!rest.empty()) {
    const auto batch = rest.first(std::min<std::size_t>(rest.size(), history_page_size));
    rest = rest.subspan(batch.size());

    const RowStates states = look_up_rows(database, batch);
    const StoredBounds bounds(database);
    for (const ExpectedRow& row : batch) {
      if (!prepared.contains(row.id.name()) && is_lost(row, states) && !bounds.may_have_expired(row)) {
        result_.violations.push_back(describe_loss(row, database));
      }
    }
  }
}

void LostWorkFinder::conclude(const std::string& name, const Subject& subject) {
  ParticipantDatabase& database = *subject.database;
  if (may_be_replica(database)) {
    add_doubt(fmt::format("lost work in {}, which is read-only; audit the primary", database.redacted_url()));
    return;
  }

  result_.resources.insert(subject.is_step ? resource_of_step(name) : name);
  result_.oldest_ms =
      result_.checked == 0 ? subject.oldest_ms : std::min(result_.oldest_ms, subject.oldest_ms);
  result_.checked += subject.count;

  if (!subject.missing.empty()) confirm_losses(subject);
  if (subject.missing.size() >= options_.max_violations) {
    add_doubt(fmt::format("further losses in {}; raise --max-rows", name));
  }
}

LostWork LostWorkFinder::finish() {
  const Locations located = conclude_located();
  const std::set<std::string> other_resources = report_unlocated(located);
  report_limitations(other_resources);
  return std::move(result_);
}

LostWorkFinder::Locations LostWorkFinder::conclude_located() {
  Locations located;
  for (const auto& entry : subjects_) {
    const Subject& subject = entry.second;
    if (subject.database == nullptr) continue;
    located[subject.is_step ? resource_of_step(entry.first) : entry.first] = subject.database;
    if (subject.count > 0) {
      with_database("audit a database", *subject.database, [&] { conclude(entry.first, subject); });
    }
  }

  // A misspelled name looks like an idle resource.
  for (const auto& [resource, database] : located) {
    if (result_.resources.contains(resource)) continue;
    result_.unchecked.push_back(
        fmt::format("any work of {}, of which the history has none in this period; that is normal if it was "
                    "idle or a restore has discarded the history, and otherwise the name may be wrong",
                    resource));
  }
  return located;
}

std::set<std::string> LostWorkFinder::report_unlocated(const Locations& located) {
  // Report a subject without any row as a doubt, not as a violation. It may use no database, or have lost all
  // of its rows.
  std::set<std::string> other_resources;
  for (const auto& [name, subject] : subjects_) {
    if (subject.database != nullptr || subject.missing.empty()) continue;

    const std::string resource = subject.is_step ? resource_of_step(name) : name;
    const auto home = located.find(resource);
    if (home == located.end()) {
      other_resources.insert(resource);
      continue;
    }
    if (initial_bounds_.at(home->second).may_have_expired(subject.missing.front())) continue;

    if (subject.is_step) {
      add_doubt(fmt::format(
          "the step {0}, whose rows are all missing; if it writes none, pass --ignore-step {0}", name));
    } else {
      add_doubt(fmt::format("the branches of {0}, whose rows are all missing; pass --db {0}=URL", name));
    }
  }

  // Likewise, doubt a database that matches no resource, because it may have lost all rows of one.
  for (const auto& database : databases_) {
    const bool is_located =
        std::ranges::any_of(located, [&](const auto& entry) { return entry.second == database.get(); });
    if (is_located || other_resources.empty()) continue;
    add_doubt(fmt::format("lost work in {}, whose resource is unknown; pass --db RESOURCE=URL",
                          database->redacted_url()));
  }
  return other_resources;
}

void LostWorkFinder::report_limitations(const std::set<std::string>& other_resources) {
  if (gap_end_ms_ > 0) {
    result_.unchecked.push_back(
        fmt::format("work in a gap of the history that ended {}; shorten the period with --since, or let the "
                    "nodes keep more history",
                    ago(gap_end_ms_)));
  }
  if (gap_end_ms_ >= required_since_ms_) result_.is_conclusive = false;

  if (!other_resources.empty()) {
    result_.unchecked.push_back(
        fmt::format("resources in other databases: {}", fmt::join(other_resources, ", ")));
  }
  if (seata_branches_ > 0) {
    result_.unchecked.push_back(
        fmt::format("the loss of {} committed Seata branches, which leave no marker", seata_branches_));
  }
  result_.unchecked.emplace_back(
      "the loss of one-phase commits, of steps of running or forced sagas, "
      "and of work whose rows have expired");
}

void LostWorkFinder::add_doubt(std::string description) {
  result_.is_conclusive = false;
  if (std::ranges::count(result_.unchecked, description) == 0) {
    result_.unchecked.push_back(std::move(description));
  }
}

void LostWorkFinder::add_unknown(std::string_view field, const std::string& value) {
  add_doubt(
      fmt::format("work with the {} '{}', which this release does not know; audit with the cluster's release",
                  field, value));
}

}  // namespace

LostWork find_lost_work(const Context& context, const Databases& databases, const LostWorkOptions& options) {
  LostWorkFinder finder(databases, options);
  for (const Context& cluster : context.clusters()) finder.check_cluster(cluster);
  return finder.finish();
}

}  // namespace vow::cli
