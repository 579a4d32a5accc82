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
  throw CommandFailed({fmt::format("{} is no JSON: {}", flag, text), flag,
                       "a text needs quotes of its own: '\"Oslo\"'", "", "VOW-4005"});
}

std::string content_of(const std::string& file) {
  std::ifstream from(file);
  std::stringstream text;
  text << from.rdbuf();
  if (from) return text.str();
  throw CommandFailed({fmt::format("cannot read {}", file), "",
                       "it must be a file with a saga's list of steps", "", "VOW-4005"});
}

// As the coordinator would check it, without asking one.
Exit validate(const Context& context, const SagaFlags& flags) {
  const auto object = json::parse_object(content_of(flags.file));
  std::vector<std::string> mistakes;
  if (!object) {
    constexpr std::string_view subject = "the body";  // of a request
    mistakes.push_back("it" + object.error().substr(subject.size()));
  } else if (const auto list = sagas::read_list(**object)) {
    JsonObject result = json_object();
    result.set("valid", true);
    context.print(result, fmt::format("Nothing is wrong with the steps of {}.\n", list->name));
    return Exit::ok;
  } else {
    mistakes = list.error();
  }
  for (const std::string& each : mistakes) context.report({flags.file, "", cleaned(each)});
  return Exit::error;
}

Exit wait_for_end(const Context& context, const std::string& saga, std::chrono::milliseconds at_most) {
  using Clock = std::chrono::steady_clock;
  const std::string what = fmt::format("cannot ask for saga {}", saga);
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
  return shown->state == "done" ? Exit::ok : Exit::degraded;
}

// A transaction without branches, with which the saga begins. If its answer is lost, asking again does no harm.
Exit start(const Context& context, const SagaFlags& flags) {
  wire::Commit commit;
  wire::NewSaga& saga = commit.sagas.emplace_back();
  saga.saga = checked_json("the file", content_of(flags.file));
  if (!flags.input.empty()) saga.__set_input(checked_json("--input", flags.input));
  const std::string what = fmt::format("cannot start the saga of {}", flags.file);
  const Client client = context.client();
  wire::Begin begin;
  begin.timeout_s = 60;
  commit.xid = client.call(what, calls::begin_transaction, begin)->xid;
  const wire::Verdict::type verdict = client.call(what, calls::commit, commit)->verdict;
  if (verdict != wire::Verdict::committed) {
    throw CommandFailed({fmt::format("saga {0} is not known to have begun ({1}): see `vow saga show {0}`",
                                     commit.xid, to_string(verdict))},
                        Exit::unknown);
  }
  if (!flags.patience.empty())
    return wait_for_end(context, commit.xid, duration_of("--wait", flags.patience));
  wire::Saga started;
  started.saga = commit.xid;
  context.print(parse_json(api::to_json(started)),
                fmt::format("Saga {0} has begun. See: vow saga show {0}\n", commit.xid));
  return Exit::ok;
}

Exit list(const Context& context, const SagaFlags& flags) {
  wire::ListSagas request;
  request.limit = flags.limit;
  if (!flags.state.empty()) request.__set_state(flags.state);
  if (!flags.name.empty()) request.__set_name(flags.name);
  const auto reply = context.client().call_leader("cannot list sagas", calls::list_sagas, request);
  Table table({"SAGA", "NAME", "STATE", "BEGUN", "WAITING FOR"});
  for (const wire::SagaShown& each : reply->sagas)
    table.row(
        {each.saga, each.name, each.paused ? "paused" : each.state, ago(each.begun_ms), each.waiting_for});
  context.print(reply.json, table.is_empty() ? "No saga fits.\n" : table.text(context.colour));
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
  CLI::App* saga = add_group(app, "saga", "Sagas: work in steps, each with a compensation");
  const auto flags = std::make_shared<SagaFlags>();
  const auto verb = [&](const char* name, const char* help, const std::string& example,
                        std::function<Exit()> run) {
    return add_verb(*saga, context, name, help, example, std::move(run));
  };
  const auto with_saga = [&](CLI::App* added) {
    added->add_option("saga", flags->saga, "the saga's ID, or its last characters")
        ->required()
        ->option_text("SAGA");
    return added;
  };
  constexpr const char* some = "0p3k2e00001g8002nq4v6s1f00g000001000000a";

  CLI::App* started = verb("start", "Starts a saga: a list of steps in JSON (docs/guide/sagas.md)",
                           "vow saga start trip.json --input '{\"city\": \"Oslo\"}'",
                           [&context, flags] { return start(context, *flags); });
  started->add_option("file", flags->file, "the list")->required()->option_text("FILE");
  started->add_option("--input", flags->input,
                      "JSON to which the steps may refer, in the place of the list's own");
  started->add_option("--wait", flags->patience,
                      "waits for its end, for so long at most; then the exit status is 0 if it is done, 2 if "
                      "it was undone, 3 if it has not ended");

  CLI::App* validated =
      add_verb(*saga, context, "validate", "Says what is wrong with a list of steps, without a coordinator",
               "vow saga validate trip.json", [&context, flags] { return validate(context, *flags); });
  validated->add_option("file", flags->file, "the list")->required()->option_text("FILE");

  CLI::App* listed =
      verb("list", "Lists sagas that run, then those that have ended lately",
           "vow saga list --state compensating", [&context, flags] { return list(context, *flags); });
  listed->add_option("--state", flags->state, "only these: running, compensating, done, compensated, forced");
  listed->add_option("--name", flags->name, "only those of this name");
  listed->add_option("--limit", flags->limit, "at most so many (100)");

  with_saga(verb("show", "Says how far a saga is, what it waits for, and why",
                 fmt::format("vow saga show {}", some), [&context, flags] { return show(context, *flags); }));

  const auto acting = [&](const char* name, wire::SagaAct::type action, const char* help, const char* done) {
    CLI::App* added = with_saga(
        verb(name, help, fmt::format("vow saga {} {} --reason 'printer replaced'", name, some),
             [&context, flags, name, action, done] { return act(context, *flags, name, action, done); }));
    return as_admin_action(added, context);
  };
  acting("pause", wire::SagaAct::pause, "Attempts nothing new until the saga is resumed; its deadline stays",
         "It is paused.");
  acting("resume", wire::SagaAct::resume, "Lets a paused saga go on", "It goes on.");
  acting("retry", wire::SagaAct::try_again, "Tries again at once what has failed",
         "It is being tried again.");
  acting("abort", wire::SagaAct::turn_back, "Undoes what was done, if the saga has not reached its pivot",
         "It turns back.");
  acting("force", wire::SagaAct::force, "Ends a saga as it is, whatever of it is done", "It has ended.");
  CLI::App* skipped =
      acting("skip", wire::SagaAct::skip, "Counts a step as done that you have brought about by hand",
             "The step is skipped.");
  skipped->add_option("step", flags->step, "its name")->required()->option_text("STEP");
  skipped->add_option("--result", flags->output, "JSON that later steps find as what this one has returned");
  skipped->add_flag(
      "--compensated", flags->undone,
      "counts it as undone instead, which you have done by hand, in a saga that has turned back");
}

}  // namespace vow::cli
