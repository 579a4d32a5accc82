// The unfinished registered transactions, by the resources of their `xa` branches. A hold examines only the
// transactions that the index lists for its resources.
//
// The index may list too many, such as one whose branch is withdrawn. HeldResources::covers() decides.
#pragma once

#include <cstdint>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <utility>

#include "coordinator/state/registered/transaction.h"

namespace vow::services {

// Returns the part of a Seata resource id that holds compare. Users see an id only without its password, and
// clients drop most parameters of their JDBC URL from it.
[[nodiscard]] std::string seata_database(std::string_view resource);

class RegisteredIndex {
 public:
  // A hash of seata_database(), so that an entry stays small. Clients cannot predict it.
  using Key = std::uint64_t;
  [[nodiscard]] static Key key_of(std::string_view resource);

  // These are idempotent.
  void add(const registered::Register& branch);
  void add(const registered::Transaction& entry);
  void remove(const registered::Transaction& entry);

  [[nodiscard]] bool contains(Key key, const txn::Xid& xid) const { return entries_.contains({key, xid}); }
  // Returns the lowest xid with this key that is greater than `after`.
  [[nodiscard]] std::optional<txn::Xid> next(Key key, const txn::Xid& after) const;

  bool operator==(const RegisteredIndex&) const = default;

 private:
  std::set<std::pair<Key, txn::Xid>> entries_;
};

}  // namespace vow::services
