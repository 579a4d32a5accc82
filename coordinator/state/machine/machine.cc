#include "coordinator/state/machine/machine.h"

#include "coordinator/common/base/bug_injection.h"
#include "coordinator/common/base/checksum.h"
#include "coordinator/state/machine/record_fields.h"

namespace vow::machine {
namespace {

Effect effect_if(bool done) { return done ? Effect::done : Effect::nothing; }

// Sums the checksums, because replicas may store the records in different slots.
std::uint64_t sum_of(const auto& records, Encoder& encoder) {
  std::uint64_t sum = 0;
  for (std::size_t slot = 0; slot < records.slots(); ++slot) {
    if (records.at(slot) == nullptr) continue;
    encoder.write(*records.at(slot));
    sum += checksum(encoder.take());
  }
  return sum;
}

}  // namespace

Effect Machine::apply(storage::LogPosition at, const Command& command) {
  struct Visitor {
    Machine& machine;
    storage::LogPosition at;

    // A duplicate decision must not start its sagas again: they may have finished since.
    Effect operator()(const Decide& decide) const {
      using Taken = txn::Decisions::Taken;
      if (decide.step && machine.decisions_.would_take(decide.xid, at.term) == Taken::now &&
          of_saga(*decide.step) == Effect::nothing && !VOW_INJECTED_BUG(commits_a_step_twice))
        return Effect::refused;
      if (machine.decisions_.decide(decide, at.term) != Taken::now) return Effect::nothing;
      for (const sagas::Begin& each : decide.sagas) (void)machine.sagas_.apply(each, at.term);
      return Effect::done;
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
  Encoder encoder;
  const std::uint64_t tables =
      sum_of(sagas_, encoder) + sum_of(locks_.leases(), encoder) + sum_of(locks_.entries(), encoder);
  for (const auto& [node, addresses] : members_) encoder.write(Describe{node, addresses});
  encoder.write(tables + locks_.counter());
  return checksum(encoder.take(), decisions_.digest());
}

}  // namespace vow::machine
