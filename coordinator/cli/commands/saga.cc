// vow saga start|validate|list|show|pause|resume|retry|turn-back|skip|force
#include "coordinator/cli/format/saga.h"

#include <algorithm>
#include <chrono>
#include <fstream>
#include <memory>
#include <sstream>

#include <Poco/JSON/Array.h>
#include <fmt/ostream.h>

#include "coordinator/cli/commands.h"
#include "coordinator/cli/commands/history_query.h"
#include "coordinator/cli/flags.h"
#include "coordinator/cli/format/table.h"
#include "coordinator/common/base/units.h"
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
  std::uint64_t limit = 100;
};

std::string path_of(const SagaFlags& flags) { return "/v1/sagas/" + escaped(flags.saga); }

Poco::Dynamic::Var json_given(const char* flag, const std::string& text) {
  if (const auto value = json::parse_value(text)) return *value;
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
    fmt::print(context.out, "Nothing is wrong with the steps of {}.\n", list->name);
    return Exit::ok;
  } else {
    mistakes = list.error();
  }
  for (const std::string& each : mistakes) fmt::print(context.err, "{}: {}\n", flags.file, cleaned(each));
  return Exit::error;
}

Exit wait_for_end(const Context& context, const std::string& saga, std::chrono::milliseconds at_most) {
  using Clock = std::chrono::steady_clock;
  constexpr std::chrono::milliseconds one_question{10'000};
  const std::string what = fmt::format("cannot ask for saga {}", saga);
  const auto until = Clock::now() + at_most;
  std::string state;
  do {
    const auto left = std::chrono::duration_cast<std::chrono::milliseconds>(until - Clock::now());
    const auto wait = std::clamp(left, std::chrono::milliseconds(0), one_question);
    state = context.client()
                .get_from_leader(what, fmt::format("/v1/sagas/{}/end?wait_ms={}", saga, wait.count()))
                .json.text("state");
  } while ((state == "running" || state == "compensating") && Clock::now() < until);
  const Json shown = context.client().get_from_leader(what, "/v1/sagas/" + saga).json;
  context.out << (context.as_json() ? shown.pretty() + "\n" : describe_saga(shown, now_ms(), context.colour));
  if (shown.number("ended_ms") == 0) return Exit::unknown;
  return shown.text("state") == "done" ? Exit::ok : Exit::degraded;
}

// A transaction without branches, with which the saga begins. If its answer is lost, asking again does no harm.
Exit start(const Context& context, const SagaFlags& flags) {
  JsonObject saga = json_object();
  saga.set("saga", json_given("the file", content_of(flags.file)));
  if (!flags.input.empty()) saga.set("input", json_given("--input", flags.input));
  const std::string what = fmt::format("cannot start the saga of {}", flags.file);
  JsonObject begin = json_object();
  begin.set("timeout_s", 60);
  const std::string xid = context.client().send(what, "POST", "/v1/transactions", begin).json.text("xid");
  Poco::JSON::Array::Ptr sagas = new Poco::JSON::Array;
  sagas->add(Poco::JSON::Object::Ptr(new Poco::JSON::Object(saga)));
  JsonObject commit = json_object();
  commit.set("preparations", Poco::JSON::Array::Ptr(new Poco::JSON::Array));
  commit.set("sagas", sagas);
  const Json answer =
      context.client().send(what, "POST", fmt::format("/v1/transactions/{}/commit", xid), commit).json;
  const std::string verdict = answer.text("verdict");
  if (verdict != "committed") {
    fmt::print(context.err, "vow: saga {} is not known to have begun ({}): see `vow saga show {}`\n", xid,
               verdict, xid);
    return Exit::unknown;
  }
  if (!flags.patience.empty()) return wait_for_end(context, xid, duration_of("--wait", flags.patience));
  if (context.as_json())
    context.out << "{\"saga\": \"" << xid << "\"}\n";
  else
    fmt::print(context.out, "Saga {} has begun. See: vow saga show {}\n", xid, xid);
  return Exit::ok;
}

Exit list(const Context& context, const SagaFlags& flags) {
  std::string query = fmt::format("?limit={}", flags.limit);
  if (!flags.state.empty()) query += "&state=" + escaped(flags.state);
  if (!flags.name.empty()) query += "&name=" + escaped(flags.name);
  const Answered answered = context.client().get_from_leader("cannot list sagas", "/v1/sagas" + query);
  if (context.as_json()) {
    context.out << answered.json.pretty() << "\n";
    return Exit::ok;
  }
  Table table({"SAGA", "NAME", "STATE", "BEGUN", "WAITING FOR"});
  for (const Json& each : answered.json.list("sagas")) {
    const std::uint64_t begun = each.number("begun_ms");
    table.row({each.text("saga"), each.text("name"), each.truth("paused") ? "paused" : each.text("state"),
               about(now_ms() > begun ? now_ms() - begun : 0) + " ago", each.text("waiting_for")});
  }
  context.out << (table.is_empty() ? "No saga fits.\n" : table.text(context.colour));
  return Exit::ok;
}

// The leader knows how far it is; the history has its attempts, and sagas that ended long ago.
Exit show(const Context& context, const SagaFlags& flags) {
  const Json saga = find_also_in_past(context, wire::Kind::saga, flags.saga, path_of(flags),
                                      [](const Json&) { return false; });
  context.out << (context.as_json() ? saga.pretty() + "\n" : describe_saga(saga, now_ms(), context.colour));
  return Exit::ok;
}

Exit act(const Context& context, const SagaFlags& flags, const std::string& act, const char* done) {
  JsonObject body = context.word(act + " a saga");
  body.set("act", act);
  if (!flags.step.empty()) body.set("step", flags.step);
  if (!flags.output.empty()) body.set("output", json_given("--returns", flags.output));
  if (flags.undone) body.set("undone", true);
  const Answered answered = context.client().send(fmt::format("cannot {} saga {}", act, flags.saga), "POST",
                                                  path_of(flags) + "/act", body);
  if (context.as_json())
    context.out << answered.json.pretty() << "\n";
  else
    fmt::print(context.out, "{} See: vow saga show {}\n", done, flags.saga);
  return Exit::ok;
}

}  // namespace

void add_sagas(CLI::App& app, Context& context) {
  CLI::App* saga = add_group(app, "saga", "Sagas: work in steps, each with a compensation");
  const auto flags = std::make_shared<SagaFlags>();
  const auto verb = [&](const char* name, const char* help, const std::string& example,
                        std::function<Exit()> run) {
    CLI::App* added = add_verb(*saga, context, name, help, example, std::move(run));
    add_output_flag(*added, context);
    add_at_flag(*added, context);
    return added;
  };
  const auto with_saga = [&](CLI::App* added) {
    added->add_option("saga", flags->saga, "the saga's id")->required()->option_text("SAGA");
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

  const auto acting = [&](const char* name, const char* act_name, const char* help, const char* done) {
    CLI::App* added =
        with_saga(verb(name, help, fmt::format("vow saga {} {} --reason 'printer replaced'", name, some),
                       [&context, flags, act_name, done] { return act(context, *flags, act_name, done); }));
    add_reason_flag(*added, context);
    return added;
  };
  acting("pause", "pause", "Attempts nothing new until the saga is resumed; its deadline stays",
         "It is paused.");
  acting("resume", "resume", "Lets a paused saga go on", "It goes on.");
  acting("retry", "try_again", "Tries again at once what has failed", "It is being tried again.");
  acting("turn-back", "turn_back", "Undoes what was done, if the saga has not reached its pivot",
         "It turns back.");
  acting("force", "force", "Ends a saga as it is, whatever of it is done", "It has ended.");
  CLI::App* skipped = acting("skip", "skip", "Counts a step as done that you have brought about by hand",
                             "The step is skipped.");
  skipped->add_option("step", flags->step, "its name")->required()->option_text("STEP");
  skipped->add_option("--returns", flags->output, "JSON that later steps find as what this one has returned");
  skipped->add_flag(
      "--undone", flags->undone,
      "counts it as undone instead, which you have done by hand, in a saga that has turned back");
}

}  // namespace vow::cli
