// Applies the rules of known_database.h to the checks, scans and votes of processes, and serves the operator's calls.
#include <utility>

#include <fmt/format.h>

#include "common/base/strings.h"
#include "common/base/units.h"
#include "coordinator/service/recovery/recovery_service.h"

namespace vow::services {
namespace {

Reporter reporter_of(const wire::CheckDatabaseRequest& check) {
  if (check.is_agent) return Reporter::agent;
  return check.is_stateless ? Reporter::stateless : Reporter::service;
}

// Returns the report of a scan or a vote, neither of which has a position.
KnownDatabase::Report report_of_id(std::string process, Reporter reporter, std::int64_t table_id,
                                   const KnownDatabase& known) {
  KnownDatabase::Report report{.process = std::move(process), .reporter = reporter};
  report.found.table_id = table_id;
  report.expected.table_id = known.table_id();
  return report;
}

std::string quoted_role(const std::string& role) {
  std::string text = "\"";
  for (const char c : role) text.append(c == '"' ? 2 : 1, c);
  return text + "\"";
}

// Explains why a database cannot be adopted while processes use the known one, which it `matches` or not.
std::string describe_use(const std::string& resource, const KnownDatabase& known, bool matches) {
  return fmt::format(
      "{} used {} of {} within the last {} s; check the URL, or stop the services and the agents of the "
      "resource, "
      "and retry",
      known.user().empty() ? "a process may have" : known.user() + " has",
      matches ? "this or an identical database" : "another database", vow::quoted(resource),
      KnownDatabase::in_use_for_ms / 1'000);
}

}  // namespace

std::pair<std::string, std::string> describe_rejection(const std::string& resource,
                                                       const KnownDatabase& known, std::uint64_t now_ms) {
  const DatabaseRejection& rejection = *known.rejection();
  const std::string adopt = fmt::format("vow database adopt --db {}=URL", resource);

  if (!rejection.is_behind) {
    const std::string process = rejection.process.empty() ? "A stateless participant" : rejection.process;
    const bool has_other_user = !known.user().empty() && known.user() != rejection.process;
    const std::string user = has_other_user ? known.user() + " has reported" : "the cluster knows";
    return {fmt::format("{} is connected to another database than the one that {} for {}, or its table "
                        "vow_branch has been dropped or emptied.",
                        process, user, resource),
            fmt::format(
                "Correct its database URL, or give it another resource name. If the resource has moved to "
                "that database, or the database has been replaced, check it with `vow audit`, and run `{}`.",
                adopt)};
  }

  const std::string contents = rejection.position == 0
                                   ? "lacks all commits since an agent first served it"
                                   : "lacks the commits after " + format_utc(rejection.position);
  if (known.is_in_use(now_ms)) {
    return {fmt::format("{} is connected to a copy of the database of {}, which {}.", rejection.process,
                        resource, contents),
            fmt::format(
                "Correct its database URL, or connect it to the cluster of its own environment. To replace "
                "the original with the copy, stop the processes of the original, and run `{}`.",
                adopt)};
  }
  return {
      fmt::format("{} is connected to a database of {} that {}. It has been restored, or is a copy.",
                  rejection.process, resource, contents),
      fmt::format("If it is a copy, correct the database URL. Otherwise run `vow audit --db {}=URL`, repair "
                  "the lost work, and run `{}`. See docs/operate/runbooks/replace-a-database.md.",
                  resource, adopt)};
}

std::string role_remedy(const RoleMismatch& mismatch) {
  return fmt::format(
      "Connect all processes with one role, or let their logins act as one: grant that role to each login, "
      "run "
      "`ALTER ROLE login SET role = {}`, and restart the process.",
      quoted_role(mismatch.preparer.role));
}

wire::CheckDatabaseResponse RecoveryService::check_database(const CheckDatabaseRequest& request) {
  const wire::CheckDatabaseRequest& check = request.check;
  wire::CheckDatabaseResponse response;
  response.cluster_id = leader_.machine.decisions().cluster_id();

  // Without capacity for a report, the cluster knows no database that this one could differ from.
  ScanReport* const report = reports_.touch(check.resource, request.principal, leader_.monotonic_ms());
  if (report == nullptr) return response;

  KnownDatabase& known = report->database;
  const bool is_witness = check.is_agent && known.on_agent(check.stored, leader_.monotonic_ms());
  if (check.__isset.found) judge(check, *report, is_witness, response);

  response.expected = known.state();
  if (leader_.is_development) response.expected.position = 0;

  // The replicated position lags, so a recent copy may seem current to a new leader. If that copy got a position first,
  // the original would be the one that is behind. The original's agents therefore get the time to report.
  if (check.is_agent && !leader_.awaits_sessions())
    response.next_position = static_cast<std::int64_t>(known.next_position(leader_.clock_ms()));
  return response;
}

void RecoveryService::judge(const wire::CheckDatabaseRequest& check, ScanReport& report, bool is_witness,
                            wire::CheckDatabaseResponse& response) {
  const std::uint64_t now_ms = leader_.monotonic_ms();
  const Reporter reporter = reporter_of(check);
  KnownDatabase& known = report.database;

  const KnownDatabase::Report found{.process = check.process,
                                    .reporter = reporter,
                                    .found = check.found,
                                    .expected = check.expected,
                                    .is_witness = is_witness,
                                    .may_replace = may_replace_database(check.resource, reporter)};
  if (!known.accept(found, now_ms, leader_.clock_ms())) {
    if (check.was_accepted && !leader_.is_development) known.on_misplaced_work();

    const auto [cause, remedy] = describe_rejection(check.resource, known, now_ms);
    response.__set_wrong_database(cause + " " + remedy);
    return;
  }

  // A stateless participant checks each connection only once, so it needs a verdict that rests on a running agent.
  response.is_provisional = leader_.awaits_sessions() || known.record().is_restored ||
                            leader_.delivery.recoverer_count(check.resource) == 0;
  if (check.role.empty()) return;

  const RoleUse use{check.role, check.is_superuser, reporter, check.process, now_ms};
  report.roles.add(use);
  if (reporter != Reporter::stateless) return;

  if (const auto agent = report.roles.find_unable_agent(check.role)) {
    response.__set_wrong_role(fmt::format(
        "This connection has the role {}, but the agent {} has the role {}, and could not finish its "
        "branches. {}",
        check.role, agent->process, agent->role, role_remedy({use, *agent})));
  }
}

// A developer drops and recreates databases. While an agent runs, it decides, because no other process could finish
// the branches of stateless participants.
bool RecoveryService::may_replace_database(const std::string& resource, Reporter reporter) const {
  return leader_.is_development &&
         (reporter == Reporter::agent || leader_.delivery.agent_count(resource) == 0);
}

bool RecoveryService::accept_scan(const ReconcileRequest& request) {
  const wire::ReconcileRequest& scan = request.scan;
  if (scan.table_id == 0 || scan.is_stateless) return true;  // The latter has checked its connection.

  ScanReport* const report = reports_.touch(scan.resource, request.principal, leader_.monotonic_ms());
  if (report == nullptr) return true;

  const Reporter reporter = scan.is_agent ? Reporter::agent : Reporter::service;
  KnownDatabase::Report found = report_of_id(scan.process, reporter, scan.table_id, report->database);
  found.may_replace = may_replace_database(scan.resource, reporter);
  if (report->database.accept(found, leader_.monotonic_ms(), leader_.clock_ms())) return true;

  // A service that scans also prepares branches and executes commands. That of release 0.2.0 does so unchecked.
  if (!scan.is_agent && !leader_.is_development) report->database.on_misplaced_work();
  return false;
}

bool RecoveryService::accept_vote(const txn::Vote& vote) {
  ScanReport* const report = reports_.find(vote.resource);
  if (report == nullptr) return false;

  // Without a known table ID, nothing shows that a process could finish a branch in the voter's database.
  KnownDatabase& known = report->database;
  const bool is_known = known.table_id() != 0;
  const auto found = report_of_id(/*process=*/{}, Reporter::stateless, vote.table_id, known);
  if (is_known && known.accept(found, leader_.monotonic_ms(), leader_.clock_ms())) return true;

  // The voter rolls its branch back, unless it dies first. A new leader may not have heard from the agent yet.
  if (!leader_.is_development && (is_known || !leader_.awaits_sessions())) known.on_misplaced_work();
  return false;
}

void RecoveryService::adopt(const wire::AdoptDatabaseRequest& request,
                            Callback<wire::AdoptDatabaseResponse> done) {
  ScanReport* const report = reports_.find(request.resource);
  const KnownDatabase known = report != nullptr ? report->database : KnownDatabase();

  wire::AdoptDatabaseResponse response;
  response.cluster_id = leader_.machine.decisions().cluster_id();
  response.expected = known.state();
  response.next_position = static_cast<std::int64_t>(known.next_position(leader_.clock_ms()));
  if (!request.__isset.found || report == nullptr || known.table_id() == 0) return done(response);

  const bool matches = known.matches(request.found, request.expected);
  response.is_accepted = matches && known.is_distinguishable(leader_.monotonic_ms());
  if (!response.is_accepted && known.is_in_use(leader_.monotonic_ms()))
    return done(reject(Code::invalid, describe_use(request.resource, known, matches)));
  if (!matches) {
    if (const auto reason = why_database_is_needed(request.resource))
      return done(reject(Code::invalid, *reason));
  }
  if (request.dry_run) return done(response);
  if (request.found.table_id <= 0) return done(reject(Code::invalid, "the database has no table ID"));

  report->database.adopt(request.found);
  replicate_now(request.resource, [done = std::move(done), response](const Result<void, Error>& result) {
    if (result) return done(response);
    done(Failure{result.error()});
  });
}

void RecoveryService::acknowledge(const std::string& resource, Callback<void> done) {
  ScanReport* const report = reports_.find(resource);
  if (report == nullptr || !report->needs_acknowledgement()) {
    return done(
        reject(Code::invalid, fmt::format("{} has no finding that waits for an acknowledgement; to accept a "
                                          "rejected database, run `vow database adopt`",
                                          vow::quoted(resource))));
  }
  if (report->database.record().is_restored && report->database.is_in_use(leader_.monotonic_ms())) {
    return done(
        reject(Code::invalid, fmt::format("the database of {0} is still behind; run `vow database adopt "
                                          "--db {0}=URL` instead",
                                          resource)));
  }
  if (report->working_tables.exists()) {
    return done(reject(Code::invalid,
                       fmt::format("{} still has the working tables {}; stop their tool, and drop them",
                                   vow::quoted(resource), report->working_tables.names)));
  }

  report->database.acknowledge();
  report->past_working_tables.clear();
  replicate_now(resource, std::move(done));
}

}  // namespace vow::services
