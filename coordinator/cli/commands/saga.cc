// vow saga start|validate|list|show|pause|resume|retry|abort|skip|force
#include "coordinator/cli/format/saga.h"

#include <algorithm>
#include <chrono>
#include <fstream>
#include <memory>
#include <sstream>

#include <fmt/format.h>

#include "coordinator/cli/client/history_query.h"
#include "coordinator/cli/client/ids.h"
#include "coordinator/cli/commands/commands.h"
#include "coordinator/cli/commands/flags.h"
#include "coordinator/cli/format/table.h"
#include "coordinator/cli/format/time.h"
#include "coordinator/common/json/json.h"
#include "coordinator/state/saga/definition_parser.h"

namespace vow::cli {
namespace {

struct SagaFlags {
  std::string saga;
  std::string file;
  std::string input;
  std::string state;
  std::string name;
  std::string step;
  std::string output;
  std::string wait_timeout;
  bool compensated = false;
  std::int32_t limit = 100;
};

std::string checked_json(const char* flag, const std::string& text) {
  if (json::parse_value(text)) return text;
  throw CommandFailed({fmt::format("{} is not valid JSON: {}", flag, text), flag,
                       "a JSON string needs its own quotes, as in '\"Oslo\"'", "", "VOW-4005"});
}

std::string read_file(const std::string& file) {
  std::ifstream stream(file);
  std::stringstream text;
  text << stream.rdbuf();
  if (stream) return text.str();
  throw CommandFailed({fmt::format("cannot read {}", file), "",
                       "expected a readable file with a saga definition", "", "VOW-4005"});
}

// Validates a saga definition offline, with the same rules as the coordinator.
Exit validate(const Context& context, const SagaFlags& flags) {
  const auto object = json::parse_object(read_file(flags.file));
  std::vector<std::string> errors;
  if (!object) {
    constexpr std::string_view subject = "the body";  // the parser's errors refer to a request body
    std::string message = object.error();
    if (const std::size_t position = message.find(subject); position != std::string::npos)
      message.replace(position, subject.size(), "the file");
    errors.push_back(message);
  } else if (const auto list = sagas::parse_definition(**object)) {
    context.print(json_object({{"valid", true}}), fmt::format("Saga definition {} is valid.\n", list->name));
    return Exit::ok;
  } else {
    errors = list.error();
  }
  for (const std::string& message : errors) context.report({flags.file, "", sanitize(message)});
  return Exit::error;
}

Exit wait_for_saga(const Context& context, const std::string& saga, std::chrono::milliseconds timeout) {
  using Clock = std::chrono::steady_clock;
  const std::string error_prefix = fmt::format("cannot query saga {}", saga);
  const Client client = context.client();
  const auto deadline = Clock::now() + timeout;
  wire::AwaitSagaRequest poll;
  poll.saga = saga;
  std::string state;
  do {
    const auto remaining = std::chrono::duration_cast<std::chrono::milliseconds>(deadline - Clock::now());
    poll.wait_ms = static_cast<std::int32_t>(std::clamp<std::int64_t>(remaining.count(), 0, 10'000));
    state = client.call_leader(error_prefix, calls::await_saga, poll)->state;
  } while ((state == "running" || state == "compensating") && Clock::now() < deadline);
  wire::ShowSagaRequest request;
  request.saga = saga;
  const auto reply = client.call_leader(error_prefix, calls::show_saga, request);
  context.print(reply.json, describe_saga(reply.body, now_ms(), context.color));
  if (reply->end_time_ms == 0) return Exit::unknown;
  return reply->state == "completed" ? Exit::ok : Exit::degraded;
}

// Starts the saga by committing a transaction without branches. That commit is idempotent.
Exit start(const Context& context, const SagaFlags& flags) {
  wire::CommitRequest commit;
  wire::NewSaga& saga = commit.sagas.emplace_back();
  saga.saga = checked_json("the file", read_file(flags.file));
  if (!flags.input.empty()) saga.__set_input(checked_json("--input", flags.input));
  const std::string error_prefix = fmt::format("cannot start the saga from {}", flags.file);
  const Client client = context.client();
  wire::BeginRequest begin;
  begin.timeout_s = 60;
  commit.xid = client.call(error_prefix, calls::begin_transaction, begin)->xid;
  const wire::Verdict::type verdict = client.call(error_prefix, calls::commit, commit)->verdict;
  if (verdict != wire::Verdict::committed) {
    throw CommandFailed({fmt::format("cannot confirm that saga {0} started ({1}); see `vow saga show {0}`",
                                     commit.xid, to_string(verdict))},
                        Exit::unknown);
  }
  if (!flags.wait_timeout.empty())
    return wait_for_saga(context, commit.xid, parse_duration_flag("--wait", flags.wait_timeout));
  wire::ShowSagaRequest started;
  started.saga = commit.xid;
  context.print(parse_json(api::to_json(started)),
                fmt::format("Saga {0} started. See: vow saga show {0}\n", commit.xid));
  return Exit::ok;
}

Exit list(const Context& context, const SagaFlags& flags) {
  wire::ListSagasRequest request;
  request.limit = flags.limit;
  if (!flags.state.empty()) request.__set_state(flags.state);
  if (!flags.name.empty()) request.__set_name(flags.name);
  const auto reply = context.client().call_leader("cannot list sagas", calls::list_sagas, request);
  Table table({"SAGA", "NAME", "STATE", "STARTED", "BLOCKED ON"});
  for (const wire::SagaInfo& saga : reply->sagas)
    table.row({saga.saga, saga.name, saga.paused ? "paused" : saga.state, ago(saga.start_time_ms),
               saga.blocked_on});
  context.print(reply.json, table.is_empty() ? "No sagas found.\n" : table.text(context.color));
  return Exit::ok;
}

Exit show(const Context& context, const SagaFlags& flags) {
  const auto saga = find_saga(context, resolve_saga_id(context, flags.saga, IdUse::query));
  context.print(saga.json, describe_saga(saga.body, now_ms(), context.color));
  return Exit::ok;
}

Exit run_admin_action(const Context& context, const SagaFlags& flags, const std::string& subcommand,
                      wire::SagaAction::type action, const char* confirmation) {
  auto request = context.admin_request<wire::ManageSagaRequest>(subcommand + " a saga");
  request.action = action;
  if (!flags.step.empty()) request.__set_step(flags.step);
  if (!flags.output.empty()) request.__set_output(checked_json("--result", flags.output));
  request.compensated = flags.compensated;
  request.saga = resolve_saga_id(context, flags.saga, IdUse::admin_action);
  const std::string error_prefix = fmt::format("cannot {} saga {}", subcommand, request.saga);
  context.print(context.client().call(error_prefix, calls::manage_saga, request).json,
                fmt::format("{} See: vow saga show {}\n", confirmation, request.saga));
  return Exit::ok;
}

}  // namespace

void add_sagas(CLI::App& app, Context& context) {
  CLI::App* saga = add_group(app, "saga", "Start, inspect and manage sagas");
  const auto flags = std::make_shared<SagaFlags>();
  const auto add_command = subcommand_adder(*saga, context, flags);
  const auto with_saga = [&](CLI::App* added) {
    added->add_option("saga", flags->saga, "Saga ID or a unique suffix")->required()->option_text("SAGA");
    return added;
  };
  constexpr const char* example_id = "0p3k2e00001g8002nq4v6s1f00g000001000000a";

  CLI::App* start_command =
      add_command("start", "Start a saga from a JSON definition (see docs/guide/sagas.md)",
                  "vow saga start trip.json --input '{\"city\": \"Oslo\"}'", start);
  start_command->add_option("file", flags->file, "Saga definition")->required()->option_text("FILE");
  start_command->add_option("--input", flags->input,
                            "JSON input for the steps; overrides the input in the definition");
  start_command->add_option(
      "--wait", flags->wait_timeout,
      "Wait up to this long for the saga to finish (exit 0 if completed, 2 if compensated or "
      "forced, 3 if unfinished)");

  CLI::App* validate_command =
      add_command("validate", "Validate a saga definition offline", "vow saga validate trip.json", validate);
  validate_command->add_option("file", flags->file, "Saga definition")->required()->option_text("FILE");

  CLI::App* list_command = add_command("list", "List running and recently finished sagas",
                                       "vow saga list --state compensating", list);
  list_command->add_option("--state", flags->state,
                           "Filter by state: running, compensating, completed, compensated or forced");
  list_command->add_option("--name", flags->name, "Filter by name");
  list_command->add_option("--limit", flags->limit, "Maximum number of sagas (default: 100)");

  with_saga(add_command("show", "Show a saga's state, steps and errors",
                        fmt::format("vow saga show {}", example_id), show));

  const auto add_action = [&](const char* name, wire::SagaAction::type action, const char* help,
                              const char* confirmation) {
    const auto run = [=, &context] { return run_admin_action(context, *flags, name, action, confirmation); };
    const std::string example = fmt::format("vow saga {} {} --reason 'incident 42'", name, example_id);
    return as_admin_action(with_saga(add_subcommand(*saga, context, name, help, example, run)), context);
  };
  add_action("pause", wire::SagaAction::pause, "Pause a saga; its deadline still applies", "Saga paused.");
  add_action("resume", wire::SagaAction::resume, "Resume a paused saga", "Saga resumed.");
  add_action("retry", wire::SagaAction::retry_now, "Retry failed steps immediately", "Retry scheduled.");
  add_action("abort", wire::SagaAction::abort,
             "Abort a saga that has not reached its pivot and compensate its steps", "Saga aborted.");
  add_action("force", wire::SagaAction::force, "Terminate a saga without compensation", "Saga terminated.");
  CLI::App* skip_command =
      add_action("skip", wire::SagaAction::skip, "Mark a step as completed after performing it manually",
                 "Step skipped.");
  skip_command->add_option("step", flags->step, "Step name")->required()->option_text("STEP");
  skip_command->add_option("--result", flags->output, "JSON output of the step, for use by later steps");
  skip_command->add_flag("--compensated", flags->compensated,
                         "Mark a step of an aborted saga as compensated instead");
}

}  // namespace vow::cli
