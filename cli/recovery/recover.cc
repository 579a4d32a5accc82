// vow recover status|list. The subcommands that change the cluster are in resolve.cc.
#include <algorithm>
#include <map>
#include <memory>
#include <optional>

#include <Poco/JSON/Array.h>
#include <fmt/chrono.h>
#include <fmt/format.h>

#include "cli/commands/commands.h"
#include "cli/commands/flags.h"
#include "cli/databases/database_flags.h"
#include "cli/databases/outcome_query.h"
#include "cli/format/table.h"
#include "cli/format/time.h"
#include "common/base/strings.h"
#include "common/types/wire_states.h"
#include "coordinator/state/saga/records.h"

namespace vow::cli {
namespace {

// Returns the period whose history the latest restore has lost, as in "sagas that started ...".
std::string describe_lost_period(const wire::RecoveryInfo& info) {
  const auto utc = [](std::int64_t unix_ms) {
    return fmt::format("{:%Y-%m-%dT%H:%M:%S}Z", fmt::gmtime(static_cast<std::time_t>(unix_ms / 1'000)));
  };
  if (info.backup_ms == 0) return "before " + utc(info.restored_ms);
  return fmt::format("between {} and {}", utc(info.backup_ms), utc(info.restored_ms));
}

std::string describe_recovery_steps(const wire::RecoveryInfo& info) {
  std::string when;
  if (info.leases_expire_in_ms != 0) {
    when = fmt::format(" in {}, when the old leases have expired",
                       humanize_duration(static_cast<std::uint64_t>(info.leases_expire_in_ms)));
  }

  return fmt::format(
      "\nThe cluster is in recovery mode: new transactions commit, but no lock is granted.\n"
      "Next (docs/operate/runbooks/restore.md):\n"
      "  1. Make sure that the old members never start again. {}\n"
      "  2. Restart all participant processes. A paused one may still hold a commit command.\n"
      "  3. Set VOW_DB to RESOURCE=URL for every resource, including those whose services are down.\n"
      "  4. Run `vow recover resolve --all-resources --participants-restarted`, and read the plan.\n"
      "     Then repeat the command with `--apply --reason TEXT`.\n"
      "  5. Run `vow recover finish --all-resources --reason TEXT`{}. Then run `vow audit`.\n"
      "  6. Run `vow recover list`, and only then resume the suspended sagas.\n",
      info.backup_ms == 0 ? "Set the grants again." : "Repeat the changes to grants since the backup.", when);
}

Exit show_recovery(const Context& context, const DatabaseFlags&) {
  const auto info = context.client().call("cannot query the recovery", calls::show_recovery);
  if (info->restored_ms == 0) {
    context.print(info.json, "This cluster was never restored.\n");
    return Exit::ok;
  }

  std::string text = fmt::format(
      "Restored {} by {}: {}\nThe decisions and the sagas that began {} were lost.\n"
      "Forced outcomes: {}. Suspended sagas: {}.\n",
      ago(info->restored_ms), sanitize(info->operator_name), sanitize(info->reason),
      describe_lost_period(info.body), info->forced_outcomes, info->suspended_sagas);
  if (info->recovering) {
    text += describe_recovery_steps(info.body);
  } else if (info->suspended_sagas > 0) {
    text += "\nNext: run `vow recover list`, and resume the suspended sagas.\n";
  }

  context.print(info.json, text);
  return info->recovering || info->suspended_sagas > 0 ? Exit::degraded : Exit::ok;
}

struct StepRow {
  std::string xid;
  std::optional<std::size_t> step;  // unknown for an HTTP step
  bool committed = false;
  std::string database;
};

struct StepRows {
  std::map<std::string, std::vector<StepRow>> by_saga;
  bool is_truncated = false;
};

StepRows read_step_rows(const Context& context, const Databases& databases, std::uint32_t cluster_id) {
  const FinishedQuery query{.saga_steps = true, .cluster_id = cluster_id, .limit = max_listed_branches};
  StepRows rows;
  for (const auto& database : databases) {
    const auto found = with_database("read a database", *database, [&] { return database->finished(query); });
    if (found.size() >= query.limit) {
      rows.is_truncated = true;
      context.report({"the list of saga steps is incomplete", database->redacted_url(),
                      fmt::format("only the newest {} were read", found.size()),
                      "Query vow_branch for the others."});
    }

    for (const FinishedBranch& row : found) {
      const auto xid = txn::parse_xid(row.id.xid);
      const auto branch = txn::BranchName::parse(row.id.branch);
      if (!xid || !branch) continue;

      // The row of an HTTP step has a hash in place of the two indexes, so it counts for the first saga of its
      // transaction (docs/internals/stateless-protocol.md).
      const auto step = sagas::parse_step_name(*branch);
      std::optional<std::size_t> index;
      if (!row.id.branch.starts_with("-_")) index = step.step;
      rows.by_saga[to_string(sagas::SagaId{*xid, step.saga_index})].push_back(
          {row.id.xid, index, row.committed, database->redacted_url()});
    }
  }
  return rows;
}

// A saga is lost if the cluster has lost the history of the transaction that started it, even if that
// transaction has been forced to commit.
std::vector<std::string> find_lost_sagas(const StepRows& rows, const wire::RecoveryInfo& recovery,
                                         OutcomeQuerier& cluster) {
  std::vector<std::string> candidates;
  std::vector<preparation> queries;
  for (const auto& [saga, steps] : rows.by_saga) {
    // A transaction that had expired before the backup can only have been lost in an earlier restore.
    const std::string& xid = steps.front().xid;
    if (static_cast<std::int64_t>(txn::parse_xid(xid)->deadline_ms()) < recovery.backup_ms) continue;
    candidates.push_back(saga);
    queries.push_back({xid, "-0_0", 1});  // no forced outcome names a step
  }

  const std::vector<Outcome> outcomes = cluster.outcomes(queries);
  std::vector<std::string> lost;
  for (std::size_t i = 0; i < candidates.size(); ++i) {
    if (outcomes[i] == Outcome::history_lost) lost.push_back(candidates[i]);
  }
  return lost;
}

std::vector<wire::SagaInfo> suspended_sagas(const Client& client) {
  std::vector<wire::SagaInfo> suspended;
  wire::ListSagasRequest request;
  request.unfinished = true;
  request.limit = 1'000;

  while (true) {
    const auto page = client.call_leader("cannot list sagas", calls::list_sagas, request);
    std::ranges::copy_if(page->sagas, std::back_inserter(suspended), &wire::SagaInfo::suspended);
    if (!page->__isset.next_cursor) return suspended;
    request.__set_after(page->next_cursor);
  }
}

// Returns the line that tells an operator what to check for the step, or an empty string.
std::string advise_on_step(const wire::StepInfo& step) {
  const auto state = parse_name<wire::StepState>(step.state);
  if (!state) {
    return fmt::format(
        "  Step {} is {}, a state that this release does not know. Use the cluster's release.\n",
        sanitize(step.name), sanitize(step.state));
  }

  switch (*state) {
    case wire::StepState::awaiting_signal:
      return fmt::format("  Waits for the signal {}. If it was sent after the backup, send it again.\n",
                         sanitize(step.signal));
    case wire::StepState::waiting:
    case wire::StepState::ready:
    case wire::StepState::running:
    case wire::StepState::sleeping:
    case wire::StepState::blocked:
    case wire::StepState::completed:
    case wire::StepState::skipped:
    case wire::StepState::in_doubt:
    case wire::StepState::compensating:
    case wire::StepState::compensated:
    case wire::StepState::refused:
    case wire::StepState::not_started:
    case wire::StepState::cancelled:
      break;
  }
  return {};
}

// Returns the lines by which an operator finds a saga in its services, and the signals that it still waits
// for.
std::string identify_saga(const wire::SagaInfo& saga) {
  std::string text;
  if (!saga.key.empty() && !saga.generated_key) text += fmt::format("  Key: {}\n", sanitize(saga.key));
  for (const std::string& label : saga.labels) text += fmt::format("  Label: {}\n", sanitize(label));
  for (const wire::StepInfo& step : saga.steps) text += advise_on_step(step);
  return text;
}

std::string label_of_step(const wire::SagaInfo* saga, const StepRow& row) {
  if (!row.step) return "an HTTP step";
  const bool has_name = saga != nullptr && *row.step < saga->steps.size();
  return has_name ? saga->steps[*row.step].name : fmt::format("step {}", *row.step);
}

// The text and JSON of `vow recover list`.
struct RecoveryListing {
  std::string text;
  Poco::JSON::Array sagas;

  // `info` is null for a saga that the cluster has lost.
  Poco::JSON::Array add_steps(const wire::SagaInfo* info, const std::vector<StepRow>& rows) {
    Poco::JSON::Array array;
    for (const StepRow& row : rows) {
      const std::string label = label_of_step(info, row);
      const std::string state = row.committed ? "committed" : "cancelled";
      text += fmt::format("  {}  {}  in {}\n", state, sanitize(label), sanitize(row.database));
      array.add(json_object({{"name", label}, {"state", state}, {"database", row.database}}));
    }
    return array;
  }

  void add_suspended(const wire::SagaInfo& saga, const std::vector<StepRow>& rows) {
    text += fmt::format("Saga {} ({}), {} at the backup\n", saga.saga, sanitize(saga.name), saga.state);
    text += identify_saga(saga);
    const Poco::JSON::Array steps = add_steps(&saga, rows);
    text +=
        "  Skip the steps that have completed since (`vow saga skip`) before you resume or abort it, because "
        "the cluster does not know of them. Only steps with rows are shown, so check the services for HTTP "
        "and transactional steps. A saga that is written as code may have added steps "
        "(docs/operate/runbooks/restore.md).\n\n";
    sagas.add(json_object({{"saga", saga.saga}, {"state", std::string("suspended")}, {"steps", steps}}));
  }

  void add_lost(const std::string& saga, const std::vector<StepRow>& rows) {
    text += fmt::format("Saga {}, which the restored state lacks\n", saga);
    const Poco::JSON::Array steps = add_steps(nullptr, rows);
    text += "  The cluster has lost it. If it did not finish, complete or compensate it manually.\n\n";
    sagas.add(json_object({{"saga", saga}, {"state", std::string("lost")}, {"steps", steps}}));
  }
};

Exit list_affected_sagas(const Context& context, const DatabaseFlags& flags) {
  const Databases databases = open_databases(context, flags);
  const Client client = context.client();
  const auto recovery = client.call("cannot query the recovery", calls::show_recovery);
  OutcomeQuerier cluster(client.client_addresses("cannot query the cluster"), client.credentials());

  StepRows rows = read_step_rows(context, databases, cluster.cluster_id());
  const std::vector<std::string> lost = find_lost_sagas(rows, recovery.body, cluster);
  const std::vector<wire::SagaInfo> suspended = suspended_sagas(client);

  RecoveryListing listing;
  for (const wire::SagaInfo& saga : suspended) listing.add_suspended(saga, rows.by_saga[saga.saga]);
  for (const std::string& saga : lost) listing.add_lost(saga, rows.by_saga[saga]);

  listing.text +=
      fmt::format("Suspended sagas: {}. Lost sagas: at least {}.\n", suspended.size(), lost.size());
  if (recovery->restored_ms != 0) {
    listing.text += fmt::format(
        "Every saga that started {} is lost. Those that left no row cannot be listed; find them in the "
        "application's data.\n",
        describe_lost_period(recovery.body));
  }
  if (recovery->recovering) {
    listing.text +=
        "Do not act on this list yet: a step may still be a transaction in doubt, and would run twice. Run "
        "`vow recover resolve` and `vow recover finish` first.\n";
  }

  const JsonObject period = json_object({{"from_ms", recovery->backup_ms}, {"to_ms", recovery->restored_ms}});
  context.print(json_object({{"sagas", listing.sagas}, {"lost_period", period}}), listing.text);
  return suspended.empty() && !rows.is_truncated && !recovery->recovering ? Exit::ok : Exit::degraded;
}

}  // namespace

void add_recover(CLI::App& app, Context& context) {
  CLI::App* group = add_group(app, "recover", "Resolve the work whose history a restore has lost");
  const auto flags = std::make_shared<DatabaseFlags>();
  const auto add_command = subcommand_adder(*group, context, flags);

  add_command("status", "Show the latest restore and the remaining steps (exit 2 if there are any)",
              "vow recover status", show_recovery);
  add_resolving_commands(*group, context);
  CLI::App* list = add_command(
      "list", "List the suspended and the lost sagas, with their steps (exit 2 if any is suspended)",
      "vow recover list --db postgresql://vow@db.example/orders", list_affected_sagas);
  add_database_flags(*list, *flags);
}

}  // namespace vow::cli
