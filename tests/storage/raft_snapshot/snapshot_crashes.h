// Checks the snapshot store's invariants after a crash or a disk error at every step of an installation,
// optionally followed by a power loss.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string>

#include "storage/raft_snapshot/snapshot_store.h"

namespace vow::storage {

struct CrashScenario {
  bool has_older = true;  // whether a snapshot is already installed
  bool receives = false;  // whether the new snapshot comes from a peer instead of the local state machine
};

struct CrashReport {
  std::uint64_t runs = 0;
  std::uint64_t kept_older = 0;
  std::uint64_t found_newer = 0;
  std::uint64_t resumed = 0;  // runs that resumed a partial file
  // The first violated invariant and the parameters that reproduce it.
  std::optional<std::string> violation;
};

// Crashes at every step, with `outcomes` random outcomes each, and checks that latest() is the intact older
// or newer snapshot; that it is the newer one if that was acknowledged; that it survives another power loss;
// that no stray file remains; and that the installation can be repeated.
[[nodiscard]] CrashReport crash_at_every_step(const CrashScenario& scenario, std::uint64_t outcomes);
// Performs the same checks with each kind of error injected into every disk call.
[[nodiscard]] CrashReport fail_at_every_call(const CrashScenario& scenario, std::uint64_t outcomes);

}  // namespace vow::storage
