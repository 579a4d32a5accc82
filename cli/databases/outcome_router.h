// Sends each outcome query to the cluster that owns the transaction.
//
// The ID of a cluster that does not respond is unknown. It may own any branch that no other cluster owns, so
// such a branch gets no outcome, rather than `wrong_cluster`.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "cli/client/context.h"
#include "cli/databases/outcome_query.h"
#include "cli/format/table.h"

namespace vow::cli {

class OutcomeRouter {
 public:
  // Connects to the clusters. Throws CommandFailed if none responds, and otherwise reports those that do not.
  OutcomeRouter(const Context& context, const std::string& error_prefix);

  // Returns the outcomes in order. A failure of one of several clusters is reported, and makes the result
  // partial.
  [[nodiscard]] std::vector<std::optional<Outcome>> outcomes(const std::vector<preparation>& preparations);
  // Returns false for the branches of other clusters than the one in --cluster.
  [[nodiscard]] bool is_selected(const preparation& id) const;
  // Returns the ID of the cluster in --cluster, if any.
  [[nodiscard]] std::optional<std::uint32_t> selected_id() const;
  // Returns the IDs and the contexts of the clusters that have responded.
  [[nodiscard]] std::vector<std::pair<std::uint32_t, Context>> responding() const;
  [[nodiscard]] bool is_partial() const;
  [[nodiscard]] bool has_several() const { return clusters_.size() > 1; }
  // Returns the ID of the cluster, or null if there are several.
  [[nodiscard]] json::Value only_cluster_id() const;
  // Returns the name of the branch's cluster in the endpoints, or else its ID.
  [[nodiscard]] std::string owner_name(const preparation& id) const;

  // These show the number of `branches` that each cluster owns. The second adds the members `partial` and
  // `clusters`.
  [[nodiscard]] Table summary_table(const std::vector<preparation>& branches) const;
  void add_summary(JsonObject& object, const std::vector<preparation>& branches) const;

 private:
  struct Cluster {
    Context context;
    std::optional<std::uint32_t> id{};        // unset if the cluster never responded
    std::optional<OutcomeQuerier> querier{};  // unset after a failure
  };
  [[nodiscard]] const Cluster* owner(const preparation& id) const;
  [[nodiscard]] std::size_t count_owned(const Cluster& cluster,
                                        const std::vector<preparation>& branches) const;

  std::vector<Cluster> clusters_;
  bool is_narrowed_;
};

}  // namespace vow::cli
