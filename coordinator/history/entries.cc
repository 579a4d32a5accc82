#include "coordinator/history/entries.h"

#include "coordinator/common/base/bytes.h"
#include "coordinator/service/saga/saga_view.h"
#include "coordinator/service/txn/txn_view.h"
#include "coordinator/state/machine/record_fields.h"

// These overloads are found by argument-dependent lookup on the codec.
namespace vow::machine {

void map_fields(auto& codec, Is<txn::OpenBranch> auto& v) {
  schema::RolledBackBranch(codec, v.preparation.branch, v.preparation.nonce, v.resource, v.standing);
}
void map_fields(auto& codec, Is<services::RecentTransactions::Ended> auto& v) {
  schema::Rollback(codec, v.xid, v.answer.reason, v.name, v.why, v.branches);
}
void map_fields(auto& codec, Is<wire::Gap> auto& v) { schema::HistoryGap(codec, v.from_ms, v.lost); }

}  // namespace vow::machine

namespace vow::history {
namespace {

using services::RecentSagas;
using services::RecentTransactions;

struct AttemptEntry {
  sagas::SagaId saga;
  std::string saga_name;
  wire::AttemptShown attempt;
};

void map_fields(auto& codec, machine::Is<AttemptEntry> auto& v) {
  machine::schema::StepAttempt(codec, v.saga, v.saga_name, v.attempt.step, v.attempt.undoes, v.attempt.nth,
                               v.attempt.took_ms, v.attempt.came_to, v.attempt.text);
}

std::optional<Shown> shown_of_command(const Entry& entry) {
  const auto command = machine::decode(entry.bytes);
  if (!command) return std::nullopt;
  if (const auto* decide = std::get_if<machine::Decide>(&*command))
    return services::shown(*decide, decide->name);
  if (const auto* force = std::get_if<txn::Force>(&*command)) return services::shown(*force);
  return std::nullopt;
}

std::optional<Shown> shown_of_rollback(const Entry& entry) {
  RecentTransactions::Ended ended;
  if (!machine::decode_struct(entry.bytes, ended)) return std::nullopt;
  ended.answer.verdict = txn::Verdict::rolled_back;
  ended.at_ms = entry.at_ms;
  return services::shown(ended);
}

std::optional<Shown> shown_of_saga(const Entry& entry) {
  machine::DecodedSaga saga;
  if (!machine::decode_struct(entry.bytes, saga)) return std::nullopt;
  return services::shown(RecentSagas::Ended{*std::move(saga.running), entry.at_ms});
}

std::optional<Shown> shown_of_attempt(const Entry& entry) {
  AttemptEntry decoded;
  if (!machine::decode_struct(entry.bytes, decoded)) return std::nullopt;
  decoded.attempt.at_ms = static_cast<std::int64_t>(entry.at_ms);
  wire::SagaShown saga;
  saga.saga = to_string(decoded.saga);
  saga.name = std::move(decoded.saga_name);
  saga.attempts.push_back(std::move(decoded.attempt));
  return saga;
}

}  // namespace

void append(std::string& entries, const Entry& entry) {
  ByteWriter out;
  out.u8(static_cast<std::uint8_t>(entry.kind));
  out.u64(entry.at_ms);
  out.u32(static_cast<std::uint32_t>(entry.bytes.size()));
  entries += out.view();
  entries += entry.bytes;
}

std::vector<Entry> entries_in(std::string_view entries) {
  std::vector<Entry> all;
  ByteReader in(entries);
  while (in.left() > 0) {
    const auto kind = static_cast<Kind>(in.u8());
    const std::uint64_t at_ms = in.u64();
    const std::string_view bytes = in.bytes();
    if (in.ok()) all.push_back({kind, at_ms, bytes});
  }
  return all;
}

std::string bytes_of(const RecentTransactions::Ended& rollback) { return machine::encode_struct(rollback); }

std::string bytes_of(const RecentSagas::Ended& saga) { return machine::encode_struct(saga); }

std::string bytes_of(const sagas::SagaId& saga, const std::string& name, const wire::AttemptShown& attempt) {
  return machine::encode_struct(AttemptEntry{saga, name, attempt});
}

std::string gap_bytes(std::uint64_t from_ms, bool is_lost) {
  wire::Gap gap;
  gap.from_ms = static_cast<std::int64_t>(from_ms);
  gap.lost = is_lost;
  return machine::encode_struct(gap);
}

std::optional<wire::Gap> decode_gap(const Entry& entry) {
  wire::Gap gap;
  if (!machine::decode_struct(entry.bytes, gap)) return std::nullopt;
  gap.to_ms = static_cast<std::int64_t>(entry.at_ms);
  return gap;
}

std::optional<Shown> shown(const Entry& entry) {
  switch (entry.kind) {
    case Kind::command:
      return shown_of_command(entry);
    case Kind::rollback:
      return shown_of_rollback(entry);
    case Kind::saga:
      return shown_of_saga(entry);
    case Kind::attempt:
      return shown_of_attempt(entry);
    case Kind::gap:
      break;
  }
  return std::nullopt;
}

}  // namespace vow::history
