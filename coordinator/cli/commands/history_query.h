// What has ended, as the nodes have it on their disks: asks all members, and makes one of what they say.
#pragma once

#include <functional>
#include <string>
#include <vector>

#include "coordinator/cli/context.h"
#include "thrift/gen/client/client_types.h"

namespace vow::cli {

struct Past {
  wire::History found;
  // What may be missing, and why, as sentences.
  std::vector<std::string> remarks;
};

// Throws CommandFailed if no node answers.
[[nodiscard]] Past ask_for_past(const Client& client, const std::string& what, wire::SearchHistory about);
// As the interface has it.
[[nodiscard]] Json to_json(const wire::History& history);

// A transaction or saga: what the leader says at this path, and what the history knows of it. The history is not asked if `is_all`
// says that the leader's answer is enough. Throws CommandFailed if nobody knows it.
[[nodiscard]] Json find_also_in_past(const Context& context, wire::Kind::type kind, const std::string& id,
                                     const std::string& path, const std::function<bool(const Json&)>& is_all);

}  // namespace vow::cli
