// Resolves the IDs and names on a command line to full IDs.
//
// The console shows a transaction or saga ID as an ellipsis and its last characters. Such a suffix is
// accepted with or without the ellipsis. The suffix repeats across terms, so the leader's lists and the
// history are both searched, on every cluster.
#pragma once

#include <cstdint>
#include <string>

#include "cli/client/context.h"

namespace vow::cli {

// An admin action accepts an abbreviation only if the search covered everything that the clusters remember.
enum class IdUse : std::uint8_t { query, admin_action };

struct ResolvedId {
  std::string id;
  Context owner;  // selects the cluster that the ID belongs to
};

// These throw CommandFailed if nothing matches, and list the candidates if several do.
[[nodiscard]] ResolvedId resolve_xid(const Context& context, const std::string& input, IdUse use);
[[nodiscard]] ResolvedId resolve_saga_id(const Context& context, const std::string& input, IdUse use);
// Finds a member by ID or name. An unknown ID is passed through for the server to validate.
[[nodiscard]] wire::MemberInfo resolve_member(const Client& client, const std::string& input);

}  // namespace vow::cli
