#include "coordinator/service/registered/proposals.h"

#include <fmt/format.h>

#include "common/base/strings.h"

namespace vow::services {

Failure<Error> leadership_lost() {
  return reject(
      Code::unknown,
      "leadership was lost, so the request may or may not take effect; repeat it at the new leader");
}

RegisteredProposals::Key RegisteredProposals::key_of(const registered::Record& record) {
  const auto to_key = [](const auto& alternative) -> Key {
    if constexpr (requires { alternative.branch_id; })
      return {alternative.xid, alternative.branch_id};
    else
      return {alternative.xid, 0};
  };
  return std::visit(to_key, record);
}

void RegisteredProposals::propose(registered::Record record, OnApplied done) {
  const Key key = key_of(record);
  machine::Command command(std::move(record));
  leader_.propose(command);
  pending_.emplace(key, Pending{std::get<registered::Record>(std::move(command)), std::move(done)});
}

void RegisteredProposals::on_applied(const registered::Record& record, registered::Result result) {
  const Key key = key_of(record);
  for (auto it = pending_.lower_bound(key); it != pending_.end() && it->first == key; ++it) {
    if (it->second.record != record) continue;
    Pending applied = std::move(it->second);
    pending_.erase(it);
    return applied.done(std::move(applied.record), result);
  }
}

void RegisteredProposals::shutdown() {
  for (auto& [key, lost] : std::exchange(pending_, {})) lost.done(std::move(lost.record), std::nullopt);
}

// Clients without a principal may have many hosts, and so many accounts. The last quarter of the state quota therefore
// stays reserved for native transactions.
Limit RegisteredProposals::limit() const {
  return {"budget.registered", leader_.machine.registered().bytes() + leader_.registered_bytes,
          transactions_.options().open.admission_bytes() / 4 * 3};
}

std::optional<Error> RegisteredProposals::check_quota(const std::string& account, std::size_t bytes) {
  const Limit share = limit();
  const auto usage = [this](const std::string& owner) {
    const auto pending = charged_.find(owner);
    return leader_.machine.registered().account_bytes(owner) +
           (pending == charged_.end() ? 0 : pending->second);
  };
  // Native transactions and sagas may have taken more than their reserved part.
  const Limit state{"budget.state", transactions_.open().state_bytes(),
                    transactions_.options().open.admission_bytes()};
  const Limit& tighter = state.used + share.max > share.used + state.max ? state : share;
  const std::string exhausted = find_exhausted_account(account, bytes, tighter.used, tighter.max, usage);
  if (exhausted.empty()) return std::nullopt;
  leader_.count_rejection(tighter.setting, Account{.principal = vow::quoted(exhausted)});
  return Error{Code::overloaded,
               fmt::format("{} has reached its quota of the free memory, and {} of {} bytes are in use ({}); "
                           "retry later, or raise memory.budget",
                           vow::quoted(exhausted), tighter.used, tighter.max, tighter.setting),
               {}};
}

void RegisteredProposals::charge(const std::string& account, std::size_t bytes) {
  registered::for_each_account(account, [&](const std::string& owner) { charged_[owner] += bytes; });
  leader_.registered_bytes += bytes;
}

void RegisteredProposals::release(const std::string& account, std::size_t bytes) {
  registered::for_each_account(account, [&](const std::string& owner) {
    if ((charged_[owner] -= bytes) == 0) charged_.erase(owner);
  });
  leader_.registered_bytes -= bytes;
}

}  // namespace vow::services
