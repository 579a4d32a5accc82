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
  std::string patience;
  bool undone = false;
  std::int32_t limit = 100;
};

std::string checked_json(const char* flag, const std::string& text) {
  if (json::parse_value(text)) return text;
  throw CommandFailed({fmt::format("{} is not valid JSON: {}", flag, text), flag,
                       "a JSON string needs its own quotes, as in '\"Oslo\"'", "", "VOW-4005"});
}

std::string content_of(const std::string& file) {
  std::ifstream from(file);
  std::stringstream text;
  text << from.rdbuf();
  if (from) return text.str();
  throw CommandFailed({fmt::format("cannot read {}", file), "",
                       "expected a readable file with a saga definition", "", "VOW-4005"});
}

// Validates a saga definition offline, with the same rules as the coordinator.
Exit validate(const Context& context, const SagaFlags& flags) {
  const auto object = json::parse_object(content_of(flags.file));
  std::vector<std::string> mistakes;
  if (!object) {
    constexpr std::string_view subject = "the body";  // the parser's errors refer to a request body
    std::string message = object.error();
    if (const std::size_t position = message.find(subject); position != std::string::npos)
      message.replace(position, subject.size(), "the file");
    mistakes.push_back(message);
  } else if (const auto list = sagas::read_list(**object)) {
    JsonObject result = json_object();
    result.set("valid", true);
    context.print(result, fmt::format("Saga definition {} is valid.\n", list->name));
    return Exit::ok;
  } else {
    mistakes = list.error();
  }
  for (const std::string& each : mistakes) context.report({flags.file, "", cleaned(each)});
  return Exit::error;
}

Exit wait_for_end(const Context& context, const std::string& saga, std::chrono::milliseconds at_most) {
  using Clock = std::chrono::steady_clock;
  const std::string what = fmt::format("cannot query saga {}", saga);
  const Client client = context.client();
  const auto until = Clock::now() + at_most;
  wire::AwaitSaga poll;
  poll.saga = saga;
  std::string state;
  do {
    const auto left = std::chrono::duration_cast<std::chrono::milliseconds>(until - Clock::now());
    poll.wait_ms = static_cast<std::int32_t>(std::clamp<std::int64_t>(left.count(), 0, 10'000));
    state = client.call_leader(what, calls::await_saga, poll)->state;
  } while ((state == "running" || state == "compensating") && Clock::now() < until);
  wire::Saga request;
  request.saga = saga;
  const auto shown = client.call_leader(what, calls::show_saga, request);
  context.print(shown.json, describe_saga(shown.body, now_ms(), context.colour));
  if (shown->ended_ms == 0) return Exit::unknown;
  return shown->state == "completed" ? Exit::ok : Exit::degraded;
}

// Starts the saga by committing a transaction without branches. That commit is idempotent.
Exit start(const Context& context, const SagaFlags& flags) {
  wire::Commit commit;
  wire::NewSaga& saga = commit.sagas.emplace_back();
  saga.saga = checked_json("the file", content_of(flags.file));
  if (!flags.input.empty()) saga.__set_input(checked_json("--input", flags.input));
  const std::string what = fmt::format("cannot start the saga in {}", flags.file);
  const Client client = context.client();
  wire::Begin begin;
  begin.timeout_s = 60;
  commit.xid = client.call(what, calls::begin_transaction, begin)->xid;
  const wire::Verdict::type verdict = client.call(what, calls::commit, commit)->verdict;
  if (verdict != wire::Verdict::committed) {
    throw CommandFailed({fmt::format("cannot confirm that saga {0} started ({1}); see `vow saga show {0}`",
                                     commit.xid, to_string(verdict))},
                        Exit::unknown);
  }
  if (!flags.patience.empty())
    return wait_for_end(context, commit.xid, duration_of("--wait", flags.patience));
  wire::Saga started;
  started.saga = commit.xid;
  context.print(parse_json(api::to_json(started)),
                fmt::format("Saga {0} started. See: vow saga show {0}\n", commit.xid));
  return Exit::ok;
}

Exit list(const Context& context, const SagaFlags& flags) {
  wire::ListSagas request;
  request.limit = flags.limit;
  if (!flags.state.empty()) request.__set_state(flags.state);
  if (!flags.name.empty()) request.__set_name(flags.name);
  const auto reply = context.client().call_leader("cannot list sagas", calls::list_sagas, request);
  Table table({"SAGA", "NAME", "STATE", "STARTED", "BLOCKED ON"});
  for (const wire::SagaShown& each : reply->sagas)
    table.row(
        {each.saga, each.name, each.paused ? "paused" : each.state, ago(each.begun_ms), each.waiting_for});
  context.print(reply.json, table.is_empty() ? "No sagas found.\n" : table.text(context.colour));
  return Exit::ok;
}

Exit show(const Context& context, const SagaFlags& flags) {
  const auto saga = find_saga(context, resolve_saga_id(context, flags.saga, IdUse::query));
  context.print(saga.json, describe_saga(saga.body, now_ms(), context.colour));
  return Exit::ok;
}

Exit act(const Context& context, const SagaFlags& flags, const std::string& subcommand,
         wire::SagaAct::type action, const char* done) {
  auto request = context.admin_request<wire::ActOnSaga>(subcommand + " a saga");
  request.act = action;
  if (!flags.step.empty()) request.__set_step(flags.step);
  if (!flags.output.empty()) request.__set_output(checked_json("--result", flags.output));
  request.undone = flags.undone;
  request.saga = resolve_saga_id(context, flags.saga, IdUse::admin_action);
  const std::string what = fmt::format("cannot {} saga {}", subcommand, request.saga);
  context.print(context.client().call(what, calls::act_on_saga, request).json,
                fmt::format("{} See: vow saga show {}\n", done, request.saga));
  return Exit::ok;
}

}  // namespace

void add_sagas(CLI::App& app, Context& context) {
  CLI::App* saga = add_group(app, "saga", "Start, inspect and manage sagas");
  const auto flags = std::make_shared<SagaFlags>();
  const auto verb = [&](const char* name, const char* help, const std::string& example,
                        std::function<Exit()> run) {
    return add_verb(*saga, context, name, help, example, std::move(run));
  };
  const auto with_saga = [&](CLI::App* added) {
    added->add_option("saga", flags->saga, "Saga ID or a unique suffix")
        ->required()
        ->option_text("SAGA");
    return added;
  };
  constexpr const char* some = "0p3k2e00001g8002nq4v6s1f00g000001000000a";

  CLI::App* started = verb("start", "Start a saga from a JSON definition (see docs/guide/sagas.md)",
                           "vow saga start trip.json --input '{\"city\": \"Oslo\"}'",
                           [&context, flags] { return start(context, *flags); });
  started->add_option("file", flags->file, "Saga definition")->required()->option_text("FILE");
  started->add_option("--input", flags->input,
                      "JSON input for the steps; overrides the input in the definition");
  started->add_option("--wait", flags->patience,
                      "Wait up to this long for the saga to finish (exit 0 if completed, 2 if compensated or "
                      "forced, 3 if unfinished)");

  CLI::App* validated =
      add_verb(*saga, context, "validate", "Validate a saga definition offline",
               "vow saga validate trip.json", [&context, flags] { return validate(context, *flags); });
  validated->add_option("file", flags->file, "Saga definition")->required()->option_text("FILE");

  CLI::App* listed =
      verb("list", "List running and recently finished sagas",
           "vow saga list --state compensating", [&context, flags] { return list(context, *flags); });
  listed->add_option("--state", flags->state, "Filter by state: running, compensating, completed, compensated or forced");
  listed->add_option("--name", flags->name, "Filter by name");
  listed->add_option("--limit", flags->limit, "Maximum number of sagas (default: 100)");

  with_saga(verb("show", "Show a saga's state, steps and errors",
                 fmt::format("vow saga show {}", some), [&context, flags] { return show(context, *flags); }));

  const auto acting = [&](const char* name, wire::SagaAct::type action, const char* help, const char* done) {
    CLI::App* added = with_saga(
        verb(name, help, fmt::format("vow saga {} {} --reason 'incident 42'", name, some),
             [&context, flags, name, action, done] { return act(context, *flags, name, action, done); }));
    return as_admin_action(added, context);
  };
  acting("pause", wire::SagaAct::pause, "Pause a saga; its deadline still applies",
         "Saga paused.");
  acting("resume", wire::SagaAct::resume, "Resume a paused saga", "Saga resumed.");
  acting("retry", wire::SagaAct::try_again, "Retry failed steps immediately",
         "Retry scheduled.");
  acting("abort", wire::SagaAct::turn_back, "Abort a saga that has not reached its pivot and compensate its steps",
         "Saga aborted.");
  acting("force", wire::SagaAct::force, "Terminate a saga without compensation", "Saga terminated.");
  CLI::App* skipped =
      acting("skip", wire::SagaAct::skip, "Mark a step as completed after performing it manually",
             "Step skipped.");
  skipped->add_option("step", flags->step, "Step name")->required()->option_text("STEP");
  skipped->add_option("--result", flags->output, "JSON output of the step, for use by later steps");
  skipped->add_flag(
      "--compensated", flags->undone,
      "Mark a step of an aborted saga as compensated instead");
}

}  // namespace vow::cli
