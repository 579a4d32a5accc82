#include "tests/sim/coordinator/watcher.h"

namespace vow::sim::coordinator {

void Watcher::schedule_query() {
  after(jitter(random_, interval_), [this] {
    if (!registry_.transactions.empty()) query();
    schedule_query();
  });
}

void Watcher::query() {
  const std::size_t count = registry_.transactions.size();
  const std::size_t recent = std::min<std::size_t>(count, 10);
  txn::Xid xid = random_.chance(0.6) ? registry_.transactions[count - 1 - random_.below(recent)]
                                     : registry_.transactions[random_.below(count)];
  if (random_.chance(0.03)) {
    world_.record_event(Rare::foreign_xid_queried);
    (random_.chance(0.5) ? xid.cluster_id : xid.epoch) ^= 1u << 23;
  }
  std::optional<txn::Preparation> preparation;
  if (const auto* decided = checker_.decision(xid);
      decided != nullptr && !decided->branches.empty() && random_.chance(0.3))
    preparation = decided->branches[random_.below(decided->branches.size())];
  query_outcome(any_node(), xid, preparation, txn::CallerRole::watcher,
                [this](const std::optional<txn::Response>& response) {
                  if (response && response->verdict == txn::Verdict::open)
                    world_.record_event(Rare::watcher_saw_open);
                });
}

}  // namespace vow::sim::coordinator
