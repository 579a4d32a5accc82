#include "coordinator/state/machine/command.h"

#include "coordinator/common/base/bytes.h"
#include "coordinator/state/machine/lock_fields.h"
#include "coordinator/state/machine/saga_fields.h"

namespace vow::machine {
namespace {

ByteWriter begin(Kind kind) {
  ByteWriter out;
  out.u8(static_cast<std::uint8_t>(kind));
  return out;
}

void put_decide(ByteWriter& out, const txn::Decide& decide) {
  out.u64(decide.stamp_ms);
  put(out, decide.xid);
  out.u32(static_cast<std::uint32_t>(decide.branches.size()));
  for (const txn::NamedBranch& branch : decide.branches) {
    put(out, branch.preparation);
    out.bytes(branch.resource);
  }
}

std::string write(const txn::Decide& decide) {
  ByteWriter out = begin(Kind::decide);
  out.reserve(64 + 32 * decide.branches.size());  // enough for short names, so that it need not grow
  put_decide(out, decide);
  return out.take();
}

std::string write(const DecideWith& decide) {
  ByteWriter out = begin(decide.step ? Kind::decide_step : Kind::decide_with);
  if (decide.step) {
    put(out, decide.step->saga);
    put_step(out, decide.step->task.step);
    out.u8(decide.step->task.compensates ? 1 : 0);
    out.bytes(decide.step->output);
  }
  put_decide(out, decide.decide);
  out.bytes(decide.name);
  out.u32(static_cast<std::uint32_t>(decide.sagas.size()));
  for (const sagas::Begin& each : decide.sagas) {
    put(out, each.definition);
  }
  return out.take();
}

std::string write(const sagas::StepDone& done) {
  ByteWriter out = begin(Kind::step_done);
  put(out, done.saga);
  put_step(out, done.step);
  out.bytes(done.output);
  out.u8(done.by_transaction ? 1 : 0);
  return out.take();
}

std::string write(const sagas::StepUndone& undone) {
  ByteWriter out = begin(Kind::step_undone);
  put(out, undone.saga);
  put_step(out, undone.step);
  out.u8(undone.was_done ? 1 : 0);
  out.u8(undone.by_transaction ? 1 : 0);
  return out.take();
}

std::string write(const sagas::TurnBack& turn) {
  ByteWriter out = begin(Kind::turn_back);
  put(out, turn.saga);
  put(out, turn.why);
  out.u64(turn.judged_in.value_or(Term(0)).value());
  return out.take();
}

std::string write(const sagas::Acted& acted) {
  ByteWriter out = begin(Kind::acted);
  put(out, acted.saga);
  put(out, acted.act);
  return out.take();
}

std::string write(const sagas::AddStep& added) {
  ByteWriter out = begin(Kind::add_step);
  put(out, added.saga);
  put_step(out, added.place);
  put(out, added.step);
  return out.take();
}

std::string write(const sagas::Complete& complete) {
  ByteWriter out = begin(Kind::complete);
  put(out, complete.saga);
  return out.take();
}

std::string write(const txn::Finish& finish) {
  ByteWriter out = begin(Kind::finish);
  out.u64(finish.stamp_ms);
  out.u32(static_cast<std::uint32_t>(finish.xids.size()));
  for (const txn::Xid& xid : finish.xids) put(out, xid);
  return out.take();
}

std::string write(const txn::Advance& advance) {
  ByteWriter out = begin(Kind::advance);
  out.u64(advance.stamp_ms);
  out.u64(advance.horizon_ms);
  return out.take();
}

std::string write(const txn::Force& force) {
  ByteWriter out = begin(Kind::force);
  out.u64(force.stamp_ms);
  put(out, force.xid);
  put(out, force.branch);
  out.u8(force.committed ? 1 : 0);
  out.bytes(force.who);
  out.bytes(force.why);
  return out.take();
}

std::string write(const Found& found) {
  ByteWriter out = begin(Kind::found);
  out.u32(found.cell);
  out.u32(found.incarnation);
  return out.take();
}

std::string write(const Describe& describe) {
  ByteWriter out = begin(Kind::describe);
  out.u64(describe.node.value());
  put(out, describe.addresses);
  return out.take();
}

std::string write(const txn::SetTime& set) {
  ByteWriter out = begin(Kind::set_time);
  out.u64(set.stamp_ms);
  return out.take();
}

std::string write(const locks::OpenLease& open) {
  ByteWriter out = begin(Kind::open_lease);
  out.u64(open.stamp_ms);
  out.u32(open.ttl_ms);
  out.bytes(open.process);
  return out.take();
}

std::string write(const locks::EndLease& end) {
  ByteWriter out = begin(Kind::end_lease);
  out.u64(end.lease.value());
  out.u64(end.expired_in.value());
  return out.take();
}

std::string write(const locks::Acquire& acquire) {
  ByteWriter out = begin(Kind::acquire);
  put(out, acquire);
  return out.take();
}

std::string write(const locks::Release& release) {
  ByteWriter out = begin(Kind::release);
  put(out, release.request);
  out.u8(release.by_leader ? 1 : 0);
  return out.take();
}

std::string write(const locks::Revoke& revoke) {
  ByteWriter out = begin(Kind::revoke);
  out.bytes(revoke.name);
  out.u64(revoke.token);
  out.bytes(revoke.reason);
  return out.take();
}

std::string write(const locks::Record& record) {
  return std::visit([](const auto& each) { return write(each); }, record);
}

txn::Decide read_decide(ByteReader& in, bool& ok) {
  txn::Decide decide;
  decide.stamp_ms = in.u64();
  decide.xid = get_xid(in);
  decide.branches.resize(get_count(in, ok));
  for (txn::NamedBranch& branch : decide.branches) {
    branch.preparation = get_preparation(in, ok);
    branch.resource = in.bytes();
  }
  return decide;
}

// The sagas have the xid of their transaction, and are numbered from 0.
DecideWith read_decide_with(ByteReader& in, bool& ok) {
  DecideWith read{.decide = read_decide(in, ok), .name = std::string(in.bytes()), .sagas = {}};
  const std::size_t count = get_count(in, ok);
  for (std::uint32_t nth = 0; nth < count && ok; ++nth) {
    read.sagas.push_back({{read.decide.xid, nth}, get_definition(in, ok), read.decide.stamp_ms});
  }
  return read;
}

DecideWith read_decide_step(ByteReader& in, bool& ok) {
  sagas::StepDecided step;
  step.saga = get_saga_id(in);
  step.task.step = get_step(in);
  step.task.compensates = in.u8() == 1;
  step.output = in.bytes();
  DecideWith read = read_decide_with(in, ok);
  step.by = read.decide.xid;
  read.step = std::move(step);
  return read;
}

Command read_step_done(ByteReader& in) {
  const sagas::SagaId saga = get_saga_id(in);
  const std::size_t step = get_step(in);
  std::string output(in.bytes());
  return sagas::StepDone{saga, step, std::move(output), in.u8() == 1};
}

Command read_step_undone(ByteReader& in) {
  const sagas::SagaId saga = get_saga_id(in);
  const std::size_t step = get_step(in);
  const bool was_done = in.u8() == 1;
  return sagas::StepUndone{saga, step, was_done, in.u8() == 1};
}

Command read_turn_back(ByteReader& in) {
  sagas::TurnBack turn{.saga = get_saga_id(in), .why = {}, .judged_in = {}};
  turn.why = get_reason(in);
  if (const Term judged_in(in.u64()); judged_in != Term(0)) turn.judged_in = judged_in;
  return turn;
}

Command read_acted(ByteReader& in, bool& ok) {
  const sagas::SagaId saga = get_saga_id(in);
  return sagas::Acted{saga, get_act(in, ok)};
}

Command read_add_step(ByteReader& in, bool& ok) {
  const sagas::SagaId saga = get_saga_id(in);
  const std::size_t place = get_step(in);
  return sagas::AddStep{saga, place, get_step_of(in, ok)};
}

Command read_finish(ByteReader& in, bool& ok) {
  txn::Finish finish;
  finish.stamp_ms = in.u64();
  finish.xids.resize(get_count(in, ok));
  for (txn::Xid& xid : finish.xids) xid = get_xid(in);
  return finish;
}

Command read_advance(ByteReader& in) {
  txn::Advance advance;
  advance.stamp_ms = in.u64();
  advance.horizon_ms = in.u64();
  return advance;
}

Command read_force(ByteReader& in, bool& ok) {
  txn::Force force;
  force.stamp_ms = in.u64();
  force.xid = get_xid(in);
  force.branch = get_branch(in, ok);
  const std::uint8_t committed = in.u8();
  ok = ok && committed <= 1;
  force.committed = committed == 1;
  force.who = in.bytes();
  force.why = in.bytes();
  return force;
}

Command read_found(ByteReader& in) {
  Found found;
  found.cell = in.u32();
  found.incarnation = in.u32();
  return found;
}

Command read_describe(ByteReader& in) {
  Describe describe;
  describe.node = NodeId(in.u64());
  describe.addresses = get_addresses(in);
  return describe;
}

std::optional<Command> read(Kind kind, ByteReader& in, bool& ok) {
  switch (kind) {
    case Kind::decide:
      return read_decide(in, ok);
    case Kind::finish:
      return read_finish(in, ok);
    case Kind::advance:
      return read_advance(in);
    case Kind::force:
      return read_force(in, ok);
    case Kind::found:
      return read_found(in);
    case Kind::describe:
      return read_describe(in);
    case Kind::set_time:
      return txn::SetTime{in.u64()};
    case Kind::decide_with:
      return read_decide_with(in, ok);
    case Kind::decide_step:
      return read_decide_step(in, ok);
    case Kind::step_done:
      return read_step_done(in);
    case Kind::step_undone:
      return read_step_undone(in);
    case Kind::turn_back:
      return read_turn_back(in);
    case Kind::acted:
      return read_acted(in, ok);
    case Kind::add_step:
      return read_add_step(in, ok);
    case Kind::complete:
      return sagas::Complete{get_saga_id(in)};
    case Kind::open_lease:
      return locks::OpenLease{in.u64(), in.u32(), std::string(in.bytes())};
    case Kind::end_lease:
      return locks::EndLease{locks::LeaseId(in.u64()), Term(in.u64())};
    case Kind::acquire:
      return get_acquire(in, ok);
    case Kind::release:
      return locks::Release{get_request(in), in.u8() == 1};
    case Kind::revoke:
      return locks::Revoke{std::string(in.bytes()), in.u64(), std::string(in.bytes())};
  }
  return std::nullopt;
}

}  // namespace

std::string encode(const Command& command) {
  return std::visit([](const auto& each) { return write(each); }, command);
}

std::string encode(const txn::Decide& decide) { return write(decide); }

std::optional<Command> decode(std::string_view bytes) {
  ByteReader in(bytes);
  bool ok = true;
  auto command = read(static_cast<Kind>(in.u8()), in, ok);
  if (!ok || !in.at_end()) return std::nullopt;
  return command;
}

}  // namespace vow::machine
