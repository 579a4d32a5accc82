// vow database adopt|acknowledge
//
// A database that the cluster rejects may be a copy of one that some forgotten process still uses. It therefore gets a
// new table ID, so that this process fails instead of committing into the wrong database. A database in which an
// agent is working keeps its ID, because the running participants remember it. Either gets a position after all others.
#include <algorithm>
#include <memory>
#include <random>
#include <set>
#include <thread>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "cli/commands/commands.h"
#include "cli/commands/flags.h"
#include "cli/databases/adopt/foreign_state.h"
#include "cli/databases/database_flags.h"
#include "cli/databases/outbox_binding.h"
#include "common/base/strings.h"
#include "common/base/units.h"
#include "common/errors/codes.h"
#include "common/types/prepared_name.h"
#include "database-tools/position_row.h"

namespace vow::cli {
namespace {

// An agent stores a position every second, except during the first five seconds of a leader's term.
constexpr std::chrono::seconds activity_period{7};

struct AdoptFlags {
  DatabaseFlags databases;
  std::vector<std::uint32_t> copied_clusters;
  bool dry_run = false;
  std::string resource;
};

// One resource of the database in one cluster.
struct Adoption {
  Context cluster;
  wire::AdoptDatabaseRequest request;
  wire::AdoptDatabaseResponse known{};

  [[nodiscard]] std::uint32_t cluster_id() const { return static_cast<std::uint32_t>(known.cluster_id); }
  void send() {
    known = cluster.client()
                .call("cannot adopt the database of " + request.resource, calls::adopt_database, request)
                .body;
  }
};

struct Plan {
  std::vector<Adoption> adoptions;
  ForeignState foreign;
  std::set<std::string>
      registered;             // the resources that agents of these clusters have served in the database
  std::int64_t table_id = 0;  // the present one; -1 if there is none
  bool needs_new_id = false;
};

std::string id_row() { return fmt::format("xid = '{}' and branch = 'id'", txn::to_string(txn::Xid())); }

[[noreturn]] void refuse(const ParticipantDatabase& database, std::string cause, std::string remedy) {
  throw CommandFailed({"cannot adopt the database", database.redacted_url(), std::move(cause),
                       std::move(remedy), codes::wrong_database});
}

std::int64_t read_table_id(ParticipantDatabase& database) {
  const sql::query_result found = database.query("select nonce from vow_branch where " + id_row());
  return found.rows.empty() ? -1 : sql::number(found.rows[0].at(0));
}

std::int64_t read_position(ParticipantDatabase& database, const Adoption& adoption) {
  if (database.server_syntax() == nullptr || !database.has_table("vow_branch")) return 0;

  const PositionRow row(*database.server_syntax(), adoption.request.resource, adoption.cluster_id());
  return row.read([&](const std::string& query) { return database.query(query); }).position;
}

// Asks the cluster whether it would accept the database. As in a check, the cluster's position is fetched first.
Adoption propose(const Context& cluster, ParticipantDatabase& database, const std::string& resource,
                 std::int64_t table_id) {
  Adoption adoption{cluster, cluster.operator_request<wire::AdoptDatabaseRequest>("dry run")};
  adoption.request.resource = resource;
  adoption.request.dry_run = true;
  adoption.send();

  wire::DatabaseState found;
  found.table_id = table_id;
  found.position = read_position(database, adoption);
  adoption.request.__set_expected(adoption.known.expected);
  adoption.request.__set_found(found);
  adoption.send();
  return adoption;
}

Plan make_plan(const Context& context, ParticipantDatabase& database) {
  Plan plan;
  plan.table_id = read_table_id(database);

  ClusterIds own;
  for (const Context& cluster : context.clusters()) {
    for (const std::string& resource : database.resources()) {
      plan.adoptions.push_back(propose(cluster, database, resource, plan.table_id));
      own.insert(plan.adoptions.back().cluster_id());
    }
  }
  plan.foreign = find_foreign_state(database, own);

  const std::string registrations =
      fmt::format("select name from vow_resource where cluster_id in ({})", fmt::join(own, ", "));
  for (const auto& row : database.query(registrations).rows) plan.registered.insert(sql::text(row.at(0)));

  const auto is_accepted = [](const Adoption& adoption) { return adoption.known.is_accepted; };
  const auto has_same_id = [&](const Adoption& adoption) {
    return adoption.known.expected.table_id == plan.table_id;
  };
  const bool is_copy = !plan.foreign.clusters.empty() || std::ranges::any_of(plan.adoptions, has_same_id);
  plan.needs_new_id = plan.table_id < 0 || (is_copy && std::ranges::none_of(plan.adoptions, is_accepted));
  return plan;
}

// Catches a misspelled resource, and the URL of another resource's database.
void check_resources(ParticipantDatabase& database, const Plan& plan) {
  const auto is_registered = [&](const std::string& resource) { return plan.registered.contains(resource); };
  if (!plan.registered.empty() && std::ranges::none_of(database.resources(), is_registered)) {
    refuse(database, fmt::format("it is the database of {}", fmt::join(plan.registered, " and ")),
           "Check the name and the URL. If resources share the database, repeat --db for each of them.");
  }

  const auto is_known = [](const Adoption& adoption) { return adoption.known.expected.table_id != 0; };
  if (plan.foreign.clusters.empty() && std::ranges::none_of(plan.adoptions, is_known)) {
    refuse(database,
           fmt::format("the cluster knows no database of {}", fmt::join(database.resources(), " or ")),
           "Check the name with `vow participants`. The first database of a resource needs no adoption.");
  }
}

// A service without an agent writes nothing while it waits for an outcome, but it has one by the deadline.
std::chrono::seconds time_to_last_deadline(const ForeignState& foreign) {
  const auto now = std::chrono::system_clock::now().time_since_epoch();

  std::chrono::seconds longest{0};
  for (const PreparedBranch& branch : foreign.branches) {
    const std::chrono::milliseconds deadline(txn::parse_xid(branch.id.xid).value().deadline_ms());
    longest = std::max(longest, std::chrono::ceil<std::chrono::seconds>(deadline - now));
  }
  return longest;
}

// Discarding the state of a cluster that still uses the database would break that cluster's transactions.
void check_foreign_clusters(const Context& context, const AdoptFlags& flags, ParticipantDatabase& database,
                            const ForeignState& foreign) {
  if (foreign.clusters.empty()) return;
  const std::string clusters = fmt::format("{}", fmt::join(foreign.clusters, ","));

  const auto is_named = [&](std::uint32_t id) { return std::ranges::count(flags.copied_clusters, id) > 0; };
  const bool is_confirmed = std::ranges::all_of(foreign.clusters, is_named);
  const bool will_discard = is_confirmed && !flags.dry_run;
  const std::chrono::seconds period =
      activity_period + (will_discard ? time_to_last_deadline(foreign) : std::chrono::seconds(0));

  context.report({fmt::format("checking for {} s that cluster {} does not use {}", period.count(), clusters,
                              sanitize(database.redacted_url()))});
  const std::string before = read_activity(database, foreign.clusters);
  for (auto waited = std::chrono::seconds(0); waited < period; ++waited) {
    std::this_thread::sleep_for(std::chrono::seconds(1));
    if (read_activity(database, foreign.clusters) == before) continue;
    refuse(database, fmt::format("cluster {} is using it", clusters),
           "Check the URL and the endpoints. To move a database to another cluster, retire its services in "
           "the old "
           "one first.");
  }

  if (flags.dry_run || is_confirmed) return;
  refuse(database, fmt::format("it has the state of cluster {}", clusters),
         fmt::format(
             "Check with --dry-run what would be discarded. If this is a copy, and not the database that "
             "the other cluster relies on, add `--copy-of {}`.",
             clusters));
}

std::string describe(const Adoption& adoption) {
  const wire::DatabaseState& found = adoption.request.found;
  const wire::DatabaseState& expected = adoption.request.expected;
  const std::string subject =
      fmt::format("{} in cluster {}", adoption.request.resource, adoption.cluster_id());

  if (expected.table_id == 0)
    return fmt::format("leave {} as it is: the cluster knows no database for it yet", subject);

  // A database that has a position has been the resource's before, even if its table ID differs.
  const bool has_older_position = found.position > 0 && found.position < expected.position;
  if (found.table_id != expected.table_id && !has_older_position)
    return fmt::format(
        "replace the database of {} with this one; `vow audit` names any commits that it lacks", subject);
  if (found.position >= expected.position)
    return fmt::format("keep this database for {}, and end its findings", subject);

  const std::string since = found.position == 0 ? "its agent first served it"
                                                : format_utc(static_cast<std::uint64_t>(found.position));
  return fmt::format("accept for {} that the commits since {} are lost; `vow audit` names them", subject,
                     since);
}

std::vector<std::string> describe(const Plan& plan) {
  std::vector<std::string> actions;
  for (const PreparedBranch& branch : plan.foreign.branches) {
    actions.push_back(
        branch.is_record ? fmt::format("delete the copied branch {}; its try stays applied", branch.id.name())
                         : fmt::format("roll back the copied branch {}", branch.id.name()));
  }
  if (plan.foreign.has_outbox)
    actions.push_back(fmt::format("delete the {} copied messages, and bind the outbox to this cluster",
                                  plan.foreign.messages));
  for (const std::uint32_t cluster_id : plan.foreign.clusters)
    actions.push_back(
        fmt::format("remove the registrations of cluster {} (--copy-of {})", cluster_id, cluster_id));

  if (plan.needs_new_id)
    actions.emplace_back("give the database a new table ID, so that no other database can pass for it");
  for (const Adoption& adoption : plan.adoptions) actions.push_back(describe(adoption));

  for (const std::string& resource : plan.registered) {
    const auto is_named = [&](const Adoption& adoption) { return adoption.request.resource == resource; };
    if (std::ranges::none_of(plan.adoptions, is_named))
      actions.push_back(fmt::format(
          "not adopt it for {}, which has used it too; if that moves as well, add its --db", resource));
  }
  return actions;
}

// Returns the table ID that the database has afterwards.
std::int64_t store_identity(ParticipantDatabase& database, const Plan& plan) {
  std::vector<std::string> statements;
  std::int64_t table_id = plan.table_id;
  if (plan.needs_new_id) {
    std::random_device random;
    table_id =
        std::uniform_int_distribution<std::int64_t>(1, static_cast<std::int64_t>(txn::max_nonce))(random);

    if (!database.has_table("vow_branch")) database.create_table(sql::branch_schema);
    statements.push_back("delete from vow_branch where " + id_row());
    statements.push_back(
        fmt::format("insert into vow_branch (xid, branch, nonce, kind, action, state, created_at, deadline) "
                    "values ('{}', 'id', {}, 'id', '', 'permanent', 0, 0)",
                    txn::to_string(txn::Xid()), table_id));
  }

  for (const Adoption& adoption : plan.adoptions) {
    if (adoption.known.expected.position == 0 || database.server_syntax() == nullptr)
      continue;  // no agent serves it

    const PositionRow row(*database.server_syntax(), adoption.request.resource, adoption.cluster_id());
    statements.push_back(row.insert_sql());
    statements.push_back(row.raise_sql(adoption.known.next_position, /*expected=*/0));
  }

  database.execute_replicated(statements, replication_timeout);
  return table_id;
}

// The cluster changes last. If the command is interrupted before that, the database is still rejected, and the command
// can be repeated.
void execute(const Context& context, ParticipantDatabase& database, Plan& plan) {
  if (!plan.foreign.clusters.empty()) discard(database, plan.foreign, home_cluster_id(context));

  // Ask again, because the original may have come back during the checks.
  for (Adoption& adoption : plan.adoptions) adoption.send();
  const std::int64_t table_id = store_identity(database, plan);

  for (Adoption& adoption : plan.adoptions) {
    adoption.request.dry_run = false;
    adoption.request.found.table_id = table_id;
    adoption.request.found.position = read_position(database, adoption);
    adoption.send();
  }
}

JsonObject adopt_one(const Context& context, const AdoptFlags& flags, ParticipantDatabase& database) {
  if (database.resources().empty())
    refuse(database, "its resource is not named", "Pass the database as `--db RESOURCE=URL`.");
  database.confirm_primary(replication_timeout);

  Plan plan = make_plan(context, database);
  check_resources(database, plan);
  check_foreign_clusters(context, flags, database, plan.foreign);

  const std::vector<std::string> actions = describe(plan);
  if (!context.as_json()) {
    context.out << fmt::format("In {}, Vow {}:\n  - {}\n", sanitize(database.redacted_url()),
                               flags.dry_run ? "would" : "will", fmt::join(actions, "\n  - "))
                << std::flush;
  }
  if (!flags.dry_run) execute(context, database, plan);

  Poco::JSON::Array list;
  for (const std::string& action : actions) list.add(action);
  return json_object({{"database", database.redacted_url()}, {"actions", list}});
}

Exit adopt(const Context& context, const AdoptFlags& flags) {
  if (!flags.dry_run) context.require_reason("adopt a database");

  Poco::JSON::Array list;
  for (const auto& database : open_databases(context, flags.databases))
    list.add(
        with_database("adopt the database", *database, [&] { return adopt_one(context, flags, *database); }));

  context.print(
      json_object({{"adopted", !flags.dry_run}, {"databases", list}}),
      flags.dry_run ? "Nothing was changed.\n" : "Done. Services and agents resume within seconds.\n");
  return Exit::ok;
}

Exit acknowledge(const Context& context, const AdoptFlags& flags) {
  auto request = context.admin_request<wire::ResourceRequest>("acknowledge findings");
  request.resource = flags.resource;

  const auto reply = context.client().call("cannot acknowledge the findings of " + flags.resource,
                                           calls::acknowledge_findings, request);
  context.print(reply.json,
                fmt::format("The findings about past damage to {} have ended.\n", flags.resource));
  return Exit::ok;
}

}  // namespace

void add_database(CLI::App& app, Context& context) {
  CLI::App* group =
      add_group(app, "database", "Adopt a restored, moved or copied database, or acknowledge its findings");
  const auto flags = std::make_shared<AdoptFlags>();
  const auto add_command = subcommand_adder(*group, context, flags);

  CLI::App* adopt_command = add_command(
      "adopt", "Make a database that of its resources, after a restore, a move, or a refresh of staging",
      "vow database adopt --db orders-db=postgresql://orders@db/orders --reason 'restored to 09:00'", adopt);
  add_database_flags(*adopt_command, flags->databases);
  adopt_command
      ->add_option(
          "--copy-of", flags->copied_clusters,
          "Discard the branches, messages and registrations that were copied from this other cluster")
      ->delimiter(',')
      ->option_text("CLUSTER_ID");
  adopt_command->add_flag("--dry-run", flags->dry_run, "Show what would be done, and change nothing");
  as_admin_action(adopt_command, context);

  CLI::App* acknowledge_command =
      add_command("acknowledge", "End the findings about past damage to a resource's database",
                  "vow database acknowledge orders-db --reason 'the table is repaired'", acknowledge);
  acknowledge_command->add_option("resource", flags->resource, "Resource name")
      ->required()
      ->option_text("NAME");
  as_admin_action(acknowledge_command, context);
}

}  // namespace vow::cli
