// Targets for JSON, saga definitions, propagation headers, the configuration file and identifiers.
#include <algorithm>

#include "common/base/endpoint.h"
#include "common/base/units.h"
#include "common/json/json.h"
#include "coordinator/server/config/config.h"
#include "coordinator/server/config/config_keys.h"
#include "coordinator/state/machine/command.h"
#include "coordinator/state/saga/inputs.h"
#include "coordinator/state/saga/outputs.h"
#include "coordinator/state/saga/parser/definition_parser.h"
#include "coordinator/state/saga/quota.h"
#include "participant-sdk/cpp/propagation/context.h"
#include "tests/fuzz/sample_calls.h"
#include "tests/fuzz/target.h"

namespace vow::fuzz {
namespace {

// Returns true if `text` parses. The printed form of its value must then parse to the same value.
bool survives_printing(std::string_view text, auto parse, auto print) {
  const auto value = parse(text);
  if (!value) return false;
  const std::string& printed = print(*value);
  VOW_CHECK(parse(printed) == value, "{} is printed as {}", vow::quoted(text), vow::quoted(printed));
  return true;
}

// Executes the tasks of a saga until it ends or blocks, and aborts it after `steps` steps if it can.
void execute_saga(const sagas::Definition& definition, const std::string& body, std::size_t steps) {
  sagas::Saga saga(definition, 0);
  for (const sagas::Step& step : definition.steps) {
    if (step.kind == sagas::StepKind::wait_for && steps > 1) (void)saga.signal({step.signal, body}, {});
  }
  while (!saga.tasks().empty()) {
    if (steps-- == 0 && saga.abort({})) continue;
    const sagas::Task task = saga.tasks().front();
    const sagas::Step& step = definition.steps[task.step];
    if (saga.step_state(task.step) == sagas::StepState::blocked) return;
    if (const auto due_ms = saga.timer_ms(task.step)) {
      VOW_CHECK(saga.fire_timer(task.step, {*due_ms}), "the saga rejects its own timer");
      continue;
    }
    (void)sagas::resolve_input(saga, task.step);
    (void)sagas::is_rejected(step, body);
    if (const auto request = sagas::resolve_request(saga, task, {"id", "id/step"})) {
      const std::string_view call = step.call_of(task.compensation);
      VOW_CHECK(sagas::service_name(request->call) == sagas::service_name(call) || !sagas::is_http_call(call),
                "a placeholder changes the host");
      VOW_CHECK(is_printable(request->call), "a placeholder splits the request line");
      for (const sagas::Header& header : request->headers)
        VOW_CHECK(is_printable(header.value), "a placeholder splits a header");
    }
    VOW_CHECK(task.compensation ? saga.compensate_step(task.step)
                                : saga.complete_step(task.step, sagas::select_output(step, body)),
              "the saga rejects its own task");
  }
  if (definition.on_end) (void)sagas::end_notification(saga, "id", saga.result());
}

// Returns the effective configuration as TOML, or nullopt if it is invalid.
std::optional<std::string> effective_toml(std::string_view text) {
  config::ParsedSettings parsed = config::parse_config_file(text, "vow.toml");
  // Without TLS or this setting, the validation would look up the listen addresses in the DNS.
  const auto certificate = std::ranges::find(parsed.settings, "tls.cert_file", &config::RawSetting::key);
  if (certificate == parsed.settings.end() || certificate->value.empty())
    parsed.settings.push_back({"node.insecure", "true", "--insecure"});
  const auto effective = config::resolve(parsed.settings);
  if (!parsed.errors.empty() || !effective) return std::nullopt;
  std::string toml;
  for (const config::RawSetting& setting : effective->settings)
    if (setting.origin != "default") toml += config::to_toml(setting.key, setting.value) + "\n";
  return toml;
}

}  // namespace

// Saga inputs and step outputs are stored in their compact form, and parsed again later.
bool run_json(std::string_view input) {
  const auto compact = [](std::string_view text) {
    const auto value = json::Text::parse(text);
    return value ? std::optional(value->compact()) : std::nullopt;
  };
  const auto convert = [](std::string_view text) {
    const auto value = json::Text::parse(text);
    return value ? std::optional(json::print(json::to_ordered_value(*value))) : std::nullopt;
  };
  return survives_printing(input, compact, std::identity()) &&
         survives_printing(input, convert, std::identity());
}

Inputs json_seeds() {
  return {R"({"a":[1,-2,18446744073709551615,0.5,1e3,true,null,{}],"b\n":"\u00e4\ud83d\ude00\"\\/"})",
          "\"\xc3\xa4\""};
}

// The first part of the input is a definition, and the last one is the output of each step.
bool run_saga_definition(std::string_view input) {
  const std::vector<std::string_view> parts = split_parts(input);
  const auto definition = sagas::parse_definition(parts.front());
  if (!definition) return false;
  machine::Decide decide;
  decide.sagas.push_back({{}, *definition, 0});
  VOW_CHECK(machine::decode(machine::encode(decide)) == machine::Command(decide), "the round trip differs");
  for (const std::size_t steps : {std::size_t{1}, sagas::max_steps})
    execute_saga(*definition, std::string(parts.back()), steps);
  return true;
}

Inputs saga_definition_seeds() {
  const std::string control_flow =
      R"({"name":"a","input":{"id":"x/y","n":1.5e2},"result":["$.steps.v"],"on_end":"PUT http://h/{$.input.id}","steps":[)"
      R"({"name":"h","http":{"service":"s","path":"/{$.input.id}","query":{"q":"$.input.n"},"body":"$.saga.id",)"
      R"("headers":{"x-a":"{$.step.key}"},"timeout":"1s","reject_on":[409]},"in_doubt":"repeat","output":["a.0"],)"
      R"("reject_when":{"path":"$.output.b","present":true},"compensate":{"url":"http://h/{$.output.a.0}"}},)"
      R"({"name":"w","when":{"path":"$.input.n","at_least":150},"wait_for":{"timeout":"1h","default":null}},)"
      R"({"name":"s","sleep":{"until":"2030-01-31T12:00:00.5+01:00"}},{"name":"v","value":"$.steps.w"}]})";
  return {
      join_parts({control_flow, R"({"a":["b"]})"}),
      join_parts({std::string(sample_saga), R"({"price":[1,{"a":"b"}]})"}),
      R"({"name":"a","steps":[{"name":"b","call":"GET http://c/","compensate":"none","input":"$.input"}]})"};
}

// The input is tried as `vow-context` and as `vow-branches`.
bool run_propagation(std::string_view input) {
  const auto parse_context = [](std::string_view text) {
    auto context = sdk::parse_context(text);
    if (context && context->start_time_ms == 0)
      context->held_resources.clear();  // unused without a start time
    return context;
  };
  const auto parse_branches = [](std::string_view text) { return sdk::parse_branches(text, "xid"); };
  const auto encode = [](const auto& value) { return sdk::encode(value); };
  return survives_printing(input, parse_context, encode) || survives_printing(input, parse_branches, encode);
}

Inputs propagation_seeds() {
  const std::string xid(sample_xid);
  return {sdk::encode(sdk::Context{xid}),
          sdk::encode(sdk::Context{xid, 0xabc, 1'700'000'000'000, {"db", "a, b"}}), "1", "1.a.17,1.-b_0.0"};
}

bool run_configuration(std::string_view input) {
  return survives_printing(input, effective_toml, std::identity());
}

Inputs configuration_seeds() {
  Inputs seeds{
      "[tls]\nca_file = 'a'\ncert_file = 'b'\nkey_file = \"\\u00e4\" # c\n[delivery.policy]\n\"d b\" = "
      "'random'\n",
      "[services.pay]\nurl = 'https://pay/v1'\nheader_env.x-key = 'KEY'\nmax_concurrent_requests = 4\n",
      "cluster = {initial = ['127.0.0.1:7401', '[::1]:7401', 'node:7401']}\n"};
  for (const config::Key& key : config::config_keys())
    seeds.push_back(config::to_toml(std::string(key.name), std::string(key.default_value)));
  return seeds;
}

// The input is tried as each kind of short value in requests, flags and environment variables.
bool run_identifier(std::string_view input) {
  const std::string sanitized = sanitize_utf8(input);
  VOW_CHECK(sanitize_utf8(sanitized) == sanitized && is_printable(vow::quoted(input)), "unsafe for display");
  const auto print = [](const auto& value) { return to_string(value); };
  const bool results[] = {survives_printing(input, txn::parse_xid, print),
                          survives_printing(input, sagas::parse_saga_id, print),
                          survives_printing(input, txn::BranchName::parse,
                                            [](const auto& name) { return std::string(name.view()); }),
                          survives_printing(input, parse_duration_ms, format_duration),
                          survives_printing(input, parse_size_bytes, format_size),
                          survives_printing(input, parse_endpoints, print),
                          parse_client_addresses(input).ok(),
                          access::is_principal(input)};
  return std::ranges::count(results, true) > 0;
}

Inputs identifier_seeds() {
  return {std::string(sample_xid), std::string(sample_xid) + ".15", "-0_12", "250ms", "64MiB",
          "a:1, [::1]:7400",       "vow://a:7400,http://b",         "cert:a"};
}

}  // namespace vow::fuzz
