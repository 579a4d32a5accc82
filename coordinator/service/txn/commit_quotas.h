// Limits the memory that a principal's commit requests hold apart from their transactions and decisions, which the table
// of open transactions counts (docs/security/quotas.md).
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <unordered_map>

#include "coordinator/service/context/leader_context.h"

namespace vow::services {

class CommitQuotas {
 public:
  struct Limits {
    std::size_t resource_names = 0;
    std::size_t saga_bytes = 0;  // commits that are not decided yet may hold a quarter
    std::size_t committed_bits_bytes = 0;
    std::size_t label_bytes = 0;
  };
  CommitQuotas(const Limits& limits, LeaderContext& leader) : limits_(limits), leader_(leader) {}

  // Charges the commit of an open or new transaction. Returns the reason, and counts the rejection, if the principal has
  // reached a quota. `transaction` may be null.
  [[nodiscard]] std::optional<txn::Reason> admit(const CommitRequest& commit,
                                                 const txn::Transaction* transaction);
  // Releases the sagas of a transaction that has been decided or rolled back, or whose commit was rejected.
  void release_sagas(const txn::Xid& xid);
  [[nodiscard]] std::size_t saga_bytes() const { return saga_bytes_; }
  // Charges a transaction's labels and trace context until it finishes. Returns false if they exceed the principal's share.
  [[nodiscard]] bool charge_labels(const txn::Xid& xid, const Labels& labels, std::size_t trace_bytes);
  void release_labels(const txn::Xid& xid);
  [[nodiscard]] std::size_t held_label_bytes() const { return label_bytes_; }
  void tick();

 private:
  [[nodiscard]] bool charge_names(Account& account, const txn::Xid& xid, const txn::Transaction& transaction);
  [[nodiscard]] bool charge_bitmap(Account& account, const txn::Xid& xid) const;
  [[nodiscard]] bool charge_sagas(Account* account, const CommitRequest& commit);

  struct Charge {
    Account* account = nullptr;
    std::uint64_t amount = 0;
  };

  const Limits limits_;
  LeaderContext& leader_;
  // The names that commits have added. The amount is the time until which a decision may still add the name.
  std::unordered_map<std::string, Charge> names_;
  std::unordered_map<txn::Xid, Charge> sagas_;
  std::size_t saga_bytes_ = 0;
  std::unordered_map<txn::Xid, Charge> labels_;
  std::size_t label_bytes_ = 0;
  std::uint64_t next_release_ms_ = 0;
};

}  // namespace vow::services
