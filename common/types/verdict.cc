#include "common/types/verdict.h"

namespace vow::txn {

std::string_view limit_setting(Reason reason) {
  switch (reason) {
    case Reason::too_many_open:
      return "budget.open";
    case Reason::too_many_undelivered:
      return "budget.undelivered";
    case Reason::too_many_resources:
      return "transactions.max_resources";
    case Reason::backlog_full:
      return "budget.backlog";
    case Reason::state_quota_full:
      return "budget.state";
    case Reason::too_many_tombstones:
      return "budget.tombstones";
    case Reason::too_many_sagas:
      return "budget.sagas";
    default:
      return {};
  }
}

}  // namespace vow::txn
