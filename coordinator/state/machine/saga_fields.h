// How sagas are written, in commands and in snapshots.
#pragma once

#include <optional>
#include <string>
#include <utility>

#include "coordinator/state/machine/fields.h"
#include "coordinator/state/saga/saga_table.h"

namespace vow::machine {

inline void put(ByteWriter& out, const sagas::SagaId& id) {
  put(out, id.xid);
  out.u32(id.nth);
}
inline sagas::SagaId get_saga_id(ByteReader& in) {
  const txn::Xid xid = get_xid(in);
  return {xid, in.u32()};
}

inline std::size_t get_step(ByteReader& in) { return in.u32(); }
inline void put_step(ByteWriter& out, std::size_t step) { out.u32(static_cast<std::uint32_t>(step)); }

inline void put(ByteWriter& out, const sagas::Step& step) {
  out.bytes(step.name);
  out.bytes(step.call);
  out.u8(step.compensate ? 1 : 0);
  out.bytes(step.compensate.value_or(""));
  out.bytes(step.input);
  out.u32(static_cast<std::uint32_t>(step.after.size()));
  for (const std::size_t place : step.after) put_step(out, place);
  out.u8(step.is_pivot ? 1 : 0);
  out.u32(step.retry.attempts);
  out.u64(step.retry.first_pause_ms);
  out.u64(step.retry.longest_pause_ms);
}
inline void put(ByteWriter& out, const sagas::Definition& definition) {
  out.bytes(definition.name);
  out.bytes(definition.input);
  out.u64(definition.timeout_ms);
  out.u64(definition.owner);
  out.u32(static_cast<std::uint32_t>(definition.steps.size()));
  for (const sagas::Step& step : definition.steps) put(out, step);
}

inline sagas::Step get_step_of(ByteReader& in, bool& ok) {
  sagas::Step step;
  step.name = in.bytes();
  step.call = in.bytes();
  const bool says_how_undone = in.u8() == 1;
  const std::string compensate(in.bytes());
  if (says_how_undone) step.compensate = compensate;
  step.input = in.bytes();
  for (std::size_t n = get_count(in, ok); n > 0; --n) {
    step.after.push_back(get_step(in));
  }
  step.is_pivot = in.u8() == 1;
  step.retry.attempts = in.u32();
  step.retry.first_pause_ms = in.u64();
  step.retry.longest_pause_ms = in.u64();
  return step;
}
// Steps are behind those that they wait for.
inline sagas::Definition get_definition(ByteReader& in, bool& ok) {
  sagas::Definition definition;
  definition.name = in.bytes();
  definition.input = in.bytes();
  definition.timeout_ms = in.u64();
  definition.owner = in.u64();
  for (std::size_t left = get_count(in, ok); left > 0; --left) {
    definition.steps.push_back(get_step_of(in, ok));
    for (const std::size_t place : definition.steps.back().after)
      ok = ok && place + 1 < definition.steps.size();
  }
  return definition;
}

inline void put(ByteWriter& out, const sagas::Reason& why) {
  out.u8(why.refused ? 1 : 0);
  put_step(out, why.refused.value_or(0));
  out.bytes(why.text);
}
inline sagas::Reason get_reason(ByteReader& in) {
  const bool is_refusal = in.u8() == 1;
  const std::size_t step = get_step(in);
  return {is_refusal ? std::optional(step) : std::nullopt, std::string(in.bytes())};
}

inline void put(ByteWriter& out, const sagas::Act& act) {
  out.u8(static_cast<std::uint8_t>(act.kind));
  put_step(out, act.step);
  out.bytes(act.output);
  out.u8(act.undoes ? 1 : 0);
  out.bytes(act.who);
  out.bytes(act.why);
  out.u64(act.at_ms);
}
inline sagas::Act get_act(ByteReader& in, bool& ok) {
  const std::uint8_t kind = in.u8();
  ok = ok && kind >= 1 && kind <= static_cast<std::uint8_t>(sagas::Act::Kind::force);
  sagas::Act act{
      .kind = static_cast<sagas::Act::Kind>(kind), .step = get_step(in), .output = std::string(in.bytes())};
  act.undoes = in.u8() == 1;
  act.who = in.bytes();
  act.why = in.bytes();
  act.at_ms = in.u64();
  return act;
}

inline void put(ByteWriter& out, const sagas::Sagas::Running& one) {
  put(out, one.id);
  put(out, one.saga.definition());
  out.u64(one.saga.begun_ms());
  out.u8(static_cast<std::uint8_t>(one.saga.state()));
  for (const sagas::Saga::Standing& each : one.saga.steps()) {
    out.u8(static_cast<std::uint8_t>(each.state));
    out.bytes(each.output);
    out.u8(each.by_hand ? 1 : 0);
    out.u8(each.transaction ? each.transaction->undoes ? 2 : 1 : 0);
    if (each.transaction) put(out, each.transaction->xid);
  }
  out.u8(one.saga.reason() ? 1 : 0);
  put(out, one.saga.reason().value_or(sagas::Reason()));
  out.u32(static_cast<std::uint32_t>(one.saga.acts().size()));
  for (const sagas::Act& each : one.saga.acts()) put(out, each);
  out.u8(one.saga.is_paused() ? 1 : 0);
  out.u8(one.saga.is_open() ? 1 : 0);
}
inline std::optional<sagas::Sagas::Running> get_running(ByteReader& in) {
  bool ok = true;
  const sagas::SagaId id = get_saga_id(in);
  sagas::Definition definition = get_definition(in, ok);
  const std::uint64_t begun_ms = in.u64();
  const std::uint8_t state = in.u8();
  std::vector<sagas::Saga::Standing> steps(definition.steps.size());
  for (sagas::Saga::Standing& each : steps) {
    const std::uint8_t number = in.u8();
    ok = ok && number <= static_cast<std::uint8_t>(sagas::StepState::undone);
    each = {static_cast<sagas::StepState>(number), std::string(in.bytes())};
    each.by_hand = in.u8() == 1;
    const std::uint8_t by_transaction = in.u8();
    ok = ok && by_transaction <= 2;
    if (by_transaction > 0) each.transaction = {get_xid(in), by_transaction == 2};
  }
  const bool has_reason = in.u8() == 1;
  sagas::Reason reason = get_reason(in);
  std::vector<sagas::Act> acts;
  for (std::size_t left = get_count(in, ok); left > 0 && ok; --left) acts.push_back(get_act(in, ok));
  const bool is_paused = in.u8() == 1;
  const bool is_open = in.u8() == 1;
  ok = ok && in.ok() && state <= static_cast<std::uint8_t>(sagas::State::forced);
  if (!ok) return std::nullopt;
  sagas::Saga made(std::move(definition), begun_ms);
  if (!made.restore(static_cast<sagas::State>(state), std::move(steps),
                    has_reason ? std::optional(std::move(reason)) : std::nullopt, std::move(acts), is_paused,
                    is_open))
    return std::nullopt;
  return sagas::Sagas::Running{id, std::move(made)};
}

}  // namespace vow::machine
