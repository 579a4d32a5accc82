// vow explain
#include <memory>

#include <fmt/format.h>

#include "cli/commands/commands.h"
#include "cli/commands/flags.h"
#include "cli/errors/catalog.h"
#include "cli/format/table.h"
#include "common/errors/codes.h"
#include "common/errors/did_you_mean.h"

namespace vow::cli {
namespace {

JsonObject to_json_object(const Explanation& entry) {
  return json_object({{"code", std::string(entry.code)},
                      {"name", std::string(entry.name)},
                      {"summary", std::string(entry.summary)},
                      {"cause", std::string(entry.cause)},
                      {"remedy", std::string(entry.remedy)}});
}

std::string explanation_text(const Explanation& entry) {
  return fmt::format("{} {}\n{}\n\nCause: {}\n\nRemedy: {}\n", entry.code, entry.name, entry.summary,
                     entry.cause, entry.remedy);
}

const Explanation& find_or_fail(std::string_view code) {
  if (const Explanation* entry = find_explanation(code)) return *entry;

  std::vector<std::string> candidates;
  for (const Explanation& item : explanations()) {
    candidates.emplace_back(item.code);
    candidates.emplace_back(item.name);
  }
  throw CommandFailed(
      {fmt::format("unknown error code '{}'", code), "", "",
       fmt::format("Did you mean {}? `vow explain` lists all codes.", nearest(code, candidates)),
       codes::invalid_arguments});
}

Exit explain_all(const Context& context) {
  Table table({"CODE", "NAME", "SUMMARY"});
  Poco::JSON::Array list;
  for (const Explanation& item : explanations()) {
    table.row({std::string(item.code), std::string(item.name), std::string(item.summary)});
    list.add(to_json_object(item));
  }
  context.print(json_object({{"codes", list}}), table.text(context.color));
  return Exit::ok;
}

Exit explain_retired(const Context& context, const RetiredCode& retired) {
  const Explanation& successor = find_or_fail(retired.successor);
  JsonObject object = to_json_object(successor);
  object.set("retired_code", std::string(retired.code));

  context.print(object, fmt::format("{} is retired. This release reports its errors as {}.\n\n{}",
                                    retired.code, successor.code, explanation_text(successor)));
  return Exit::ok;
}

Exit explain(const Context& context, const std::string& code) {
  if (code.empty()) return explain_all(context);
  if (const RetiredCode* retired = find_retired_code(code)) return explain_retired(context, *retired);

  const Explanation& first = find_or_fail(code);
  Poco::JSON::Array list;
  std::string text;
  for (const Explanation& entry : explanations()) {
    if (&entry != &first && entry.name != code) continue;  // A verdict and an API error may share a name.
    list.add(to_json_object(entry));
    if (!text.empty()) text += "\n";
    text += explanation_text(entry);
  }

  context.print(list.size() == 1 ? to_json_object(first) : json_object({{"codes", list}}), text);
  return Exit::ok;
}

}  // namespace

void add_explain(CLI::App& app, Context& context) {
  const auto code = std::make_shared<std::string>();
  CLI::App* subcommand =
      add_subcommand(app, context, "explain", "Explain an error code, or list all codes",
                     "vow explain VOW-2103", [&context, code] { return explain(context, *code); });
  subcommand->add_option("code", *code, "Error code or name")->option_text("CODE");
}

}  // namespace vow::cli
