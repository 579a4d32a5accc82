// vow participants
#include <fmt/ostream.h>

#include "coordinator/cli/commands/commands.h"
#include "coordinator/cli/commands/flags.h"
#include "coordinator/cli/format/table.h"
#include "coordinator/common/base/units.h"

namespace vow::cli {
namespace {

void print_resources(const Context& context, const std::vector<wire::ResourceShown>& resources) {
  Table table({"RESOURCE", "INSTANCES", "BACKLOG", "FAILING", "OLDEST", "COMPLETED"});
  for (const wire::ResourceShown& each : resources) {
    table.row({each.resource, std::to_string(each.instances), std::to_string(each.backlog),
               std::to_string(each.failing), about(each.oldest_ms), std::to_string(each.done)});
  }
  context.out << (table.is_empty() ? "No resources found.\n" : table.text(context.colour));
}

void print_sessions(const Context& context, const std::vector<wire::SessionShown>& sessions) {
  Table table({"SESSION", "PROCESS", "RESOURCES", "POLLING", "IDLE", "IN FLIGHT", "QUEUED"});
  for (const wire::SessionShown& each : sessions) {
    std::string serves;
    for (const wire::Served& served : each.serves) serves += (serves.empty() ? "" : " ") + served.resource;
    if (const auto more = each.serves_left_out; more > 0) serves += fmt::format(" and {} more", more);
    table.row({std::to_string(each.session), each.process, serves, each.polling ? "yes" : "no",
               about(each.silent_ms), std::to_string(each.in_flight), std::to_string(each.queued)});
  }
  context.out << "\n" << (table.is_empty() ? "No sessions found.\n" : table.text(context.colour));
}

std::string troubles_of(const std::vector<wire::ResourceShown>& resources) {
  std::string troubles;
  for (const wire::ResourceShown& each : resources) {
    const std::string name = cleaned(each.resource);
    if (each.backlog > 0 && each.instances == 0)
      troubles += fmt::format("{} commands are queued for {}, but no process serves it.\n", each.backlog, name);
    if (each.failing > 0)
      troubles +=
          fmt::format("{} commands for {} failed and are being retried. See `vow tx list --resource {}`.\n",
                      each.failing, name, name);
  }
  return troubles;
}

Exit participants(const Context& context) {
  const Client client = context.client();
  const auto resources = client.call_leader("cannot show resources", calls::list_resources);
  const auto sessions = client.call_leader("cannot show sessions", calls::list_sessions);
  const std::string troubles = troubles_of(resources->resources);
  if (context.as_json()) {
    JsonObject both = *resources.json;
    for (const auto& [key, value] : *sessions.json) both.set(key, value);
    context.out << pretty(both);
  } else {
    print_resources(context, resources->resources);
    print_sessions(context, sessions->sessions);
    context.out << troubles;
  }
  return troubles.empty() ? Exit::ok : Exit::degraded;
}

}  // namespace

void add_participants(CLI::App& app, Context& context) {
  add_verb(app, context, "participants",
           "List resources, their backlogs and sessions (exit 2 if delivery is failing)",
           "vow participants -o json", [&context] { return participants(context); });
}

}  // namespace vow::cli
