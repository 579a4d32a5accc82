#include "coordinator/history/entries.h"

#include "common/base/bytes.h"
#include "coordinator/service/registered/registered_view.h"
#include "coordinator/service/saga/saga_view.h"
#include "coordinator/service/txn/txn_view.h"
#include "coordinator/state/machine/record_fields.h"

// These overloads are found by argument-dependent lookup on the codec.
namespace vow::machine {

void map_fields(auto& codec, Is<txn::OpenBranch> auto& v) {
  schema::RolledBackBranch(codec, v.preparation.branch, v.preparation.nonce, v.resource, v.state);
}
void map_fields(auto& codec, Is<services::RecentTransactions::Entry> auto& v) {
  schema::Rollback(codec, v.xid, v.response.reason, v.name, v.reason, v.branches, v.labels);
}
void map_fields(auto& codec, Is<wire::HistoryGap> auto& v) { schema::HistoryGap(codec, v.from_ms, v.lost); }

}  // namespace vow::machine

namespace vow::history {
namespace {

using services::RecentSagas;
using services::RecentTransactions;

struct AttemptEntry {
  sagas::SagaId saga;
  std::string saga_name;
  wire::AttemptInfo attempt;
};

void map_fields(auto& codec, machine::Is<AttemptEntry> auto& v) {
  machine::schema::StepAttempt(codec, v.saga, v.saga_name, v.attempt.step, v.attempt.compensation,
                               v.attempt.attempt, v.attempt.duration_ms, v.attempt.result, v.attempt.error);
}

// The encoding of a transaction does not include its branches.
struct RegisteredEntry {
  registered::Transaction transaction;
};

void map_fields(auto& codec, machine::Is<RegisteredEntry> auto& v) {
  machine::schema::RegisteredHistory(codec, v.transaction, v.transaction.branches);
}

std::optional<EntryInfo> decode_registered(const Entry& entry) {
  RegisteredEntry decoded;
  if (!machine::decode_struct(entry.bytes, decoded)) return std::nullopt;
  return services::to_info(decoded.transaction, entry.timestamp_ms);
}

std::optional<EntryInfo> decode_command(const Entry& entry) {
  const auto command = machine::decode(entry.bytes);
  if (!command) return std::nullopt;
  if (const auto* decide = std::get_if<machine::Decide>(&*command)) return services::to_info(*decide);
  if (const auto* force = std::get_if<txn::ForceOutcome>(&*command)) return services::to_info(*force);
  if (const auto* force = std::get_if<txn::ForceBranch>(&*command)) return services::to_info(*force);
  return std::nullopt;
}

std::optional<EntryInfo> decode_rollback(const Entry& entry) {
  RecentTransactions::Entry rollback;
  if (!machine::decode_struct(entry.bytes, rollback)) return std::nullopt;
  rollback.response.verdict = txn::Verdict::rolled_back;
  rollback.at_ms = entry.timestamp_ms;
  return services::to_info(rollback);
}

std::optional<EntryInfo> decode_saga(const Entry& entry) {
  machine::DecodedSaga saga;
  if (!machine::decode_struct(entry.bytes, saga)) return std::nullopt;
  return services::to_info(RecentSagas::Finished{*std::move(saga.running), entry.timestamp_ms});
}

std::optional<EntryInfo> decode_attempt(const Entry& entry) {
  AttemptEntry decoded;
  if (!machine::decode_struct(entry.bytes, decoded)) return std::nullopt;
  decoded.attempt.at_ms = static_cast<std::int64_t>(entry.timestamp_ms);

  wire::SagaInfo saga;
  saga.saga = to_string(decoded.saga);
  saga.name = std::move(decoded.saga_name);
  saga.attempts.push_back(std::move(decoded.attempt));
  return saga;
}

}  // namespace

void append(std::string& entries, const Entry& entry) {
  ByteWriter out;
  out.u8(static_cast<std::uint8_t>(entry.kind));
  out.u64(entry.timestamp_ms);
  out.u32(static_cast<std::uint32_t>(entry.bytes.size()));
  entries += out.view();
  entries += entry.bytes;
}

std::vector<Entry> parse_entries(std::string_view entries) {
  std::vector<Entry> result;
  ByteReader in(entries);
  while (in.remaining() > 0) {
    const auto kind = static_cast<Kind>(in.u8());
    const std::uint64_t timestamp_ms = in.u64();
    const std::string_view bytes = in.bytes();
    if (in.ok()) result.push_back({kind, timestamp_ms, bytes});
  }
  return result;
}

std::string encode_entry(const RecentTransactions::Entry& rollback) {
  return machine::encode_struct(rollback);
}

std::string encode_entry(const RecentSagas::Finished& saga) { return machine::encode_struct(saga); }

std::string encode_entry(const registered::Transaction& finished) {
  RegisteredEntry stored{finished};
  for (registered::Branch& branch : stored.transaction.branches) branch.data.clear();
  return machine::encode_struct(stored);
}

std::string encode_entry(const sagas::SagaId& saga, const std::string& name,
                         const wire::AttemptInfo& attempt) {
  return machine::encode_struct(AttemptEntry{saga, name, attempt});
}

std::string encode_gap(std::uint64_t from_ms, bool is_lost) {
  wire::HistoryGap gap;
  gap.from_ms = static_cast<std::int64_t>(from_ms);
  gap.lost = is_lost;
  return machine::encode_struct(gap);
}

std::optional<wire::HistoryGap> decode_gap(const Entry& entry) {
  wire::HistoryGap gap;
  if (!machine::decode_struct(entry.bytes, gap)) return std::nullopt;
  gap.to_ms = static_cast<std::int64_t>(entry.timestamp_ms);
  return gap;
}

std::optional<EntryInfo> decode_entry(const Entry& entry) {
  switch (entry.kind) {
    case Kind::command:
      return decode_command(entry);
    case Kind::rollback:
      return decode_rollback(entry);
    case Kind::saga:
      return decode_saga(entry);
    case Kind::attempt:
      return decode_attempt(entry);
    case Kind::registered:
      return decode_registered(entry);
    case Kind::gap:
      break;
  }
  return std::nullopt;
}

}  // namespace vow::history
