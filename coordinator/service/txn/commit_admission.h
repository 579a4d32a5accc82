// Admits what a commit request adds to its transaction: sagas, the output of a saga step, resource names and
// a committed bit (docs/operate/security/quotas.md). The table of open transactions admits the transaction itself.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <unordered_map>

#include "coordinator/service/context/leader_context.h"

namespace vow::services {

class CommitAdmission {
 public:
  explicit CommitAdmission(LeaderContext& leader) : leader_(leader), ledger_(leader.ledger) {}

  // Admits the first commit request of a transaction, which is null if it has no votes. Returns the charge
  // for the request's sagas and output, which the caller keeps until the decision. A rejection charges
  // nothing.
  [[nodiscard]] Result<Charge, txn::Response> admit(const CommitRequest& commit,
                                                    const txn::Transaction* transaction);
  // Releases the resource names that no decision needs any longer.
  void tick();

 private:
  // A resource name that a commit has added to the decisions.
  struct AddedName {
    Charge charge;
    std::uint64_t needed_until_ms = 0;  // until then, a decision may still add the name
  };
  // The commits of a principal in one hour, and the chunks of the commit bitmap that they have touched.
  struct BitmapUsage {
    std::uint64_t hour = 0;
    std::size_t commits = 0;
    std::set<std::uint64_t> chunks{};
  };

  // These checks return a rejection, and count it.
  [[nodiscard]] std::optional<txn::Response> check_new_sagas(const CommitRequest& commit,
                                                             const Account* account);
  [[nodiscard]] std::optional<txn::Response> check_bitmap(const txn::Xid& xid, const Account& account);
  [[nodiscard]] std::optional<txn::Response> check_names(const txn::Transaction& transaction,
                                                         const Account& account);

  void charge_bitmap(const txn::Xid& xid, const Account& account);
  void charge_names(const txn::Xid& xid, const txn::Transaction& transaction, Account& account);
  [[nodiscard]] bool is_new_name(const std::string& resource) const;

  LeaderContext& leader_;
  Ledger& ledger_;
  std::map<std::string, AddedName> names_;
  std::unordered_map<const Account*, BitmapUsage> bitmaps_;
  std::uint64_t next_release_ms_ = 0;
};

}  // namespace vow::services
