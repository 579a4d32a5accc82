#include "cli/command_line.h"

#include <algorithm>
#include <memory>

#include <CLI/CLI.hpp>
#include <fmt/format.h>
#include <fmt/ranges.h>

#include "cli/commands/config_flags.h"
#include "cli/commands/flags.h"
#include "common/base/strings.h"
#include "common/errors/codes.h"

namespace vow::cli {
namespace {

const char* const program_description =
    "Vow is a distributed transaction coordinator.\n"
    "Exit status: 0 ok, 1 error, 2 degraded, 3 outcome unknown.";

// Returns the innermost parsed subcommand and sets `name` to its path, such as "vow tx list".
const CLI::App* innermost_subcommand(const CLI::App& app, std::string& name) {
  const CLI::App* deepest = &app;
  name = "vow";
  while (!deepest->get_subcommands().empty()) {
    deepest = deepest->get_subcommands().front();
    name += " " + deepest->get_name();
  }
  return deepest;
}

// Returns the long flags of a subcommand and of its parents.
std::vector<std::string> long_flag_names(const CLI::App& app) {
  std::vector<std::string> names;
  for (const CLI::App* level = &app; level != nullptr; level = level->get_parent()) {
    for (const CLI::Option* option : level->get_options()) {
      for (const std::string& name : option->get_lnames()) names.push_back("--" + name);
    }
  }
  return names;
}

std::vector<std::string> subcommand_names(const CLI::App& app) {
  std::vector<std::string> names;
  for (const CLI::App* subcommand : app.get_subcommands([](const CLI::App*) { return true; })) {
    names.push_back(subcommand->get_name());
  }
  return names;
}

Diagnostic usage_error(const CLI::App& app, const CLI::ParseError& error) {
  std::string name;
  const CLI::App* deepest = innermost_subcommand(app, name);
  const auto unparsed = app.remaining(/*recurse=*/true);
  const std::string help = fmt::format("See `{} --help`.", name);

  if (unparsed.empty()) {
    // CLI11's own message for a missing subcommand does not list the choices.
    const auto subcommands = subcommand_names(*deepest);
    if (!subcommands.empty()) {
      return {"missing subcommand", name, "",
              fmt::format("Available subcommands: {}. {}", fmt::join(subcommands, ", "), help),
              codes::invalid_arguments};
    }
    return {error.what(), name, "", help, codes::invalid_arguments};
  }

  const std::string& argument = unparsed.front();
  const bool is_flag = argument.starts_with('-');
  const auto candidates = is_flag ? long_flag_names(*deepest) : subcommand_names(*deepest);
  const auto suggestion = vow::closest_match(argument.substr(0, argument.find('=')), candidates);

  // Never suggest an admin action, which the user might then run without having meant it.
  const bool is_safe = suggestion && (is_flag || !is_admin_action(*deepest->get_subcommand(*suggestion)));
  return {fmt::format("unrecognized argument '{}'", argument), name, "",
          is_safe ? fmt::format("Did you mean {}? {}", *suggestion, help) : help, codes::invalid_arguments};
}

// Adds the global flags and returns --output. Subcommands pass unknown flags up to `app`, so global flags are
// accepted in any position.
const CLI::Option* add_global_flags(CLI::App& app, Context& context) {
  app.fallthrough();
  app.set_help_flag("-h,--help", "Show help");
  app.set_version_flag("--version", "", "Show the version");

  app.add_option("--endpoints", context.endpoints,
                 "Comma-separated node addresses: HOST, HOST:PORT, http://HOST:PORT or vow://HOST:PORT; "
                 "several clusters as 'a=LIST;b=LIST' (default: VOW_ENDPOINTS or 127.0.0.1)")
      ->option_text("LIST")
      ->check([](const std::string& list) { return list.empty() ? "must not be empty" : ""; });
  app.add_option("--cluster", context.cluster, "Use only this one of several clusters in the endpoints")
      ->option_text("NAME")
      ->check([](const std::string& name) { return name.empty() ? "must not be empty" : ""; });

  app.add_option("--ca-file", context.tls_files.ca_file,
                 "Authorities that issued the nodes' certificates (default: VOW_CA_FILE)")
      ->option_text("FILE");
  app.add_option("--cert-file", context.tls_files.cert_file,
                 "Client certificate (default: VOW_CERT_FILE); VOW_TOKEN is an alternative")
      ->option_text("FILE");
  app.add_option("--key-file", context.tls_files.key_file,
                 "Key of the client certificate (default: VOW_KEY_FILE)")
      ->option_text("FILE");

  return app.add_option("-o,--output", "Output format: table or json (default: table)")
      ->option_text("FORMAT")
      ->take_last()
      ->check([](const std::string& format) {
        return format == "table" || format == "json" ? ""
                                                     : fmt::format("must be table or json, not '{}'", format);
      });
}

void add_help(CLI::App& app, Context& context, const ServeFunction& serve) {
  const auto topic = std::make_shared<std::vector<std::string>>();
  CLI::App* help = add_subcommand(
      app, context, "help", "Show help for a subcommand", "vow help tx list", [&context, &serve, topic] {
        topic->emplace_back("--help");
        Context nested = context;  // `run` replaces `selected`, which is this function
        return run(*topic, nested, serve);
      });
  help->add_option("subcommand", *topic, "Subcommand to describe; omit to list all")
      ->option_text("SUBCOMMAND...");
}

void add_subcommands(CLI::App& app, Context& context, const ServeFunction& serve) {
  add_serve(app, context, serve);
  add_agent(app, context);
  add_transactions(app, context);
  add_sagas(app, context);
  add_locks(app, context);
  add_outbox(app, context);
  add_search(app, context);
  add_history(app, context);
  add_cluster(app, context);
  add_status(app, context);
  add_participants(app, context);
  add_database(app, context);
  add_doctor(app, context);
  add_check(app, context);
  add_audit(app, context);
  add_dump(app, context);
  add_backup(app, context);
  add_recover(app, context);
  add_certificates(app, context);
  add_access_control(app, context);
  add_config(app, context);
  add_explain(app, context);
  add_version(app, context);
  add_help(app, context, serve);
  add_completion(app, context);
}

// Sets `context.selected`, or throws CommandFailed.
void parse_arguments(CLI::App& app, std::vector<std::string> arguments, Context& context) {
  // Hide the arguments of `lock run`'s command from CLI11, which would parse `[ -f x ]` as a list.
  const auto dashes = std::ranges::find(arguments, "--");
  const auto lock = std::find(arguments.begin(), dashes, "lock");
  if (dashes != arguments.end() && std::find(lock, dashes, "run") != dashes) {
    context.command.assign(dashes + 1, arguments.end());
    arguments.erase(dashes, arguments.end());
  }

  std::ranges::replace(arguments, std::string("-o=json"), std::string("-ojson"));  // as kubectl accepts it
  std::ranges::reverse(arguments);  // CLI11 takes them from the back

  try {
    app.parse(std::move(arguments));
  } catch (const CLI::CallForVersion&) {
    context.selected = [&context] { return print_version(context); };
  } catch (const CLI::CallForHelp& help) {
    std::string name;
    const CLI::App* subcommand = innermost_subcommand(app, name);
    const bool is_group = !subcommand_names(*subcommand).empty();
    if (is_group && app.remaining_size(/*recurse=*/true) > 0) throw CommandFailed(usage_error(app, help));

    const std::size_t last = name.rfind(' ');
    const std::string parent_name = last == std::string::npos ? "" : name.substr(0, last);
    context.selected = [&context, text = subcommand->help(parent_name)] {
      context.out << text;
      return Exit::ok;
    };
  } catch (const CLI::ParseError& error) {
    throw CommandFailed(usage_error(app, error));
  }
}

}  // namespace

Exit run(std::vector<std::string> arguments, Context& context, const ServeFunction& serve) {
  CLI::App app(program_description, "vow");
  app.require_subcommand(1);
  app.footer("Run `vow help SUBCOMMAND` for flags and examples.");
  app.get_formatter()->column_width(34);
  const CLI::Option* output = add_global_flags(app, context);
  add_subcommands(app, context, serve);

  // Reads the raw value, because CLI11 stores none after a usage error.
  const auto choose_format = [&] {
    if (!output->empty()) context.format = output->results().back() == "json" ? Format::json : Format::table;
  };
  try {
    parse_arguments(app, std::move(arguments), context);
    choose_format();
    return context.selected();
  } catch (const CommandFailed& failed) {
    choose_format();
    context.report(failed.diagnostic());
    return failed.exit();
  }
}

bool serves_with_json_log(const std::vector<std::string>& arguments, const Context& context) {
  if (arguments.empty() || arguments.front() != "serve") return false;

  // This runs before the arguments are parsed, so that even a usage error is logged as JSON.
  const auto setting = [&](const std::string& flag, const char* variable) {
    for (std::size_t i = 1; i < arguments.size(); ++i) {
      if (arguments[i - 1] == flag) return arguments[i];
      if (arguments[i].starts_with(flag + "=")) return arguments[i].substr(flag.size() + 1);
    }
    return context.variable(variable);
  };
  const std::string format = setting("--log.format", "VOW_LOG_FORMAT");
  if (!format.empty()) return format == "json";

  const auto selects_json = [](const config::RawSetting& raw) {
    return raw.key == "log.format" && raw.value == "json";
  };
  try {
    const auto file = read_config_file(setting("--config", "VOW_CONFIG"));
    return std::ranges::any_of(file.settings, selects_json);
  } catch (const CommandFailed&) {
    return false;
  }
}

}  // namespace vow::cli
