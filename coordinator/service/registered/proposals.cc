#include "coordinator/service/registered/proposals.h"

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

void RegisteredProposals::propose(registered::Record record, Account* proposer, OnApplied done,
                                  Charge charge) {
  const Key key = key_of(record);
  machine::Command command(std::move(record));
  leader_.propose(command, proposer);
  pending_.emplace(
      key, Pending{std::get<registered::Record>(std::move(command)), std::move(done), std::move(charge)});
}

void RegisteredProposals::on_applied(const registered::Record& record, registered::Result result) {
  const Key key = key_of(record);
  for (auto it = pending_.lower_bound(key); it != pending_.end() && it->first == key; ++it) {
    if (it->second.record != record) continue;

    registered::Record proposed = std::move(it->second.record);
    const OnApplied done = std::move(it->second.done);
    pending_.erase(it);
    return done(std::move(proposed), result);
  }
}

void RegisteredProposals::shutdown() {
  for (auto& [key, lost] : std::exchange(pending_, {})) lost.done(std::move(lost.record), std::nullopt);
}

}  // namespace vow::services
