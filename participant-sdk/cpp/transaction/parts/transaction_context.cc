#include "participant-sdk/cpp/transaction/parts/transaction_context.h"

#include "participant-sdk/cpp/support/errors.h"

namespace vow::sdk {

void TransactionContext::check_deadline(const std::string& resource, std::string_view operation) const {
  if (now() >= deadline) throw deadline_passed(xid, resource, operation);
}

std::shared_ptr<Connection> TransactionContext::connect(const Target& target) {
  Clusters::Route route = core.clusters().connect(target, deadline, options.stop);
  if (!route.connection) throw_unavailable(target);

  session = route.session;
  return std::move(route.connection);
}

void TransactionContext::await_session() const {
  if (session->connection(deadline, options.stop, OnOutage::fail) != nullptr) return;

  // Leave a deadline that has passed first to the caller, whose error names it.
  if (now() >= deadline && !session->is_unreachable()) return;
  throw_unavailable({.cluster_id = session->cluster_id()});
}

void TransactionContext::throw_unavailable(const Target& target) const {
  core.throw_if_forked();  // A test may have crashed the client meanwhile.
  if (!options.stop.stop_requested()) core.clusters().throw_if_denied(target, name);
  if (options.stop.stop_requested()) throw stopped(name);
  throw no_coordinator(name, core.clusters().last_error(target));
}

}  // namespace vow::sdk
