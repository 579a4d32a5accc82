#include "participant-sdk/cpp/recovery/service_role.h"

#include <algorithm>

namespace vow::sdk {

void ServiceRole::identify(Identity& identity) { identity.table_id = read_table_id(identity.is_requested); }

std::int64_t ServiceRole::read_table_id(bool is_requested) const {
  record::store* const store = db_.records();
  if (store == nullptr) return 0;
  if (has_actions_) return store->table_id();
  if (!is_requested && !store->table_exists()) return 0;

  // A service without actions may lack the privilege to read it. Without an agent, it needs no ID.
  try {
    const std::int64_t id = store->table_id();
    return is_requested ? id : std::max<std::int64_t>(id, 0);
  } catch (const std::exception&) {
    return 0;
  }
}

}  // namespace vow::sdk
