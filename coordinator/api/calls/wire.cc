#include "coordinator/api/calls/wire.h"

#include <fmt/ranges.h>

#include "coordinator/common/base/strings.h"
#include "coordinator/common/json/json.h"
#include "coordinator/state/saga/definition_parser.h"

namespace vow::api {
namespace {

using services::number;

// Display strings are truncated to these sizes.
constexpr std::size_t error_bytes_max = 1000, name_bytes_max = 64, why_bytes_max = 500;
// Limit for all sagas of a transaction, whose record must fit in one log entry.
constexpr std::size_t saga_bytes_max = 512u << 10;

txn::Preparation preparation(const std::string& branch, std::int64_t nonce) {
  return {*txn::BranchName::from(branch), txn::Nonce(static_cast<std::uint64_t>(nonce))};
}

// The wire format identifies a step like a branch. The name holds the saga and the step, and the nonce holds the
// attempt above two flag bits.
constexpr std::uint64_t compensates_bit = 1, was_done_bit = 2, attempt_shift = 2;

txn::Preparation encode_key(const services::WorkKey& key) {
  if (!key.is_step()) return key.preparation();
  const services::StepKey& step = key.step();
  return {sagas::branch_of({step.saga, step.step}),
          txn::Nonce(std::uint64_t{step.attempt} << attempt_shift | (step.was_done ? was_done_bit : 0) |
                     (step.compensates ? compensates_bit : 0))};
}

// Returns a branch key unless `encoded` is exactly the encoding of a step, so a malformed key matches no step.
services::WorkKey decode_key(const txn::Preparation& encoded) {
  if (!encoded.branch.is_saga_step()) return encoded;
  const sagas::StepName name = sagas::step_named(encoded.branch);
  const std::uint64_t nonce = encoded.nonce.value();
  const services::StepKey step{.saga = static_cast<std::uint8_t>(name.nth_saga),
                               .step = static_cast<std::uint16_t>(name.step),
                               .attempt = static_cast<std::uint32_t>(nonce >> attempt_shift),
                               .compensates = (nonce & compensates_bit) != 0,
                               .was_done = (nonce & was_done_bit) != 0};
  if (encode_key(step) != encoded) return encoded;
  return step;
}

Result<sagas::Definition, std::string> read_saga(const wire::NewSaga& from) {
  auto object = json::parse_object(from.saga);
  if (!object) return Failure{object.error()};
  if (from.__isset.input) {
    const auto input = json::parse_value(from.input);
    if (!input) return Failure{"the input is not valid JSON: " + vow::quoted(from.input)};
    (*object)->set("input", *input);
  }
  auto definition = sagas::read_list(**object, static_cast<std::uint64_t>(from.owner));
  if (!definition) return Failure{fmt::format("{}", fmt::join(definition.error(), "; "))};
  return *std::move(definition);
}

}  // namespace

txn::Xid xid_in(const std::string& text) { return txn::parse_xid(text).value_or(txn::Xid()); }
txn::SessionNumber session_in(std::int64_t number) {
  return txn::SessionNumber(static_cast<std::uint64_t>(number));
}

Result<txn::Vote, std::string> from_wire(wire::Vote& from) {
  return txn::Vote{.xid = xid_in(from.xid),
                   .preparation = preparation(from.branch, from.nonce),
                   .resource = std::move(from.resource),
                   .ballot = static_cast<txn::Ballot>(from.ballot),
                   .session = session_in(from.session),
                   .enlistment = static_cast<std::uint64_t>(from.enlistment)};
}

Result<txn::Enlistment, std::string> from_wire(wire::Enlistment& from) {
  return txn::Enlistment{.xid = xid_in(from.xid),
                         .branch = *txn::BranchName::from(from.branch),
                         .resource = std::move(from.resource),
                         .session = session_in(from.session),
                         .enlistment = static_cast<std::uint64_t>(from.enlistment)};
}

Result<services::Commit, std::string> from_wire(wire::Commit& from) {
  services::Commit to{.xid = xid_in(from.xid),
                      .named = {},
                      .wait_finished_ms = static_cast<std::uint32_t>(from.wait_finished_ms),
                      .name = from.name.substr(0, name_bytes_max)};
  to.named.reserve(from.preparations.size());
  for (const wire::Preparation& each : from.preparations)
    to.named.push_back(preparation(each.branch, each.nonce));
  if (from.__isset.step) {
    const txn::BranchName branch = *txn::BranchName::from(from.step.branch);
    if (!branch.is_saga_step())
      return Failure{"step.branch: expected the branch from a step command, got " +
                     vow::quoted(from.step.branch)};
    const sagas::StepName name = sagas::step_named(branch);
    to.step = {
        {xid_in(from.step.xid), name.nth_saga}, {name.step, from.step.undoes}, from.step.output, to.xid};
  }
  std::size_t bytes = 0;
  for (const wire::NewSaga& each : from.sagas) {
    auto saga = read_saga(each);
    if (!saga) return Failure{fmt::format("sagas[{}]: {}", to.sagas.size(), saga.error())};
    bytes += to.sagas.emplace_back(*std::move(saga)).bytes();
  }
  if (bytes <= saga_bytes_max) return to;
  return Failure{
      fmt::format("sagas: total size of {} bytes exceeds the limit of {}", bytes, saga_bytes_max)};
}

Result<services::Rollback, std::string> from_wire(wire::Rollback& from) {
  return services::Rollback{.xid = xid_in(from.xid),
                            .wait_finished_ms = static_cast<std::uint32_t>(from.wait_finished_ms),
                            .name = from.name.substr(0, name_bytes_max),
                            .why = from.why.substr(0, why_bytes_max)};
}

Result<Question, std::string> from_wire(wire::Question& from) {
  if (from.__isset.branch != from.__isset.nonce)
    return Failure{fmt::format("{}: expected both branch and nonce, or neither, got only the other",
                               from.__isset.branch ? "nonce" : "branch")};
  return Question{
      .xid = xid_in(from.xid),
      .of = from.__isset.branch ? std::optional(preparation(from.branch, from.nonce)) : std::nullopt,
      .asker = from.involved ? txn::Asker::involved : txn::Asker::watcher};
}

Result<services::Poll, std::string> from_wire(wire::Poll& from) {
  return services::Poll{.session = session_in(from.session),
                        .commands_max = static_cast<std::uint32_t>(from.commands_max),
                        .wait_ms = static_cast<std::uint32_t>(from.wait_ms)};
}

Result<Reports, std::string> from_wire(wire::Reports& from) {
  Reports to{.session = session_in(from.session), .reports = {}};
  to.reports.reserve(from.reports.size());
  for (wire::Report& each : from.reports) {
    to.reports.push_back({.xid = xid_in(each.xid),
                          .key = decode_key(preparation(each.preparation.branch, each.preparation.nonce)),
                          .action = static_cast<txn::Action>(each.action),
                          .done = each.done,
                          .error = each.error.substr(0, error_bytes_max),
                          .elsewhere = each.elsewhere,
                          .refused = each.refused,
                          .output = std::move(each.output)});
  }
  return to;
}

wire::Polled to_wire(const services::Polled& from) {
  wire::Polled to;
  to.clock_ms = number(from.clock_ms);
  to.term = number(from.term.value());
  to.commands.reserve(from.commands.size());
  for (const services::Command& each : from.commands) {
    wire::Command& command = to.commands.emplace_back();
    command.action = static_cast<wire::Action::type>(each.action);
    command.xid = to_string(each.xid);
    const txn::Preparation key = encode_key(each.key);
    command.preparation.branch = key.branch.view();
    command.preparation.nonce = number(key.nonce.value());
    command.resource = each.resource;
    command.attempt = static_cast<std::int32_t>(each.attempt & 0x7fffffff);
    if (!each.step) continue;
    command.__isset.step = true;
    command.step.saga = each.step->saga;
    command.step.name = each.step->name;
    command.step.input = each.step->input;
    command.step.may_refuse = each.step->may_refuse;
    command.step.may_be_undone = each.step->may_be_undone;
    command.step.by_hand = each.step->by_hand;
    if (each.step->output) command.step.__set_output(*each.step->output);
  }
  return to;
}

}  // namespace vow::api
