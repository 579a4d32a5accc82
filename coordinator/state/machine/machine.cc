#include "coordinator/state/machine/machine.h"

#include "coordinator/common/base/bug_injection.h"
#include "coordinator/common/base/bytes.h"
#include "coordinator/common/base/checksum.h"
#include "coordinator/state/machine/lock_fields.h"
#include "coordinator/state/machine/saga_fields.h"

namespace vow::machine {
namespace {

Effect effect_if(bool done) { return done ? Effect::done : Effect::nothing; }

// A sum, since each replica may have the records in other slots.
std::uint64_t sum_of(const auto& records) {
  std::uint64_t sum = 0;
  for (std::size_t slot = 0; slot < records.slots(); ++slot) {
    if (records.at(slot) == nullptr) continue;
    ByteWriter one;
    machine::put(one, *records.at(slot));
    sum += checksum(one.view());
  }
  return sum;
}

}  // namespace

Effect Machine::apply(storage::LogPosition at, const Command& command) {
  struct Visitor {
    Machine& machine;
    storage::LogPosition at;

    Effect operator()(const txn::Decide& decide) const {
      return effect_if(machine.decisions_.decide(decide, at.term) == txn::Decisions::Taken::now);
    }
    // A decision that is repeated begins nothing anew: the sagas may have ended since.
    Effect operator()(const DecideWith& decide) const {
      const bool is_first =
          machine.decisions_.would_take(decide.decide.xid, at.term) == txn::Decisions::Taken::now;
      if (decide.step && is_first && of_saga(*decide.step) == Effect::nothing &&
          !VOW_INJECTED_BUG(commits_a_step_twice))
        return Effect::refused;
      const Effect effect = (*this)(decide.decide);
      if (effect == Effect::done) {
        for (const sagas::Begin& each : decide.sagas) (void)machine.sagas_.apply(each, at.term);
      }
      return effect;
    }
    Effect of_saga(const sagas::Record& record) const {
      sagas::Sagas::Effect effect = machine.sagas_.apply(record, at.term);
      if (effect.ended) machine.ended_ = sagas::Sagas::Running{effect.saga, *std::move(effect.ended)};
      return effect_if(effect.changed);
    }
    Effect operator()(const sagas::StepDone& done) const { return of_saga(done); }
    Effect operator()(const sagas::StepUndone& undone) const { return of_saga(undone); }
    Effect operator()(const sagas::TurnBack& turn) const { return of_saga(turn); }
    Effect operator()(const sagas::Acted& acted) const { return of_saga(acted); }
    Effect operator()(const sagas::AddStep& added) const { return of_saga(added); }
    Effect operator()(const sagas::Complete& complete) const { return of_saga(complete); }
    Effect operator()(const locks::Record& record) const {
      machine.lock_effect_ = machine.locks_.apply(record, at.term);
      return effect_if(machine.lock_effect_.kind == locks::Effect::Kind::done);
    }
    Effect operator()(const txn::Finish& finish) const {
      machine.decisions_.finish(finish);
      return Effect::done;
    }
    Effect operator()(const txn::Advance& advance) const {
      machine.decisions_.advance(advance);
      return Effect::done;
    }
    Effect operator()(const txn::Force& force) const { return effect_if(machine.decisions_.force(force)); }
    Effect operator()(const txn::SetTime& set) const {
      machine.decisions_.set_time(set, at.term);
      machine.sagas_.time_was_set(set.stamp_ms);
      return Effect::done;
    }
    Effect operator()(const Found& found) const {
      const bool is_new = machine.decisions_.cell() == 0;
      if (is_new) machine.decisions_.found(found.cell, found.incarnation);
      return effect_if(is_new);
    }
    Effect operator()(const Describe& describe) const {
      machine.members_[describe.node] = describe.addresses;
      return Effect::done;
    }
  };
  ended_.reset();
  return std::visit(Visitor{*this, at}, command);
}

std::uint64_t Machine::digest() const {
  ByteWriter out;
  for (const auto& [node, addresses] : members_) {
    out.u64(node.value());
    put(out, addresses);
  }
  out.u64(sum_of(sagas_) + sum_of(locks_.leases()) + sum_of(locks_.entries()) + locks_.counter());
  return checksum(out.view(), decisions_.digest());
}

}  // namespace vow::machine
