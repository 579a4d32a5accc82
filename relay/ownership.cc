#include "relay/ownership.h"

#include <set>
#include <stdexcept>
#include <utility>

#include <fmt/format.h>

#include "participant-sdk/cpp/support/errors.h"

namespace vow::sdk {

std::uint32_t OutboxOwnership::await_cluster_id(const std::stop_token& stop) {
  Clusters& clusters = core_.clusters();
  const CoordinatorSession* const known = clusters.home();
  if (known != nullptr && known->cluster_id() != 0) return known->cluster_id();

  const Target home{.home = true};
  const Clusters::Route route =
      clusters.connect(home, core_.clock().now() + core_.options().coordinator_timeout, stop);
  if (route.connection) return route.session->cluster_id();

  const std::string name = "relay of " + resource_;
  clusters.throw_if_denied(home, name);
  throw no_coordinator(name, clusters.last_error(home));
}

bool OutboxOwnership::check(sql::Outbox& outbox, std::uint32_t cluster_id) {
  const sql::OutboxBinding binding = outbox.binding().read();
  if (binding.cluster_id != 0 && binding.cluster_id != cluster_id) {
    reject(outbox, binding, cluster_id, relay_of_other_cluster(binding.cluster_id, cluster_id));
  }

  // An unbound outbox is not necessarily free: its own relay may be of 0.2.0, or may not have started yet.
  if (binding.cluster_id == 0) check_traces(outbox, binding, cluster_id);

  std::string conflict;
  if (binding.rejected_cluster_id != 0 && binding.rejected_cluster_id != cluster_id) {
    conflict = fmt::format("a relay of cluster {} is trying to use this outbox, and is rejected",
                           binding.rejected_cluster_id);
  }
  if (report_conflict(conflict) && !conflict.empty()) {
    core_.log(log_level::warning,
              fmt::format("relay of {}: {}; correct the url of that relay", resource_, conflict));
  }
  return binding.cluster_id == cluster_id;
}

// Staging is usually upgraded before production, whose relay of 0.2.0 has left a token, but no cluster ID. It may also
// keep the outbox empty, and this user may be unable to read the registrations. So the absence of another cluster
// proves nothing, and an outbox that has had a relay must show this cluster. Its next transaction's message will.
//
// This is no part of check(), so that a standby stays ready while such a relay of its own cluster has the lock.
void OutboxOwnership::bind(sql::Outbox& outbox, std::uint32_t cluster_id) {
  const sql::BindingRows rows = outbox.binding();
  const sql::OutboxBinding binding = rows.read();
  const bool shows_own_cluster = check_traces(outbox, binding, cluster_id);
  if (!shows_own_cluster && rows.has_had_relay()) {
    reject(outbox, binding, cluster_id, relay_after_unknown_relay(cluster_id));
  }

  rows.bind_first(cluster_id);
}

bool OutboxOwnership::check_traces(sql::Outbox& outbox, const sql::OutboxBinding& binding,
                                   std::uint32_t cluster_id) {
  const std::set<std::uint32_t> traces = outbox.find_clusters();
  for (const std::uint32_t id : traces) {
    const CoordinatorSession* const session =
        core_.clusters().resolve({.cluster_id = id}, core_.clock().now(), {});
    if (session == nullptr) throw std::runtime_error(core_.clusters().last_error({.cluster_id = id}));
    if (session->cluster_id() != id)
      reject(outbox, binding, cluster_id, relay_of_unknown_cluster(id, cluster_id));
  }
  return !traces.empty();
}

void OutboxOwnership::reject(sql::Outbox& outbox, const sql::OutboxBinding& binding, std::uint32_t cluster_id,
                             const misuse& cause) {
  report_conflict(cause.info().message);

  const bool is_noted = binding.rejected_cluster_id == cluster_id &&
                        binding.rejection_age < sql::OutboxBinding::rejection_lifetime / 3;
  try {
    if (!is_noted) outbox.binding().note_rejection(cluster_id);
  } catch (const std::exception& failure) {
    // The rejection matters more to this relay's operator than a missing privilege in the wrong database.
    core_.log(log_level::debug,
              fmt::format("relay of {}: cannot note its rejection: {}", resource_, failure.what()));
  }
  throw cause;
}

bool OutboxOwnership::report_conflict(const std::string& conflict) {
  const std::optional<std::string> previous = std::exchange(conflict_, conflict);
  if (previous == conflict) return false;

  core_.resources().set_outbox_conflict(resource_, conflict);
  if (previous || !conflict.empty()) core_.on_connected();  // Starts a scan, which reports the change.
  return true;
}

}  // namespace vow::sdk
