// Cluster members for display.
#pragma once

#include <string>

#include "thrift/gen/client/client_types.h"

namespace vow::cli {

// Returns "name (id)", or the ID of a member without a name.
[[nodiscard]] std::string display_name(const wire::MemberInfo& member);
[[nodiscard]] std::string members_table(const wire::ClusterInfo& cluster, bool color);
// Returns sentences about missing members or a missing leader; an empty string if the cluster is healthy.
[[nodiscard]] std::string cluster_warnings(const wire::ClusterInfo& cluster);
// Describes the declared members and their differences from the actual ones.
[[nodiscard]] std::string declared_members(const wire::ClusterInfo& cluster);
// Returns sentences about another home and about draining; an empty string for an active cluster that is its
// own home.
[[nodiscard]] std::string describe_placement(const wire::ClusterInfo& cluster);

}  // namespace vow::cli
