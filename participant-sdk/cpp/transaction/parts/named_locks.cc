#include "participant-sdk/cpp/transaction/parts/named_locks.h"

#include <fmt/format.h>

#include "participant-sdk/cpp/lock/locks.h"
#include "participant-sdk/cpp/support/errors.h"

namespace vow::sdk {

std::optional<std::uint64_t> NamedLocks::find(const Gate::Lock&, std::string_view name,
                                              bool is_shared) const {
  const auto existing = locks_.find(name);
  if (existing == locks_.end()) return std::nullopt;
  if (is_shared || !existing->second.is_shared) return existing->second.token;

  throw bad_options(fmt::format("'{}' cannot upgrade the shared lock '{}' to exclusive", context_.name, name),
                    "acquire the lock exclusively from the start");
}

std::uint64_t NamedLocks::acquire(Gate::Lock lock, std::string_view name, lock_options options) {
  were_requested_ = true;  // before the request, which may be granted even if its response is lost
  lock.unlock();

  constexpr std::size_t max_owner_bytes = 128;
  if (options.owner.empty()) options.owner = context_.name.substr(0, max_owner_bytes);
  if (!options.stop.stop_possible()) options.stop = context_.options.stop;
  TraceSpan waiting = context_.span.child("vow.lock_wait", context_.xid, name);
  const auto held = acquire_lock(context_.core, context_.core.clusters(), context_.core.leases(), name,
                                 options, /*queue=*/true, context_.xid, context_.deadline);
  held->detach();  // The coordinator releases the lock when the transaction ends.
  waiting.finish("acquired");

  lock.lock();
  locks_.emplace(name, OwnLock{held->token, options.shared, held->request.lease});
  return held->token;
}

// The leader requests that rollback itself, so the response looks like any other requested rollback.
void NamedLocks::throw_if_lease_ended(const wire::TransactionResponse& response) const {
  if (response.reason != wire::Reason::requested) return;
  for (const auto& [lock_name, own] : locks_) {
    if (context_.core.leases().is_lost(own.lease)) {
      throw lock_lease_ended(context_.xid, context_.name, lock_name,
                             context_.core.options().lease_ttl.count());
    }
  }
}

}  // namespace vow::sdk
