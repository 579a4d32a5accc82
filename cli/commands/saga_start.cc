// vow saga start|validate|signal
#include <algorithm>
#include <chrono>
#include <memory>
#include <optional>
#include <thread>

#include <fmt/format.h>

#include "cli/client/ids.h"
#include "cli/client/routing.h"
#include "cli/commands/commands.h"
#include "cli/commands/flags.h"
#include "cli/format/saga.h"
#include "cli/format/table.h"
#include "cli/format/time.h"
#include "common/base/random.h"
#include "common/base/strings.h"
#include "common/errors/codes.h"
#include "common/json/text.h"
#include "common/types/generated_key.h"
#include "common/types/wire_states.h"
#include "coordinator/state/saga/parser/definition_parser.h"

namespace vow::cli {
namespace {

// A generated key expires ten minutes after its saga, so retries must end well before that.
constexpr std::chrono::milliseconds max_start_retry_time = std::chrono::minutes(5);
constexpr std::string_view standard_input = "-";

struct StartFlags {
  std::string saga;
  std::string input;
  std::string key;
  std::vector<std::string> labels;
  std::string timeout;
  std::string wait_timeout;
  std::string retry_timeout = "5m";
};

struct SignalFlags {
  std::string saga;
  std::string signal;
  std::string body;
  std::string key;
  std::string principal;
};

std::string read_definition(const std::string& file) {
  if (const auto text = read_input(file)) return *text;
  throw CommandFailed({fmt::format("cannot read {}", file), "",
                       "expected a readable file with a saga definition", "", codes::invalid_arguments});
}

// Validates a saga definition offline. Only the coordinator knows the services and the allowed hosts.
Exit validate_definition(const Context& context, const StartFlags& flags) {
  const auto definition =
      sagas::parse_definition(read_definition(flags.saga), std::nullopt, sagas::MissingInput::allow);
  if (!definition) {
    for (const std::string& message : definition.error()) context.report({flags.saga, "", sanitize(message)});
    return Exit::error;
  }
  context.print(json_object({{"valid", true}}),
                fmt::format("Saga definition {} is valid.\n", definition->name));
  return Exit::ok;
}

bool is_transient_saga_failure(const CommandFailed& failed, bool may_have_effect) {
  if (failed.exit() == Exit::unknown) return true;

  const std::string& code = failed.diagnostic().code;
  if (code == codes::no_node_reachable) return may_have_effect;  // no node is reachable
  return code == codes::api_not_leader || code == codes::api_not_ready || code == codes::api_overloaded;
}

// Repeats an idempotent call until `deadline` while it fails transiently, and reports the first failure. An
// unreachable cluster is a final error, unless `may_have_effect`: an earlier request may have started the
// saga.
template <class Call>
auto retry_saga_call(const Context& context, std::chrono::steady_clock::time_point deadline,
                     bool may_have_effect, const std::string& remedy, const Call& call) {
  constexpr std::chrono::milliseconds first_backoff{50};
  for (auto backoff = first_backoff;; backoff = std::min(2 * backoff, 20 * first_backoff)) {
    try {
      return call();
    } catch (const CommandFailed& failed) {
      Diagnostic diagnostic = failed.diagnostic();
      may_have_effect = may_have_effect || failed.exit() == Exit::unknown;
      const bool is_transient = is_transient_saga_failure(failed, may_have_effect);
      if (!is_transient || std::chrono::steady_clock::now() + backoff > deadline) {
        if (!may_have_effect) throw;
        diagnostic.remedy = remedy;
        throw CommandFailed(diagnostic, Exit::unknown);
      }
      if (backoff == first_backoff) context.report({"retrying", "", diagnostic.cause});
    }
    std::this_thread::sleep_for(backoff);
  }
}

// Returns the saga's details, or only its outcome if the leader no longer has them in memory.
wire::SagaInfo saga_details(const Client& client, const wire::SagaStatus& status) {
  wire::ShowSagaRequest request;
  request.saga = status.saga;

  try {
    return client.call_leader("cannot show the saga", calls::show_saga, request).body;
  } catch (const CommandFailed&) {
    wire::SagaInfo outcome;
    outcome.saga = status.saga;
    outcome.state = status.state;
    outcome.reason = status.reason;
    if (status.__isset.result) outcome.__set_result(status.result);
    outcome.result_error = status.result_error;
    return outcome;
  }
}

Exit wait_for_saga(const Context& context, const Client& client, wire::SagaStatus status,
                   std::chrono::milliseconds timeout) {
  const auto deadline = std::chrono::steady_clock::now() + timeout;
  wire::AwaitSagaRequest poll;
  poll.saga = status.saga;
  const auto poll_once = [&] {
    const auto remaining =
        std::chrono::duration_cast<std::chrono::milliseconds>(deadline - std::chrono::steady_clock::now());
    poll.wait_ms = static_cast<std::int32_t>(std::clamp<std::int64_t>(remaining.count(), 0, 10'000));
    return client.call_leader("cannot query saga " + poll.saga, calls::await_saga, poll).body;
  };

  const std::string remedy = "The saga has started. See: vow saga show " + poll.saga;
  while (is_unfinished_saga(status.state) && std::chrono::steady_clock::now() < deadline) {
    status = retry_saga_call(context, deadline, /*may_have_effect=*/true, remedy, poll_once);
  }

  status.saga = poll.saga;
  const wire::SagaInfo saga = saga_details(client, status);
  context.print(parse_json(api::to_json(saga)), describe_saga(saga, now_ms(), context.color));
  if (is_unfinished_saga(saga.state)) return Exit::unknown;
  return saga.state == name(wire::SagaState::completed) ? Exit::ok : Exit::degraded;
}

std::string generate_start_key(std::uint32_t cluster_id) {
  return format_generated_key(cluster_id, random_seed(), random_seed());
}

// Returns the request without its key.
wire::StartSagaRequest make_start_request(const StartFlags& flags) {
  wire::StartSagaRequest request;
  const bool is_name = flags.saga != standard_input && sagas::is_valid_name(flags.saga);
  request.saga = is_name ? json::quote(flags.saga) : checked_json("the file", read_definition(flags.saga));

  if (!flags.input.empty()) request.__set_input(checked_json("--input", flags.input));
  request.labels = flags.labels;
  if (!flags.timeout.empty()) {
    request.__set_timeout_ms(parse_duration_flag("--timeout", flags.timeout).count());
  }
  return request;
}

Exit start_saga(const Context& context, const StartFlags& flags) {
  wire::StartSagaRequest request = make_start_request(flags);
  const auto retry_time =
      std::min(parse_duration_flag("--retry-timeout", flags.retry_timeout), max_start_retry_time);
  std::optional<std::chrono::milliseconds> wait_time;
  if (!flags.wait_timeout.empty()) wait_time = parse_duration_flag("--wait", flags.wait_timeout);

  // Generate a key if the user gave none, so that a retry cannot start a second saga.
  request.generated_key = flags.key.empty();
  const Placement placed =
      request.generated_key ? place_new_work(context) : Placement{route_by_key(context, flags.key)};
  request.__set_key(request.generated_key ? generate_start_key(placed.cluster_id) : flags.key);

  const Client client = placed.cluster.client();
  const auto start = [&] {
    return client.call("cannot start the saga " + flags.saga, calls::start_saga, request);
  };
  const std::string remedy = "The saga may have started. See: vow saga list --key " + sanitize(request.key);
  const auto deadline = std::chrono::steady_clock::now() + retry_time;
  const auto started = retry_saga_call(context, deadline, /*may_have_effect=*/false, remedy, start);

  // Report a duplicate only for the user's own key. With a generated key, it is a retry by this command.
  const bool is_repeated = started->duplicate && !request.generated_key;
  const std::string repeated = fmt::format("Saga {} was already started with this key", started->saga);
  if (wait_time) {
    if (is_repeated && !context.as_json()) context.out << repeated << ".\n";
    return wait_for_saga(context, client, started.body, *wait_time);
  }
  const std::string outcome =
      is_repeated ? repeated + ", and is " + sanitize(started->state) : "Saga " + started->saga + " started";
  context.print(started.json, fmt::format("{}. See: vow saga show {}\n", outcome, started->saga));
  return Exit::ok;
}

Reply<wire::SignalResponse> send_signal(const Context& context, const SignalFlags& flags) {
  const std::string error_prefix = fmt::format("cannot send the signal {} to {}", flags.signal, flags.saga);
  const auto send = [&](const Context& cluster, auto call, auto request) {
    request.signal = flags.signal;
    if (!flags.body.empty()) request.__set_body(checked_json("--body", flags.body));
    return cluster.client().call(error_prefix, call, request);
  };

  if (flags.key.empty()) {
    const auto [id, owner] = resolve_saga_id(context, flags.saga, IdUse::admin_action);
    wire::SignalSagaRequest by_id;
    by_id.saga = id;
    return send(owner, calls::signal_saga, by_id);
  }

  wire::SignalSagaByKeyRequest by_key;
  by_key.saga_name = flags.saga;
  by_key.key = flags.key;
  if (!flags.principal.empty()) by_key.__set_principal(flags.principal);
  return send(route_by_key(context, flags.key), calls::signal_saga_by_key, by_key);
}

const char* describe_signal_result(wire::SignalResult::type result) {
  switch (result) {
    case wire::SignalResult::accepted:
      return "Signal accepted.";
    case wire::SignalResult::duplicate:
      return "Signal ignored: the saga has already accepted a signal with this name.";
    case wire::SignalResult::timed_out:
      return "Signal ignored: the step that waited for it has timed out.";
    case wire::SignalResult::saga_finished:
      break;
  }
  return "Signal ignored: the saga has finished, was aborted or never existed.";
}

Exit signal_saga(const Context& context, const SignalFlags& flags) {
  const auto reply = send_signal(context, flags);
  context.print(reply.json, fmt::format("{} See: vow saga show {}\n", describe_signal_result(reply->result),
                                        sanitize(reply->saga)));
  return reply->result == wire::SignalResult::accepted ? Exit::ok : Exit::degraded;
}

void add_signal_subcommand(CLI::App& group, Context& context) {
  const auto flags = std::make_shared<SignalFlags>();
  CLI::App* command = subcommand_adder(group, context, flags)(
      "signal", "Send a signal to a saga (exit 2 if it is a duplicate or too late)",
      "vow saga signal approval decision --key o-17 --body '{\"approved\": true}'", signal_saga);

  command->add_option("saga", flags->saga, "Saga ID or a unique suffix; with --key, the saga's name")
      ->required()
      ->option_text("SAGA");
  command->add_option("signal", flags->signal, "Signal name")->required()->option_text("SIGNAL");
  command->add_option("--body", flags->body, "JSON output of the step that waits for the signal");

  CLI::Option* key =
      command->add_option("--key", flags->key, "Idempotency key with which the saga was started");
  command
      ->add_option("--principal", flags->principal,
                   "Principal that started the saga, such as cert:orders (default: the caller)")
      ->needs(key);
}

}  // namespace

void add_saga_starts(CLI::App& group, Context& context) {
  const auto flags = std::make_shared<StartFlags>();
  const auto add_command = subcommand_adder(group, context, flags);

  CLI::App* start =
      add_command("start", "Start a saga (see docs/develop/sagas.md)",
                  "vow saga start trip.json --key t-17 --input '{\"city\": \"Oslo\"}'", start_saga);
  start
      ->add_option("saga", flags->saga,
                   "Path of a JSON definition, which must contain '.' or '/'; '-' for standard input; or "
                   "the name of a saga as code")
      ->required()
      ->option_text("FILE|NAME");
  start->add_option("--input", flags->input,
                    "JSON input for the steps; overrides the input in the definition");
  start->add_option("--key", flags->key, "Idempotency key; repeating the command returns the first saga");
  start->add_option("--label", flags->labels, "Label for searching, such as order=4711; repeatable")
      ->allow_extra_args(false)
      ->option_text("NAME=VALUE");
  start->add_option("--timeout", flags->timeout,
                    "Time after which the saga aborts; overrides the timeout in the definition");
  start->add_option("--wait", flags->wait_timeout,
                    "Wait up to this long for the saga to finish (exit 0 if completed, 2 if compensated or "
                    "forced, 3 if unfinished)");
  start->add_option("--retry-timeout", flags->retry_timeout,
                    "Retry transient failures of the start for this long (default and maximum: 5m)");

  add_command("validate", "Validate a saga definition offline", "vow saga validate trip.json",
              validate_definition)
      ->add_option("file", flags->saga, "Path of a JSON definition, or '-' for standard input")
      ->required()
      ->option_text("FILE");
  add_signal_subcommand(group, context);
}

}  // namespace vow::cli
