// The branches that a transaction has in this process.
//
//               prepare()              finish(), or roll_back()
//    active ──────────────▶ prepared ──────────────────────────▶ finished
//      │ roll_back()           │ release()
//      └──▶ finished           └──▶ left to the coordinator's command, or to recovery
//
// This class does as it is told. Once a branch's vote may have been sent, the role must not roll it back without the
// coordinator's decision, because the transaction may have committed elsewhere. PhaseTwo holds every prepared branch
// until it is finished, so a branch that is released or fails to finish is never forgotten.
#pragma once

#include <atomic>
#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "participant-sdk/cpp/transaction/parts/gate.h"

namespace vow::sdk {

struct Enlisted {
  std::string resource{};  // a copy, because the resource may be destroyed first
  preparation id;
  std::unique_ptr<vow::branch> work{};
  std::shared_ptr<HeldBranch> held{};      // set once prepared
  std::unique_ptr<SharedBranch> shared{};  // replaces `work` for a shared branch
  access_mode mode = access_mode::read_write;
  [[nodiscard]] vow::branch* active_branch() const { return shared ? shared->work.get() : work.get(); }
};

// The functions up to is_empty() are thread-safe. The others require that the gate is closed.
class Branches {
 public:
  using Make = std::function<std::unique_ptr<branch>(const preparation& id)>;

  Branches(const TransactionContext& context, Gate& gate) : context_(context), gate_(gate) {}

  // Creates a branch with a new nonce, and adds it.
  branch& begin(const std::string& resource, std::string name, access_mode mode, const Make& make);
  branch& add(Enlisted enlisted);
  // Returns the resource's XA branch, or null.
  [[nodiscard]] branch* find(const Gate::Lock&, const std::string& resource) const;
  [[nodiscard]] bool is_read_only(const std::string& resource) const;
  [[nodiscard]] std::string next_barrier_name(const Gate::Lock&, const std::string& resource);
  [[nodiscard]] bool is_empty(const Gate::Lock&) const { return all_.empty(); }

  // Returns whether one of the databases recognizes the exception as a reason to retry.
  [[nodiscard]] bool is_transient(const std::exception& thrown) const;
  [[nodiscard]] std::vector<Enlisted>& all() { return all_; }
  // Returns whether any branch was begun, even a TCC action whose try has failed.
  [[nodiscard]] bool were_used() const { return !all_.empty() || barrier_branches_ > 0; }
  // Returns whether prepare() may leave a branch prepared.
  [[nodiscard]] bool may_prepare() const;

  // Prepares all branches that are not shared, and returns those that have written.
  [[nodiscard]] std::vector<Enlisted*> prepare();
  // Commits or rolls back the prepared branches. One that fails is released, and the coordinator resends its command.
  void finish(bool committed);
  // Releases the prepared branches: all of them, or those before `end`.
  void release(const Enlisted* end = nullptr);
  // Rolls back all branches. One that fails is rolled back when its connection closes or its deadline passes.
  void roll_back();
  // Returns the misuse that roll_back() has found if the application committed a part of a branch itself, or null.
  [[nodiscard]] std::exception_ptr escaped_work() const { return escaped_work_; }
  // Returns whether an action has failed to finish here, and was left to the coordinator.
  [[nodiscard]] bool has_unfinished_action() const { return has_unfinished_action_; }
  // Returns whether finish() has left a branch to a later retry.
  [[nodiscard]] bool has_unfinished() const { return has_unfinished_; }

 private:
  void for_each(const std::function<void(Enlisted&)>& task);
  void finish_branch(Enlisted& enlisted, bool committed);
  void roll_back_branch(Enlisted& enlisted);
  void roll_back_unprepared(branch& work);

  const TransactionContext& context_;
  Gate& gate_;
  std::vector<Enlisted> all_;
  std::uint32_t barrier_branches_ = 0;  // including those that failed to begin
  bool has_unfinished_action_ = false;  // needs no guard, because barrier branches finish sequentially
  std::atomic<bool> has_unfinished_ = false;
  std::exception_ptr
      escaped_work_;  // guarded by the gate's mutex during roll_back(), whose branches run in parallel
};

}  // namespace vow::sdk
