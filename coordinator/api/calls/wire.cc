#include "coordinator/api/calls/wire.h"

#include <algorithm>
#include <bit>
#include <charconv>

#include <fmt/ranges.h>

#include "common/base/bytes.h"
#include "common/base/strings.h"
#include "common/json/text.h"
#include "common/types/generated_key.h"
#include "common/types/traceparent.h"
#include "coordinator/api/calls/authenticator.h"
#include "coordinator/state/machine/command.h"
#include "coordinator/state/saga/parser/definition_parser.h"

namespace vow::api {
namespace {

using services::number;

// Display strings are truncated to these sizes.
constexpr std::size_t max_error_bytes = 1000;
constexpr std::size_t max_name_bytes = 64;
constexpr std::size_t max_reason_bytes = 500;
// Limit for all sagas of a transaction, whose record must fit in one log entry.
constexpr std::size_t max_saga_bytes = 512u << 10;

txn::Preparation preparation(const std::string& branch, std::int64_t nonce) {
  return {*txn::BranchName::parse(branch), txn::Nonce(static_cast<std::uint64_t>(nonce))};
}

// The wire format identifies all work by a branch name and a nonce. No vote can have the names that the other
// kinds of work use (BranchName::is_saga_step()).
//
//    work                name                         nonce
//    saga step           -SAGA_STEP                   the attempt, above two flag bits
//    run of a saga       -SAGA_999                    the number of the run, above two zero bits
//    registered branch   -r_HEX: the id's high bits   the id's low 40 bits
constexpr std::uint64_t compensates_bit = 1;
constexpr std::uint64_t was_completed_bit = 2;
constexpr std::uint64_t attempt_shift = 2;
constexpr std::uint16_t run_step = 999;
constexpr std::string_view registered_prefix = "-r_";
constexpr int nonce_bits = std::popcount(txn::max_nonce);
static_assert(run_step > sagas::max_steps);

txn::Preparation encode_step(const services::StepKey& step) {
  const std::uint64_t flags =
      (step.was_completed ? was_completed_bit : 0) | (step.compensates ? compensates_bit : 0);
  return {sagas::to_branch_name({step.saga, step.step}),
          txn::Nonce(std::uint64_t{step.attempt} << attempt_shift | flags)};
}

txn::Preparation encode_key(const services::WorkKey& key) {
  if (key.is_preparation()) return key.preparation();
  if (key.is_step()) return encode_step(key.step());
  if (key.is_run())
    return encode_step({.saga = key.run().saga, .step = run_step, .attempt = key.run().number});

  const std::string name = fmt::format("{}{:x}", registered_prefix, key.branch_id() >> nonce_bits);
  return {*txn::BranchName::parse(name), txn::Nonce(key.branch_id() & txn::max_nonce)};
}

services::WorkKey decode_registered_key(const txn::Preparation& encoded) {
  const std::string_view digits = encoded.branch.view().substr(registered_prefix.size());
  std::uint64_t high_bits = 0;
  std::from_chars(digits.data(), digits.data() + digits.size(), high_bits, 16);
  return services::RegisteredKey{high_bits << nonce_bits | encoded.nonce.value()};
}

services::WorkKey decode_saga_key(const txn::Preparation& encoded) {
  const sagas::StepName name = sagas::parse_step_name(encoded.branch);
  const std::uint64_t nonce = encoded.nonce.value();
  const auto saga = static_cast<std::uint8_t>(name.saga_index);
  const auto attempt = static_cast<std::uint32_t>(nonce >> attempt_shift);

  if (name.step == run_step) return services::RunKey{.saga = saga, .number = attempt};
  return services::StepKey{.saga = saga,
                           .step = static_cast<std::uint16_t>(name.step),
                           .attempt = attempt,
                           .compensates = (nonce & compensates_bit) != 0,
                           .was_completed = (nonce & was_completed_bit) != 0};
}

// A malformed key remains a preparation with a reserved name, which matches no command.
services::WorkKey decode_key(const txn::Preparation& encoded) {
  if (!encoded.branch.is_saga_step()) return encoded;

  const services::WorkKey key = encoded.branch.view().starts_with(registered_prefix)
                                    ? decode_registered_key(encoded)
                                    : decode_saga_key(encoded);
  if (encode_key(key) != encoded) return encoded;
  return key;
}

// Reads a NewSaga or a StartSagaRequest, except for its labels.
Result<sagas::Definition, std::string> read_saga(const auto& from) {
  const auto input = from.__isset.input ? std::optional<std::string_view>(from.input) : std::nullopt;
  auto definition = sagas::parse_definition(from.saga, input);
  if (!definition) return Failure{fmt::format("{}", fmt::join(definition.error(), "; "))};
  if (from.__isset.timeout_ms) definition->timeout_ms = static_cast<std::uint64_t>(from.timeout_ms);
  return *std::move(definition);
}

sagas::Digest to_digest(std::string_view text) {
  const std::string hash = sha256(text);
  ByteReader in(hash);
  return {in.u64(), in.u64(), in.u64(), in.u64()};
}

// Neither string contains a control character, so the separator is unambiguous.
sagas::Digest hash_key(const std::string& saga_name, const std::string& key) {
  return to_digest(saga_name + '\n' + key);
}

// Hashes the parsed form, so that the layout of the JSON does not matter.
sagas::Digest hash_content(const sagas::Definition& definition) {
  machine::Decide record;
  record.sagas.push_back({{}, definition, 0});
  return to_digest(machine::encode(machine::Command(std::move(record))));
}

// Reads the fields that both signal requests have.
Result<services::SignalRequest, std::string> read_signal(auto& from, services::SignalRequest to) {
  to.name = std::move(from.signal);
  if (!from.__isset.body) return to;

  const auto body = json::Text::parse(from.body);
  if (!body) return Failure{"body: " + body.error()};
  to.body = body->compact();
  return to;
}

// Replaces the second half of each row hash with a digest of the resource. The caller chooses the hashes, but
// can then address only the rows of the resource for which it is authorized.
template <class Request>
Result<Request, std::string> bind_rows(Request& from) {
  constexpr std::size_t hash_bytes = sizeof(registered::RowHash);
  constexpr std::size_t half = hash_bytes / 2;
  if (from.rows.size() % hash_bytes != 0)
    return Failure{fmt::format("rows: expected hashes of 16 bytes each, got {} bytes", from.rows.size())};

  const std::string digest = from.rows.empty() ? std::string() : sha256(from.resource);
  for (std::size_t at = half; at < from.rows.size(); at += hash_bytes) digest.copy(&from.rows[at], half);
  return std::move(from);
}

// The initiator shows this text, and may log it. So the message names the resource that has sent it.
std::shared_ptr<const txn::Refusal> to_refusal(const wire::Vote& vote) {
  constexpr std::size_t max_message_bytes = 1'000;
  if (!vote.__isset.error) return nullptr;

  const auto clean = [](const std::string& text, std::size_t max_bytes) {
    return sanitize_utf8(sanitize(text.substr(0, max_bytes)));
  };
  return std::make_shared<const txn::Refusal>(
      txn::Refusal{.code = vote.error.code,
                   .message = fmt::format("the service of '{}' could not prepare: {}", vote.resource,
                                          clean(vote.error.message, max_message_bytes)),
                   .remedy = clean(vote.error.remedy, max_reason_bytes),
                   .retryable = vote.error.retryable});
}

}  // namespace

txn::Xid to_xid(const std::string& text) { return txn::parse_xid(text).value_or(txn::Xid()); }
txn::SessionNumber to_session(std::int64_t number) {
  return txn::SessionNumber(static_cast<std::uint64_t>(number));
}

Result<txn::Vote, std::string> from_wire(wire::Vote& from) {
  if (from.is_stateless && from.table_id == 0)
    return Failure{std::string("a vote with is_stateless must have the table_id of its database")};

  auto error = to_refusal(from);
  return txn::Vote{.xid = to_xid(from.xid),
                   .preparation = preparation(from.branch, from.nonce),
                   .resource = std::move(from.resource),
                   .vote_kind = static_cast<txn::VoteKind>(from.vote_kind),
                   .session = to_session(from.session),
                   .enlistment = static_cast<std::uint64_t>(from.enlistment),
                   .is_stateless = from.is_stateless,
                   .table_id = from.table_id,
                   .error = std::move(error)};
}

Result<txn::Enlistment, std::string> from_wire(wire::Enlistment& from) {
  return txn::Enlistment{.xid = to_xid(from.xid),
                         .branch = *txn::BranchName::parse(from.branch),
                         .resource = std::move(from.resource),
                         .session = to_session(from.session),
                         .enlistment = static_cast<std::uint64_t>(from.enlistment),
                         .nonce = txn::Nonce(static_cast<std::uint64_t>(from.nonce))};
}

Result<services::CommitRequest, std::string> from_wire(wire::CommitRequest& from) {
  services::CommitRequest to{.xid = to_xid(from.xid),
                             .preparations = {},
                             .wait_finished_ms = static_cast<std::uint32_t>(from.wait_finished_ms),
                             .name = from.name.substr(0, max_name_bytes),
                             .labels = std::move(from.labels),
                             .traceparent = normalize_traceparent(from.traceparent)};

  to.preparations.reserve(from.preparations.size());
  for (const wire::Preparation& item : from.preparations)
    to.preparations.push_back(preparation(item.branch, item.nonce));

  // Convert the initiator's own votes, which must belong to this transaction.
  for (wire::Vote& vote : from.votes) {
    if (vote.xid != from.xid)
      return Failure{fmt::format("votes[{}].xid: expected the xid of the transaction", to.votes.size())};

    auto converted = from_wire(vote);
    if (!converted) return Failure{fmt::format("votes[{}]: {}", to.votes.size(), converted.error())};
    to.votes.push_back(*std::move(converted));
  }

  // Convert the saga step that this transaction executes.
  if (from.__isset.step) {
    const sagas::StepName name = sagas::parse_step_name(*txn::BranchName::parse(from.step.branch));
    to.step = {{to_xid(from.step.xid), name.saga_index},
               {name.step, from.step.compensation},
               from.step.output,
               to.xid};
  }

  // Parse the sagas that the commit starts. They become part of one decision, so the limit applies to their
  // sum.
  std::size_t bytes = 0;
  for (const wire::NewSaga& item : from.sagas) {
    auto saga = read_saga(item);
    if (!saga) return Failure{fmt::format("sagas[{}]: {}", to.sagas.size(), saga.error())};
    saga->labels = item.labels;
    bytes += saga->bytes();
    to.sagas.push_back(*std::move(saga));
  }
  if (bytes <= max_saga_bytes) return to;
  return Failure{fmt::format("sagas: total size of {} bytes exceeds the limit of {}", bytes, max_saga_bytes)};
}

Result<services::RollbackRequest, std::string> from_wire(wire::RollbackRequest& from) {
  return services::RollbackRequest{.xid = to_xid(from.xid),
                                   .wait_finished_ms = static_cast<std::uint32_t>(from.wait_finished_ms),
                                   .name = from.name.substr(0, max_name_bytes),
                                   .reason = from.reason.substr(0, max_reason_bytes),
                                   .labels = std::move(from.labels),
                                   .traceparent = normalize_traceparent(from.traceparent)};
}

Result<services::StartSagaRequest, std::string> from_wire(wire::StartSagaRequest& from) {
  auto saga = read_saga(from);
  if (!saga) return Failure{"saga: " + saga.error()};

  if (from.__isset.key) {
    saga->key =
        sagas::StartKey{from.key, hash_key(saga->name, from.key), hash_content(*saga), from.generated_key};
  }

  // These are not hashed, because a retry may have other values.
  saga->labels = std::move(from.labels);
  saga->traceparent = normalize_traceparent(from.traceparent);
  return services::StartSagaRequest{*std::move(saga), static_cast<std::uint32_t>(from.wait_ms)};
}

Result<services::SignalRequest, std::string> from_wire(wire::SignalSagaRequest& from) {
  return read_signal(from, {.saga = sagas::parse_saga_id(from.saga)});
}

Result<services::SignalRequest, std::string> from_wire(wire::SignalSagaByKeyRequest& from) {
  return read_signal(from, {.saga_name = from.saga_name,
                            .key_hash = hash_key(from.saga_name, from.key),
                            .key_owner = cluster_of_key(from.key),
                            .principal = from.principal});
}

Result<wire::RegisterBranchRequest, std::string> from_wire(wire::RegisterBranchRequest& from) {
  if (from.protocol != wire::BranchProtocol::at && !from.rows.empty())
    return Failure{std::string("rows: only an AT branch locks rows")};
  return bind_rows(from);
}

Result<wire::QueryRowsRequest, std::string> from_wire(wire::QueryRowsRequest& from) {
  return bind_rows(from);
}

Result<wire::ForceBranchRequest, std::string> from_wire(wire::ForceBranchRequest& from) {
  if (txn::BranchName::parse(from.branch) || parse_number(from.branch)) return std::move(from);
  return Failure{
      "branch: expected a branch name of 1 to 10 characters from a-z, 0-9, _ and -, or a branch ID, got " +
      vow::quoted(from.branch)};
}

Result<OutcomeQuery, std::string> from_wire(wire::OutcomeRequest& from) {
  if (from.__isset.branch != from.__isset.nonce) {
    return Failure{fmt::format("{}: expected both branch and nonce, or neither, got only the other",
                               from.__isset.branch ? "nonce" : "branch")};
  }
  return OutcomeQuery{
      .xid = to_xid(from.xid),
      .preparation = from.__isset.branch ? std::optional(preparation(from.branch, from.nonce)) : std::nullopt,
      .caller = from.involved ? txn::CallerRole::involved : txn::CallerRole::watcher};
}

Result<services::PollRequest, std::string> from_wire(wire::PollRequest& from) {
  return services::PollRequest{.session = to_session(from.session),
                               .max_commands = static_cast<std::uint32_t>(from.max_commands),
                               .wait_ms = static_cast<std::uint32_t>(from.wait_ms),
                               .drained = from.__isset.drained ? std::optional(from.drained) : std::nullopt};
}

Result<services::ReconcileRequest, std::string> from_wire(wire::ReconcileRequest& from) {
  from.error = from.error.substr(0, max_reason_bytes);
  from.write_error = from.write_error.substr(0, max_reason_bytes);
  for (wire::FoundBranch& branch : from.branches) branch.error = branch.error.substr(0, max_reason_bytes);

  from.outbox_conflict = from.outbox_conflict.substr(0, max_reason_bytes);
  from.binlog.working_tables = from.binlog.working_tables.substr(0, max_reason_bytes);
  from.binlog.readers = from.binlog.readers.substr(0, max_reason_bytes);

  wire::OutboxReport& outbox = from.outbox;
  for (std::string* text : {&outbox.blocked_id, &outbox.blocked_topic, &outbox.error})
    *text = text->substr(0, max_reason_bytes);
  for (std::int64_t* amount : {&outbox.messages, &outbox.oldest_ms, &outbox.blocked})
    *amount = std::max<std::int64_t>(*amount, 0);
  return services::ReconcileRequest{.scan = std::move(from)};
}

Result<services::CheckDatabaseRequest, std::string> from_wire(wire::CheckDatabaseRequest& from) {
  return services::CheckDatabaseRequest{.check = std::move(from)};
}

Result<Reports, std::string> from_wire(wire::ReportRequest& from) {
  Reports to{.session = to_session(from.session), .reports = {}};
  to.reports.reserve(from.reports.size());
  for (wire::Report& item : from.reports) {
    to.reports.push_back({.xid = to_xid(item.xid),
                          .key = decode_key(preparation(item.preparation.branch, item.preparation.nonce)),
                          .action = static_cast<txn::Action>(item.action),
                          .completed = item.completed,
                          .error = item.error.substr(0, max_error_bytes),
                          .reassign = item.reassign,
                          .refused = item.refused,
                          .output = std::move(item.output),
                          .failure = item.__isset.failure ? item.failure : wire::BranchFailure::retryable});
  }
  return to;
}

wire::PollResponse to_wire(const services::PollResponse& from) {
  wire::PollResponse to;
  to.clock_ms = number(from.clock_ms);
  to.term = number(from.term.value());
  to.epoch = static_cast<std::int32_t>(from.epoch);
  to.drained = from.drained;

  to.commands.reserve(from.commands.size());
  for (const services::Command& item : from.commands) {
    wire::Command& command = to.commands.emplace_back();
    command.action = static_cast<wire::Action::type>(item.action);
    command.xid = to_string(item.xid);
    const txn::Preparation key = encode_key(item.key);
    command.preparation.branch = key.branch.view();
    command.preparation.nonce = number(key.nonce.value());
    command.resource = item.resource;
    command.attempt = static_cast<std::int32_t>(item.attempt & 0x7fffffff);

    if (!item.traceparent.empty()) command.__set_traceparent(item.traceparent);
    if (item.branch) command.__set_registered(*item.branch);
    if (item.run) command.__set_run(*item.run);
    if (item.step) command.__set_step(*item.step);
  }
  return to;
}

}  // namespace vow::api
