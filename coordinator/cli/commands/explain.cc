// vow explain
#include <memory>

#include <fmt/ostream.h>

#include "coordinator/cli/commands/commands.h"
#include "coordinator/cli/commands/flags.h"
#include "coordinator/cli/errors/catalog.h"
#include "coordinator/cli/errors/did_you_mean.h"
#include "coordinator/cli/format/table.h"

namespace vow::cli {
namespace {

JsonObject as_object(const Explanation& entry) {
  JsonObject object = json_object();
  object.set("code", std::string(entry.code));
  object.set("name", std::string(entry.name));
  object.set("summary", std::string(entry.meaning));
  object.set("cause", std::string(entry.why));
  object.set("remedy", entry.advice());
  return object;
}

const Explanation& wanted(const std::string& code) {
  if (const Explanation* entry = find_explanation(code)) return *entry;
  std::vector<std::string> codes;
  for (const Explanation& each : explanations()) {
    codes.emplace_back(each.code);
    codes.emplace_back(each.name);
  }
  throw CommandFailed({fmt::format("unknown error code '{}'", code), "", "",
                       fmt::format("Did you mean {}? `vow explain` lists all codes.", nearest(code, codes)),
                       "VOW-4005"});
}

Exit explain_all(const Context& context) {
  Table table({"CODE", "NAME", "SUMMARY"});
  Poco::JSON::Array list;
  for (const Explanation& each : explanations()) {
    table.row({std::string(each.code), std::string(each.name), std::string(each.meaning)});
    list.add(as_object(each));
  }
  JsonObject all = json_object();
  all.set("codes", list);
  context.out << (context.as_json() ? pretty(all) : table.text(context.colour));
  return Exit::ok;
}

Exit explain(const Context& context, const std::string& code) {
  if (code.empty()) return explain_all(context);
  const Explanation& entry = wanted(code);
  if (context.as_json()) {
    context.out << pretty(as_object(entry));
  } else {
    fmt::print(context.out, "{} {}\n{}\n\nCause: {}\n\nRemedy: {}\n", entry.code, entry.name, entry.meaning,
               entry.why, entry.advice());
  }
  return Exit::ok;
}

}  // namespace

void add_explain(CLI::App& app, Context& context) {
  const auto code = std::make_shared<std::string>();
  CLI::App* verb =
      add_verb(app, context, "explain", "Explain an error code, or list all codes",
               "vow explain VOW-2103", [&context, code] { return explain(context, *code); });
  verb->add_option("code", *code, "Error code or name")->option_text("CODE");
}

}  // namespace vow::cli
