// vow status
#include <fmt/ostream.h>

#include "coordinator/cli/commands.h"
#include "coordinator/cli/flags.h"
#include "coordinator/cli/format/table.h"

namespace vow::cli {
namespace {

void print_finding(std::ostream& out, const Json& finding) {
  const auto line = [&](const char* before, const char* field) {
    if (const std::string text = finding.text_or_number(field); !text.empty())
      fmt::print(out, "{}{}\n", before, cleaned(text));
  };
  line(finding.truth("critical") ? "critical  " : "warning   ", "what");
  line("          The last error: ", "error");
  line("          ", "advice");
  line("          vow tx show ", "xid");
  line("          vow saga show ", "saga");
  out << "\n";
}

Exit show_findings(const Context& context) {
  const Json status = context.client().get_from_leader("cannot show the status", "/v1/status").json;
  const std::vector<Json> findings = status.list("findings");
  const bool is_well = findings.empty() && status.truth("leading");
  if (context.as_json()) {
    context.out << status.pretty() << "\n";
  } else {
    for (const Json& each : findings) print_finding(context.out, each);
    if (status.truth("has_more")) context.out << "More needs attention than is listed here.\n";
    if (status.truth("leading"))
      fmt::print(context.out, "{}Unfinished transactions: {}. Running sagas: {}.\n",
                 is_well ? "All is well. " : "", status.number("transactions"), status.number("sagas"));
    else
      context.out << "No leader has answered, so nothing is known of transactions and participants.\n";
  }
  return is_well ? Exit::ok : Exit::degraded;
}

}  // namespace

void add_status(CLI::App& app, Context& context) {
  CLI::App* verb = add_verb(app, context, "status",
                            "Says what needs attention, and what to do about it (exit 2 if something does)",
                            "vow status --at vow-1:7480", [&context] { return show_findings(context); });
  add_output_flag(*verb, context);
  add_at_flag(*verb, context);
}

}  // namespace vow::cli
