// The initiator of a transaction that begins while no coordinator is reachable.
//
// Work in a single database needs no coordinator, and should not fail with it. But whether a body uses only one is
// known only at its end. So it runs optimistically, and anything more throws NeedsCoordinator before any branch is
// prepared. client::run() then rolls it back, and fails, or runs the body again with a coordinator if it allows retries.
#pragma once

#include <string>

#include "participant-sdk/cpp/transaction/initiator.h"

namespace vow::sdk {

class StandaloneInitiator final : public Initiator {
 public:
  StandaloneInitiator(ClientCore& core, std::string name, const run_options& options);
  ~StandaloneInitiator() override { roll_back_if_active(); }

  std::uint64_t take_lock(std::string_view name, const lock_options& options) override;
  std::string start_saga(wire::NewSaga saga, bool on_home) override;

 private:
  void before_distribution(const Gate::Lock&) override { throw_needs_coordinator(); }
  [[nodiscard]] bool is_known_elsewhere(const Gate::Lock&) const override { return false; }
  void run_commit() override;
  void roll_back(bool /*was_open*/) override { roll_back_here(); }

  std::size_t sagas_ = 0;  // the number that the body has started
};

}  // namespace vow::sdk
