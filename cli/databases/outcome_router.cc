#include "cli/databases/outcome_router.h"

#include <algorithm>

#include <Poco/JSON/Array.h>

#include "common/types/xid.h"

namespace vow::cli {
namespace {

std::uint32_t cluster_id_of(const preparation& id) {
  return txn::parse_xid(id.xid).value_or(txn::Xid()).cluster_id;
}

}  // namespace

OutcomeRouter::OutcomeRouter(const Context& context, const std::string& error_prefix)
    : is_narrowed_(!context.cluster.empty()) {
  const std::vector<Context> contexts = context.clusters();
  bool has_response = false;
  for (const Context& entry : contexts) {
    clusters_.push_back({entry});
    Cluster& cluster = clusters_.back();
    try {
      const Client client = entry.client();
      cluster.querier.emplace(client.client_addresses(error_prefix), client.credentials());
      cluster.id = cluster.querier->cluster_id();
      has_response = true;
    } catch (const CommandFailed& failed) {
      // The command continues if any cluster responds.
      if (!has_response && clusters_.size() == contexts.size()) throw;
      entry.report(failed.diagnostic());
    }
  }
}

std::vector<std::optional<Outcome>> OutcomeRouter::outcomes(const std::vector<preparation>& preparations) {
  // Send the xids of unlisted clusters to the first cluster, which responds `wrong_cluster`. Do so only if
  // all cluster ids are known, because such an xid may otherwise belong to a cluster that did not respond.
  const bool knows_all_ids =
      std::ranges::all_of(clusters_, [](const Cluster& cluster) { return cluster.id.has_value(); });
  const Cluster* const fallback = knows_all_ids ? &clusters_.front() : nullptr;

  std::vector<std::optional<Outcome>> results(preparations.size());
  for (Cluster& cluster : clusters_) {
    if (!cluster.querier) continue;

    std::vector<std::size_t> positions;
    std::vector<preparation> batch;
    for (std::size_t i = 0; i < preparations.size(); ++i) {
      const Cluster* const target = owner(preparations[i]);
      if ((target != nullptr ? target : fallback) != &cluster) continue;
      positions.push_back(i);
      batch.push_back(preparations[i]);
    }

    try {
      const std::vector<Outcome> found = cluster.querier->outcomes(batch);
      for (std::size_t i = 0; i < found.size(); ++i) results[positions[i]] = found[i];
    } catch (const CommandFailed& failed) {
      if (!has_several()) throw;
      cluster.context.report(failed.diagnostic());
      cluster.querier.reset();
    }
  }
  return results;
}

bool OutcomeRouter::is_selected(const preparation& id) const { return !is_narrowed_ || owner(id) != nullptr; }

std::optional<std::uint32_t> OutcomeRouter::selected_id() const {
  return is_narrowed_ ? clusters_.front().id : std::nullopt;
}

std::vector<std::pair<std::uint32_t, Context>> OutcomeRouter::responding() const {
  std::vector<std::pair<std::uint32_t, Context>> result;
  for (const Cluster& cluster : clusters_) {
    if (cluster.querier) result.emplace_back(cluster.id.value(), cluster.context);
  }
  return result;
}

bool OutcomeRouter::is_partial() const {
  return std::ranges::any_of(clusters_, [](const Cluster& cluster) { return !cluster.querier; });
}

json::Value OutcomeRouter::only_cluster_id() const {
  return has_several() ? json::Value() : json::Value(clusters_.front().id.value());
}

std::string OutcomeRouter::owner_name(const preparation& id) const {
  const Cluster* const cluster = owner(id);
  const bool has_name = cluster != nullptr && !cluster->context.cluster.empty();
  return has_name ? cluster->context.cluster : std::to_string(cluster_id_of(id));
}

Table OutcomeRouter::summary_table(const std::vector<preparation>& branches) const {
  Table table({"CLUSTER", "ID", "BRANCHES"});
  for (const Cluster& cluster : clusters_) {
    table.row({cluster.context.cluster, cluster.id ? std::to_string(*cluster.id) : "unknown",
               cluster.id ? std::to_string(count_owned(cluster, branches)) : "unknown"});
  }
  return table;
}

void OutcomeRouter::add_summary(JsonObject& object, const std::vector<preparation>& branches) const {
  Poco::JSON::Array entries;
  for (const Cluster& cluster : clusters_) {
    entries.add(json_object(
        {{"name", cluster.context.cluster},
         {"cluster_id", cluster.id ? json::Value(*cluster.id) : json::Value()},
         {"branches", cluster.id ? json::Value(count_owned(cluster, branches)) : json::Value()}}));
  }
  object.set("partial", is_partial());
  object.set("clusters", entries);
}

const OutcomeRouter::Cluster* OutcomeRouter::owner(const preparation& id) const {
  const auto found = std::ranges::find(clusters_, std::optional(cluster_id_of(id)), &Cluster::id);
  return found == clusters_.end() ? nullptr : &*found;
}

std::size_t OutcomeRouter::count_owned(const Cluster& cluster,
                                       const std::vector<preparation>& branches) const {
  return static_cast<std::size_t>(std::ranges::count_if(
      branches, [&](const preparation& id) { return cluster_id_of(id) == cluster.id; }));
}

}  // namespace vow::cli
