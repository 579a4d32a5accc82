#include "coordinator/state/access/access_table.h"

#include "common/base/bug_injection.h"

namespace vow::access {

bool AccessTable::apply(const Record& record) {
  if (const auto* grant = std::get_if<Grant>(&record)) {
    if (grants_.size() >= max_entries && !grants_.contains(grant->principal)) return false;
    grants_[grant->principal] = std::make_shared<const Grant>(*grant);
    return true;
  }

  if (const auto* token = std::get_if<Token>(&record)) {
    if (tokens_.size() >= max_entries) return false;
    return tokens_.emplace(token->id, std::make_shared<const Token>(*token)).second;
  }

  if (const auto* removal = std::get_if<RemoveGrant>(&record)) return grants_.erase(removal->principal) > 0;

  if (VOW_INJECTED_BUG(revoked_token_kept)) return true;
  return tokens_.erase(std::get<RevokeToken>(record).id) > 0;
}

std::shared_ptr<const Grant> AccessTable::find_grant(std::string_view principal) const {
  const auto it = grants_.find(principal);
  return it == grants_.end() ? nullptr : it->second;
}

std::shared_ptr<const Token> AccessTable::find_token(std::string_view id) const {
  const auto it = tokens_.find(id);
  return it == tokens_.end() ? nullptr : it->second;
}

}  // namespace vow::access
