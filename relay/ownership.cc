#include "relay/ownership.h"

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
  const std::uint32_t foreign_id = binding.cluster_id == 0 ? find_foreign_cluster(outbox) : 0;
  if (foreign_id != 0) reject(outbox, binding, cluster_id, relay_of_unknown_cluster(foreign_id, cluster_id));

  std::string conflict;
  if (binding.rejected_cluster_id != 0) {
    conflict = fmt::format("a relay of cluster {} is trying to use this outbox, and is rejected",
                           binding.rejected_cluster_id);
  }
  if (report_conflict(conflict) && !conflict.empty()) {
    core_.log(log_level::warning,
              fmt::format("relay of {}: {}; correct the url of that relay", resource_, conflict));
  }
  return binding.cluster_id == cluster_id;
}

std::uint32_t OutboxOwnership::find_foreign_cluster(sql::Outbox& outbox) {
  for (const std::uint32_t id : outbox.find_clusters(resource_)) {
    const CoordinatorSession* const session =
        core_.clusters().resolve({.cluster_id = id}, core_.clock().now(), {});
    if (session == nullptr) throw std::runtime_error(core_.clusters().last_error({.cluster_id = id}));
    if (session->cluster_id() != id) return id;
  }
  return 0;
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
