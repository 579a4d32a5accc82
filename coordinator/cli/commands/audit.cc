// vow audit
#include <memory>
#include <set>
#include <thread>

#include <Poco/JSON/Array.h>
#include <fmt/ostream.h>

#include "coordinator/cli/commands/commands.h"
#include "coordinator/cli/commands/flags.h"
#include "coordinator/cli/format/table.h"
#include "coordinator/cli/format/time.h"
#include "coordinator/cli/inspect/audit_rules.h"
#include "coordinator/cli/inspect/database_flags.h"
#include "coordinator/common/base/units.h"

namespace vow::cli {
namespace {

struct AuditFlags {
  DatabaseFlags databases;
  std::string pause = "5s";
  std::size_t rows = 100'000;
};

template <class Branch>
std::vector<preparation> preparations_of(const std::vector<Branch>& branches) {
  std::vector<preparation> all;
  for (const Branch& each : branches) all.push_back(each.which);
  return all;
}

// Reads the databases before querying the coordinator, so that a branch that advances in between can only
// move toward the reported outcome.
std::vector<LookedAt> look(const Databases& databases, CellAsked& cell, std::size_t rows_max) {
  std::vector<LookedAt> all;
  std::set<std::string> seen;  // a server lists the branches of all its databases
  for (const auto& each : databases) {
    asking("audit a database", *each, [&] {
      LookedAt one{.database = each->shown(),
                   .prepared = {},
                   .ended = each->ended(rows_max),
                   .leaked_locks = each->leaked_locks(),
                   .of_prepared = {},
                   .of_ended = {}};
      for (PreparedBranch& branch : each->prepared()) {
        if (seen.insert(branch.which.name()).second) one.prepared.push_back(std::move(branch));
      }
      all.push_back(std::move(one));
    });
  }
  for (LookedAt& each : all) {
    each.of_prepared = cell.outcomes(preparations_of(each.prepared));
    each.of_ended = cell.outcomes(preparations_of(each.ended));
  }
  return all;
}

JsonObject as_object(const Fault& fault) {
  JsonObject object = json_object();
  object.set("kind", std::string(name(fault.kind)));
  object.set("code", code_of(fault.kind));
  object.set("database", fault.database);
  object.set("xid", fault.which.xid);
  object.set("branch", fault.which.branch);
  object.set("name", fault.which.xid.empty() ? std::string() : fault.which.name());
  object.set("message", fault.what);
  object.set("remedy", fault.todo);
  return object;
}

void print_json(const Context& context, const AuditResult& result, std::uint32_t cell, bool holds) {
  JsonObject looked_at = json_object();
  looked_at.set("databases", result.counts.databases);
  looked_at.set("transactions", result.counts.transactions);
  looked_at.set("prepared", result.counts.prepared);
  looked_at.set("finished", result.counts.ended);
  looked_at.set("compacted", result.counts.by_transaction);
  looked_at.set("in_flight", result.counts.at_work);
  looked_at.set("unknown", result.counts.not_known);
  Poco::JSON::Array faults;
  for (const Fault& each : result.faults) faults.add(as_object(each));
  JsonObject all = json_object();
  all.set("passed", holds);
  all.set("cluster_id", cell);
  all.set("checked", looked_at);
  all.set("violations", faults);
  context.out << pretty(all);
}

void print_text(const Context& context, const AuditResult& result, bool holds) {
  for (const Fault& each : result.faults) {
    const std::string which = each.which.xid.empty() ? std::string() : " " + each.which.name();
    fmt::print(context.out, "FAIL {}{} in {}: {}\n      {} (vow explain {})\n", name(each.kind), which,
               cleaned(each.database), cleaned(each.what), each.todo, code_of(each.kind));
  }
  const AuditCounts& counts = result.counts;
  fmt::print(
      context.out,
      "Checked: databases {}, transactions {}, prepared branches {} (in flight {}), finished branches {}.\n",
      counts.databases, counts.transactions, counts.prepared, counts.at_work, counts.ended);
  if (counts.by_transaction > 0)
    fmt::print(context.out,
               "Finished branches checked only against their transaction's outcome, because the decision was "
               "compacted: {} (vow explain VOW-2113).\n",
               counts.by_transaction);
  if (counts.not_known > 0)
    fmt::print(context.out, "Branches with an unknown outcome: {} (vow explain VOW-2004).\n",
               counts.not_known);
  if (holds) context.out << "Audit passed.\n";
  if (counts.is_nothing() && result.faults.empty())
    context.out
        << "Nothing to audit: no prepared branches or branch records were found. Check --db.\n";
  if (!result.faults.empty()) fmt::print(context.out, "Violations: {}.\n", result.faults.size());
}

Exit audit(const Context& context, const AuditFlags& flags) {
  const auto pause = parse_duration_ms(flags.pause);
  if (!pause)
    throw CommandFailed({fmt::format("invalid duration '{}'", flags.pause), "--grace-period",
                         "expected a value such as 5s", "", "VOW-4005"});
  const Databases databases = databases_of(context, flags.databases);
  CellAsked cell(context.client().client_addresses("cannot audit"));
  AuditResult result = judge(look(databases, cell, flags.rows), now_ms());
  // A mismatch may be a transaction in flight. It is a violation only if it lasts for the whole grace period.
  const auto until = std::chrono::steady_clock::now() + std::chrono::milliseconds(*pause);
  for (bool is_over = false; !result.faults.empty() && !is_over;) {
    std::this_thread::sleep_for(std::chrono::milliseconds(*pause) / 8);
    is_over = std::chrono::steady_clock::now() >= until;
    AuditResult again = judge(look(databases, cell, flags.rows), now_ms());
    again.faults = in_both(result.faults, again.faults);
    result = std::move(again);
  }
  const bool is_whole = !result.counts.is_nothing() && result.counts.not_known == 0;
  const bool holds = result.faults.empty() && is_whole;
  context.as_json() ? print_json(context, result, cell.cell(), holds) : print_text(context, result, holds);
  if (!result.faults.empty()) return Exit::error;
  return holds ? Exit::ok : Exit::degraded;
}

}  // namespace

void add_audit(CLI::App& app, Context& context) {
  const auto flags = std::make_shared<AuditFlags>();
  CLI::App* verb =
      add_verb(app, context, "audit",
               "Check participant databases against the cluster's decisions (exit 1 on violations, 2 if "
               "inconclusive)",
               "vow audit --db postgresql://vow@db.example/orders --db sqlite:/var/lib/shop/stock.db",
               [&context, flags] { return audit(context, *flags); });
  add_database_flags(*verb, flags->databases);
  verb->add_option("--grace-period", flags->pause,
                   "How long a mismatch must persist to be reported (default: 5s)")
      ->option_text("DURATION");
  verb->add_option("--max-rows", flags->rows,
                   "Maximum number of finished branches to check per database (default: 100000)");
}

}  // namespace vow::cli
