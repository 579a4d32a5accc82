#include "participant-sdk/cpp/transaction/standalone_initiator.h"

#include <algorithm>
#include <utility>

#include "common/types/xid.h"
#include "participant-sdk/cpp/transaction/parts/named_locks.h"

namespace vow::sdk {

// The xid has cluster id 0, so it belongs to no coordinator.
StandaloneInitiator::StandaloneInitiator(ClientCore& core, std::string name, const run_options& options)
    : Initiator(core, std::move(name), options) {
  const auto now = std::chrono::system_clock::now().time_since_epoch();
  txn::Xid local;
  local.begin_ms =
      static_cast<std::uint64_t>(std::chrono::duration_cast<std::chrono::milliseconds>(now).count());
  local.timeout_s = static_cast<std::uint32_t>(std::clamp<std::int64_t>(
      std::chrono::ceil<std::chrono::seconds>(context_.options.timeout).count(), 1, txn::Xid::max_timeout_s));
  local.session = static_cast<std::uint32_t>(core.random_below(txn::Xid::max_native_session)) + 1;
  local.sequence = static_cast<std::uint32_t>(core.random_below(txn::Xid::max_sequence)) + 1;
  context_.xid = txn::to_string(local);
}

std::uint64_t StandaloneInitiator::take_lock(std::string_view /*name*/, const lock_options& /*options*/) {
  const auto lock = gate_.lock_open(NamedLocks::subject);
  require_home(lock, "tx::lock()");
  throw_needs_coordinator();
}

// Leaves the need for a coordinator to the commit, because the body may still roll back.
std::string StandaloneInitiator::start_saga(wire::NewSaga /*saga*/, bool on_home) {
  const auto lock = gate_.lock_open(context_.name);
  if (on_home) require_home(lock, "a saga with saga_options::home");
  return saga_id(context_.xid, sagas_++);
}

void StandaloneInitiator::run_commit() {
  if (sagas_ > 0 || is_saga_step()) throw_needs_coordinator();
  if (branches_.all().empty()) return;

  if (!can_commit_one_phase()) throw_needs_coordinator();
  commit_one_phase();
}

}  // namespace vow::sdk
