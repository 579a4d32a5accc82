// Generates random commands in which every field varies.
#pragma once

#include <array>
#include <string>
#include <utility>
#include <variant>
#include <vector>

#include "common/base/random.h"
#include "tests/state/machine/reflection.h"

namespace vow::machine::test {

class Generator {
 public:
  // Without a machine, values are arbitrary: integers of all widths and strings of any bytes. With one, they
  // come from small ranges and refer to its transactions, sagas and locks, so that commands take effect.
  explicit Generator(std::uint64_t seed, const Machine* machine = nullptr)
      : random_(seed), machine_(machine), cluster_{between(1, 1'000), between(1, 1'000)} {}

  [[nodiscard]] Bootstrap bootstrap() const { return cluster_; }
  Restore restore() {
    return {now_ms_, between(1, 1'000),   make<NodeId>(),      make<std::string>(),
            0,       make<std::string>(), make<std::string>(), {make<std::string>()}};
  }
  // Returns the log position at which to apply the latest command.
  [[nodiscard]] storage::LogPosition position() const { return {Index(1), Term(term_)}; }

  // Returns a command of cluster version 1. The sequence is fixed, because RecordFormat.IsStable has its checksum.
  Command command() {
    now_ms_ += random_.chance(0.002) ? 7'200'000 : random_.below(2'000);
    if (random_.chance(0.25)) return registered_command();
    // Most other commands need a decision, a saga or a lock to act on.
    if (random_.chance(0.15)) return make<Decide>();
    if (random_.chance(0.15)) return make<locks::Record>();
    if (random_.chance(0.1)) return make<sagas::AdministerSaga>();
    if (random_.chance(0.2)) return make<sagas::CompleteStep>();
    if (random_.chance(0.1)) return make<sagas::FireTimer>();
    return make<Command>();
  }

  // Returns one of the commands that cluster version 2 has added.
  Command version_2_command() {
    if (random_.chance(0.3)) return make<ForgetResource>();
    return make<RememberedResource>();
  }

  template <class T>
  T make() {
    T value{};
    fill(value);
    return value;
  }

  // The visitor for reflect().
  template <class T>
  void operator()(const std::string& name, T& field) {
    fill(field);
    if constexpr (std::is_same_v<T, std::uint64_t>) {
      if (machine_ != nullptr && name.ends_with(".timestamp_ms")) field = now_ms_;
    }
  }

 private:
  static constexpr std::size_t version_1_commands = 26;  // the first alternatives of Command

  std::uint32_t between(std::uint32_t low, std::uint32_t high) {
    return static_cast<std::uint32_t>(random_.between(low, high));
  }

  // Returns a random record of a table, or null.
  auto pick(const auto& table) -> decltype(table.at(0)) {
    for (int attempt = 0; attempt < 20 && table.slots() > 0; ++attempt) {
      if (auto record = table.at(random_.below(table.slots()))) return record;
    }
    return {};
  }

  txn::Xid new_xid() {
    sequence_ += between(1, 100);
    return {
        cluster_.cluster_id, cluster_.incarnation, term_, between(1, 30), now_ms_, between(1, 3), sequence_};
  }

  // Returns a plausible next command for the latest registered transaction.
  Command registered_command() {
    if (machine_ == nullptr) return make<registered::Record>();
    const registered::Transaction* const latest = machine_->registered().find(registered_xid_);
    if (latest == nullptr || random_.chance(0.12)) return make<registered::Open>();
    if (random_.chance(0.3)) return make<registered::UpdateBranch>();
    if (!latest->is_concluded()) {
      if (random_.chance(0.6)) return make<registered::Register>();
      return make<registered::Conclude>();
    }
    if (random_.chance(0.5)) return make<registered::Force>();
    return txn::Finish{now_ms_, {registered_xid_}};
  }

  template <class T>
  void fill(T& value) {
    if constexpr (std::is_same_v<T, bool>) {
      value = random_.chance(0.5);
    } else if constexpr (std::is_integral_v<T>) {
      value = static_cast<T>(machine_ ? random_.below(3) : random_.next() >> random_.below(64));
    } else {
      reflect(*this, value);
      adjust(value);
    }
  }
  void fill(std::string& text) {
    text.resize(random_.below(machine_ ? 3 : 40));
    for (char& c : text) c = static_cast<char>(machine_ ? between('a', 'b') : between(0, 255));
  }
  void fill(txn::BranchName& name) {
    name = *txn::BranchName::parse(std::array{"a", "b-1", "0123456789"}[random_.below(3)]);
  }
  void fill(txn::Xid& xid) {
    const auto decision = machine_ ? pick(machine_->decisions()) : std::nullopt;
    xid = decision ? decision->xid : new_xid();
  }
  void fill(sagas::AdminAction::Kind& kind) { kind = static_cast<sagas::AdminAction::Kind>(between(1, 6)); }
  void fill(sagas::StepKind& kind) {
    kind = static_cast<sagas::StepKind>(random_.chance(0.7) ? 0 : between(1, 3));
  }
  void fill(sagas::InDoubt& policy) { policy = static_cast<sagas::InDoubt>(between(0, 1)); }
  void fill(sagas::Condition::Operator& op) { op = static_cast<sagas::Condition::Operator>(between(0, 6)); }
  void fill(sagas::Digest& digest) { digest = {random_.below(100), 0, 0, machine_ ? 0 : random_.next()}; }
  void fill(registered::RowHash& row) { row = {random_.below(200), machine_ ? 0 : random_.next()}; }
  void fill(registered::Protocol& kind) {
    kind = random_.chance(0.5) ? registered::Protocol::xa : static_cast<registered::Protocol>(between(0, 4));
  }
  void fill(registered::Withdrawal& kind) { kind = static_cast<registered::Withdrawal>(between(0, 2)); }
  void fill(txn::Reason& reason) { reason = static_cast<txn::Reason>(between(0, 3)); }
  void fill(Term& term) { term = Term(random_.chance(0.3) ? 0 : term_); }
  void fill(locks::LeaseId& id) {
    const locks::Lease* lease = machine_ ? pick(machine_->locks().leases()) : nullptr;
    id = lease ? lease->lease_id : locks::LeaseId(make<std::uint64_t>());
  }
  template <class Tag>
  void fill(Number<Tag>& number) {
    number = Number<Tag>(make<std::uint64_t>());
  }
  template <class T>
  void fill(std::optional<T>& value) {
    if (random_.chance(0.6)) value = make<T>();
  }
  template <class T>
  void fill(Boxed<T>& value) {
    if (random_.chance(0.15)) value = make<T>();
  }
  template <class T>
  void fill(std::vector<T>& list) {
    list.resize(random_.below(machine_ || random_.chance(0.95) ? 4 : 20));
    for (T& element : list) fill(element);
  }
  template <class... T>
  void fill(std::variant<T...>& value) {
    constexpr bool is_command = std::is_same_v<std::variant<T...>, Command>;
    std::uint64_t index = random_.below(is_command ? version_1_commands : sizeof...(T));
    ((index-- == 0 ? void(value = make<T>()) : void()), ...);
  }

  // adjust() establishes the invariants of a type after its fields were filled independently.
  void adjust(auto&) {}
  void adjust(txn::ProposedBranch& branch) { branch.resource += "db"; }
  void adjust(txn::Decide& decide) { decide.xid = new_xid(); }
  void adjust(registered::Open& open) {
    open.xid = new_xid();
    open.xid.timeout_s *= 20;
    open.xid.session |= txn::Xid::registered_bit;
    registered_xid_ = open.xid;
  }
  void adjust(registered::Register& branch) {
    branch.xid = registered_xid_;
    branch.branch_id += random_.below(1'000);
  }
  void adjust(registered::Conclude& conclude) { conclude.xid = registered_xid_; }
  void adjust(registered::ReleaseRows& release) { release.xid = registered_xid_; }
  // Points a command at the last branch of the latest registered transaction, and returns that transaction.
  const registered::Transaction* aim_at_branch(txn::Xid& xid, std::uint64_t& branch_id) {
    xid = registered_xid_;
    const registered::Transaction* const latest = machine_ ? machine_->registered().find(xid) : nullptr;
    if (latest != nullptr && !latest->branches.empty()) branch_id = latest->branches.back().branch_id;
    return latest;
  }
  void adjust(registered::UpdateBranch& update) {
    const registered::Transaction* const latest = aim_at_branch(update.xid, update.branch_id);
    if (latest != nullptr && latest->is_concluded()) update.withdrawal = registered::Withdrawal::failed;
  }
  void adjust(registered::Force& force) { aim_at_branch(force.xid, force.branch_id); }
  void adjust(txn::ForceOutcome& force) {
    if (machine_ != nullptr) force.xid.epoch += 2'000;  // of a lost history
    const registered::Transaction* const entry = machine_ ? pick(machine_->registered()) : nullptr;
    if (entry != nullptr && entry->state == registered::State::in_doubt) force.xid = entry->xid;
    if (machine_ != nullptr && !force.committed) force.preparations.clear();
  }
  void adjust(txn::AdvanceTime& advance) { advance.horizon_ms = random_.below(now_ms_); }
  void adjust(sagas::ExpireKeys& expiry) {
    expiry = {now_ms_ - random_.below(400'000), now_ms_ - random_.below(800'000)};
  }
  void adjust(txn::ResetTime& reset) {
    if (!random_.chance(0.1)) return;
    ++term_;
    reset.timestamp_ms = now_ms_ -= random_.below(400'000);
  }
  void adjust(Decide& decide) {
    std::uint32_t index = 0;
    for (sagas::StartSaga& begin : decide.sagas)
      begin = {{decide.xid, index++}, begin.definition, decide.timestamp_ms};
    if (decide.step) decide.step->xid = decide.xid;
  }
  void adjust(sagas::SagaId& id) {
    if (const auto* running = machine_ ? pick(machine_->sagas()) : nullptr) id = running->id;
  }
  void adjust(sagas::TransactionalStep& step) {
    const sagas::Saga* saga = machine_ ? machine_->sagas().find(step.saga) : nullptr;
    if (saga != nullptr && !saga->tasks().empty()) step.task = saga->tasks().front();
  }
  // Points a command at the first task that it can affect, because a random task rarely qualifies.
  void aim(sagas::SagaId& id, std::size_t& step, auto qualifies) {
    for (std::size_t slot = 0; machine_ != nullptr && slot < machine_->sagas().slots(); ++slot) {
      const auto* const running = machine_->sagas().at(slot);
      if (running == nullptr || running->saga.is_paused()) continue;
      for (const sagas::Task& task : running->saga.tasks()) {
        if (!qualifies(running->saga, task.step)) continue;
        id = running->id;
        step = task.step;
        return;
      }
    }
  }
  void adjust(sagas::FireTimer& timer) {
    aim(timer.saga, timer.step, [&](const sagas::Saga& saga, std::size_t step) {
      return saga.timer_ms(step).value_or(UINT64_MAX) <= now_ms_;
    });
  }
  void adjust(sagas::AdministerSaga& admin) {
    if (admin.action.kind != sagas::AdminAction::Kind::new_key) return;
    aim(admin.saga, admin.action.step, [&](const sagas::Saga& saga, std::size_t step) {
      sagas::AdminAction action = admin.action;
      action.step = step;
      action.key_generation = saga.steps()[step].key_generation;
      if (!sagas::Saga(saga).apply_action(action)) return false;
      admin.action = action;
      return true;
    });
  }
  void adjust(sagas::Step& step) { step.pivot = random_.chance(0.1); }
  void adjust(sagas::Definition& definition) {
    if (definition.result.size() == 2) definition.result = R"("$.input.missing")";  // an unusable result
    for (std::size_t i = 0; i < definition.steps.size(); ++i) {
      if (i == 0) definition.steps[i].dependencies.clear();
      for (std::size_t& index : definition.steps[i].dependencies) index %= i;
    }
  }
  void adjust(locks::Request& request) { request.request_id += random_.below(5); }
  void adjust(locks::RevokeLock& revoke) {
    revoke.reason += ": stuck";  // never empty, because an empty reason means "not revoked"
    const locks::Entry* entry = machine_ ? pick(machine_->locks().entries()) : nullptr;
    if (entry != nullptr) revoke = {entry->name, entry->token, revoke.reason};
  }

  Random random_;
  const Machine* machine_;
  Bootstrap cluster_;
  txn::Xid registered_xid_;
  std::uint32_t term_ = 2;
  std::uint32_t sequence_ = 0;
  std::uint64_t now_ms_ = 1'700'000'000'000;
};

}  // namespace vow::machine::test
