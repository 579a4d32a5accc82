#include "tests/sim/coordinator/access_checker.h"

#include <algorithm>
#include <iterator>

#include <fmt/format.h>

#include "coordinator/state/machine/command.h"
#include "tests/sim/violation.h"

namespace vow::sim::coordinator {

void AccessChecker::applying(storage::LogPosition at, std::string_view command) {
  // The first replica announces all commands of an entry within one event.
  if (at.index > applied_) applied_in_event_ = world_.clock.executed();
  applied_ = std::max(applied_, at.index);
  if (at.index < applied_ || applied_in_event_ != world_.clock.executed()) return;
  const auto decoded = machine::decode(command);
  const auto* const record = std::get_if<access::Record>(&*decoded);
  if (record == nullptr) return;

  Model& model = models_.try_emplace(at.index, models_.rbegin()->second).first->second;
  if (const auto* grant = std::get_if<access::Grant>(record)) model.grants[grant->principal] = *grant;
  if (const auto* removal = std::get_if<access::RemoveGrant>(record)) model.grants.erase(removal->principal);
  if (const auto* token = std::get_if<access::Token>(record)) model.tokens.emplace(token->id, *token);
  const auto* const revocation = std::get_if<access::RevokeToken>(record);
  if (revocation != nullptr && model.tokens.erase(revocation->id) > 0)
    world_.record_event(Rare::token_revoked);
}

AccessChecker::Model AccessChecker::model_of(const access::AccessTable& table) {
  Model model;
  for (const auto& [principal, grant] : table.grants()) model.grants[principal] = *grant;
  for (const auto& [id, token] : table.tokens()) model.tokens[id] = *token;
  return model;
}

void AccessChecker::restored(const machine::Machine& state) {
  applied_ = state.applied().index;
  models_ = {{Index(), {}}, {applied_, model_of(*state.access())}};
}

void AccessChecker::check(NodeId node, Index applied, const access::AccessTable& published) const {
  if (model_of(published) == std::prev(models_.upper_bound(applied))->second) return;
  throw Violation("a node authenticates with the grants and tokens of its log",
                  fmt::format("node {} has other ones at index {}", node.value(), applied.value()));
}

}  // namespace vow::sim::coordinator
