#include "coordinator/cli/commands/doctor_orphans.h"

#include <algorithm>
#include <limits>
#include <optional>

#include <Poco/JSON/Array.h>
#include <fmt/ostream.h>

#include "coordinator/cli/format/table.h"
#include "coordinator/cli/format/time.h"
#include "coordinator/cli/inspect/orphans.h"
#include "coordinator/common/base/units.h"

namespace vow::cli {
namespace {

std::uint32_t cell_of(const std::string& text) {
  const auto number = parse_number(text);
  if (number && *number > 0 && *number <= std::numeric_limits<std::uint32_t>::max())
    return static_cast<std::uint32_t>(*number);
  throw CommandFailed({fmt::format("invalid cluster ID '{}'", text), "--cluster-id", "expected a positive integer",
                       "`vow doctor --orphans` shows the cluster ID of each branch.", "VOW-4005"});
}

// Connects to the cluster. If it is unreachable, a listing continues without it, but a rollback fails: the
// operator must confirm with --offline that no cluster is left.
std::optional<CellAsked> cell_to_ask(const Context& context, bool ending) {
  const Client client = context.client();
  try {
    return CellAsked(client.client_addresses("cannot query the cluster"));
  } catch (const CommandFailed& failed) {
    if (!ending) {
      context.report(failed.complaint());
      return std::nullopt;
    }
    Complaint complaint = failed.complaint();
    complaint.todo =
        "The cluster that owns these branches may still be running. Set --endpoints to a running cluster, or "
        "pass --offline if none is left.";
    throw CommandFailed(complaint);
  }
}

JsonObject as_object(const Orphan& orphan) {
  JsonObject object = json_object();
  object.set("database", orphan.in->shown());
  object.set("name", orphan.branch.which.name());
  object.set("xid", orphan.branch.which.xid);
  object.set("branch", orphan.branch.which.branch);
  object.set("cluster_id", orphan.cell);
  object.set("mode", orphan.branch.kept_as);
  if (orphan.branch.age)
    object.set("age_ms", static_cast<std::uint64_t>(orphan.branch.age->count()));
  else
    object.set("age_ms", Poco::Dynamic::Var());
  object.set("outcome", orphan.outcome ? std::string(name(*orphan.outcome)) : std::string());
  object.set("orphaned", orphan.is_left_behind);
  object.set("rolled_back", orphan.was_ended);
  object.set("status", standing_of(orphan));
  return object;
}

void print_json(const Context& context, const std::vector<Orphan>& all, const CellAsked* cell) {
  Poco::JSON::Array list;
  for (const Orphan& each : all) list.add(as_object(each));
  JsonObject object = json_object();
  if (cell != nullptr)
    object.set("cluster_id", cell->cell());
  else
    object.set("cluster_id", Poco::Dynamic::Var());
  object.set("prepared", list);
  context.out << pretty(object);
}

void print_text(const Context& context, const std::vector<Orphan>& all, const CellAsked* cell,
                std::uint64_t now_ms) {
  if (cell != nullptr) fmt::print(context.out, "Connected to cluster {}.\n", cell->cell());
  Table table({"NAME", "CLUSTER", "AGE", "MODE", "STATUS", "DATABASE"});
  for (const Orphan& each : all)
    table.row({each.branch.which.name(), std::to_string(each.cell), age_of(each.branch, now_ms),
               each.branch.kept_as, standing_of(each), each.in->shown()});
  context.out << (table.is_empty() ? "No prepared branches found.\n"
                                   : table.text(context.colour));
}

Exit exit_of_ending(const std::vector<Orphan>& all, std::uint32_t dead) {
  const bool all_ended = std::all_of(all.begin(), all.end(),
                                     [&](const Orphan& each) { return each.cell != dead || each.was_ended; });
  return all_ended ? Exit::ok : Exit::error;
}

}  // namespace

Exit list_orphans(const Context& context, const DatabaseFlags& flags, const std::string& cell, bool offline) {
  const bool ending = !cell.empty();
  const std::uint32_t dead = ending ? cell_of(cell) : 0;
  if (ending) context.require_reason("roll back orphaned branches");
  const Databases databases = databases_of(context, flags);
  std::optional<CellAsked> asked = offline ? std::nullopt : cell_to_ask(context, ending);
  CellAsked* const known = asked ? &*asked : nullptr;

  const std::uint64_t now_ms = cli::now_ms();
  std::vector<Orphan> all = find_orphans(databases, known, now_ms);
  if (ending) end_orphans_of(dead, known, all, now_ms);
  context.as_json() ? print_json(context, all, known) : print_text(context, all, known, now_ms);
  if (ending) {
    context.report({fmt::format("rollback of the branches of cluster {} requested by {}: {}", dead, who_am_i(),
                                context.reason)});
    return exit_of_ending(all, dead);
  }
  const bool is_any_left =
      std::any_of(all.begin(), all.end(), [](const Orphan& each) { return each.is_left_behind; });
  const bool is_sure = known != nullptr || all.empty() || offline;
  return is_any_left || !is_sure ? Exit::degraded : Exit::ok;
}

}  // namespace vow::cli
