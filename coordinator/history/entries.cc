#include "coordinator/history/entries.h"

#include "coordinator/common/base/bytes.h"
#include "coordinator/service/saga/saga_view.h"
#include "coordinator/service/txn/txn_view.h"
#include "coordinator/state/machine/command.h"
#include "coordinator/state/machine/saga_fields.h"

namespace vow::history {
namespace {

using services::RecentSagas;
using services::RecentTransactions;

std::optional<Shown> shown_of_command(const Entry& entry) {
  const auto command = machine::decode(entry.bytes);
  if (!command) return std::nullopt;
  if (const auto* decide = std::get_if<txn::Decide>(&*command)) return services::shown(*decide, {});
  if (const auto* with = std::get_if<machine::DecideWith>(&*command))
    return services::shown(with->decide, with->name);
  if (const auto* force = std::get_if<txn::Force>(&*command)) return services::shown(*force);
  return std::nullopt;
}

std::optional<Shown> shown_of_rollback(const Entry& entry) {
  ByteReader in(entry.bytes);
  bool ok = true;
  RecentTransactions::Ended ended;
  ended.xid = machine::get_xid(in);
  ended.answer = {txn::Verdict::rolled_back, static_cast<txn::Reason>(in.u8())};
  ended.at_ms = entry.at_ms;
  ended.name = in.bytes();
  ended.why = in.bytes();
  for (std::size_t left = machine::get_count(in, ok); left > 0 && ok; --left) {
    txn::OpenBranch& branch = ended.branches.emplace_back();
    branch.preparation = machine::get_preparation(in, ok);
    branch.resource = in.bytes();
    branch.standing = static_cast<txn::OpenBranch::Standing>(in.u8());
  }
  if (!ok || !in.at_end()) return std::nullopt;
  return services::shown(ended);
}

std::optional<Shown> shown_of_saga(const Entry& entry) {
  ByteReader in(entry.bytes);
  auto running = machine::get_running(in);
  if (!running || !in.at_end()) return std::nullopt;
  return services::shown(RecentSagas::Ended{*std::move(running), entry.at_ms});
}

std::optional<Shown> shown_of_attempt(const Entry& entry) {
  ByteReader in(entry.bytes);
  wire::SagaShown saga;
  saga.saga = to_string(machine::get_saga_id(in));
  saga.name = in.bytes();
  wire::AttemptShown& attempt = saga.attempts.emplace_back();
  attempt.step = in.bytes();
  attempt.undoes = in.u8() == 1;
  attempt.nth = in.u32();
  attempt.took_ms = static_cast<std::int64_t>(in.u64());
  attempt.came_to = in.bytes();
  attempt.text = in.bytes();
  attempt.at_ms = static_cast<std::int64_t>(entry.at_ms);
  if (!in.at_end()) return std::nullopt;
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

std::string bytes_of(const RecentTransactions::Ended& rollback) {
  ByteWriter out;
  machine::put(out, rollback.xid);
  out.u8(static_cast<std::uint8_t>(rollback.answer.reason));
  out.bytes(rollback.name);
  out.bytes(rollback.why);
  out.u32(static_cast<std::uint32_t>(rollback.branches.size()));
  for (const txn::OpenBranch& branch : rollback.branches) {
    machine::put(out, branch.preparation);
    out.bytes(branch.resource);
    out.u8(static_cast<std::uint8_t>(branch.standing));
  }
  return out.take();
}

std::string bytes_of(const RecentSagas::Ended& saga) {
  ByteWriter out;
  machine::put(out, saga);
  return out.take();
}

std::string bytes_of(const sagas::SagaId& saga, const std::string& name, const wire::AttemptShown& attempt) {
  ByteWriter out;
  machine::put(out, saga);
  out.bytes(name);
  out.bytes(attempt.step);
  out.u8(attempt.undoes ? 1 : 0);
  out.u32(static_cast<std::uint32_t>(attempt.nth));
  out.u64(static_cast<std::uint64_t>(attempt.took_ms));
  out.bytes(attempt.came_to);
  out.bytes(attempt.text);
  return out.take();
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
