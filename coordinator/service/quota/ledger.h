// The usage of all limits of a leader, and the rules of admission (docs/operate/security/quotas.md).
//
//    usage of the state quota
//    below 90 %   an account may add work while it uses less than remains free, so the heaviest is rejected
//                 first
//    from 90 %    only admitted work may grow
//    from 95 %    transactions get no further weight either, and watermarks replace new tombstones
//
// These figures are estimates and can be too low, so the state quota also counts as 90 % full while the
// measured heap is at Limit::memory.
#pragma once

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <unordered_map>
#include <vector>

#include "coordinator/service/delivery/delivery.h"
#include "coordinator/service/quota/account.h"
#include "coordinator/service/types/call_budget.h"
#include "coordinator/service/types/requests.h"
#include "coordinator/state/machine/machine.h"
#include "coordinator/state/saga/quota.h"
#include "coordinator/state/saga/work_pacer.h"

namespace vow::services {

// A parameter of type `Account*` is null for an anonymous client.
class Ledger final : public txn::SharedQuotas {
 public:
  // The structures that report their own usage.
  struct Tables {
    const machine::Machine* machine = nullptr;
    const Delivery* delivery = nullptr;
    const txn::OpenTransactions* transactions = nullptr;
    const std::atomic<std::size_t>* heap_bytes = nullptr;
  };

  // Records up to this size need no share of Limit::proposals. They include ordinary decisions, and the
  // records that only finish work. The budget for calls limits their number.
  static constexpr std::size_t max_small_record_bytes = 1'024;

  // `max` has the configurable limits, with the whole state quota; the others are derived or fixed.
  // Rejections that name an account are counted in `overloads`, where they raise a finding.
  Ledger(const Amounts& max, CallBudget& overloads);
  // Must precede the use of any limit that a table contributes to.
  void attach(const Tables& tables) { tables_ = tables; }
  // Must precede admit_saga_work().
  void attach_pacer(const sagas::WorkPacer& pacer) { pacer_ = &pacer; }

  // Returns the account of a principal, which exists until the term ends, or null if the name is empty.
  [[nodiscard]] Account* account(const std::string& principal);
  // Returns the account with a name from registered::account_of(). Unless it is charged, it lasts until
  // tick().
  [[nodiscard]] Account& registered_account(const std::string& name);
  // Returns the account of the caller's principal or, if it has no credentials, of its host. The latter lasts
  // as above. Returns null for a call that the coordinator makes itself.
  [[nodiscard]] Account* caller_account(const RequestContext* context);
  // Returns a new account without a name, whose charges also count for `parent`.
  [[nodiscard]] std::shared_ptr<Account> subaccount(Account* parent);

  // A native transaction belongs to the account of the session in its xid.
  void set_owner(std::uint32_t session, Account& account) { owners_[session] = &account; }
  void forget_owner(std::uint32_t session) { owners_.erase(session); }
  [[nodiscard]] Account* owner_of(std::uint32_t session) const;

  // Returns an error, and counts it, unless the account is within its share after it has used `added` more.
  [[nodiscard]] std::optional<Error> admit(Limit limit, const Account* account, std::size_t added = 0);
  // Applies the same rule to a client that has no account, but uses `own`.
  [[nodiscard]] std::optional<Error> admit(const LimitUsage& usage, std::string_view client, std::size_t own);
  // Returns whether the account is within its share. Counts nothing.
  [[nodiscard]] bool fits(const LimitUsage& usage, const Account* account, std::size_t added = 0) const;
  // Returns an error, and counts it, unless the state quota and the measured memory admit new work.
  [[nodiscard]] std::optional<Error> admit_new_work(const Account* account);
  // Returns an error, and counts it, unless the registered transactions of the account may use `bytes` more.
  [[nodiscard]] std::optional<Error> admit_registered(const Account& account, std::size_t bytes);
  // Returns an error, and counts it, unless the saga may store an output of this size.
  [[nodiscard]] std::optional<Error> admit_output(const sagas::SagaId& id, std::size_t bytes);

  // Returns an error, and counts it, if the principal's sagas have done too much work to get new sagas or
  // signals.
  [[nodiscard]] std::optional<Error> admit_saga_work(const std::string& principal);

  // Returns whether the account may put another large record in flight. Counts nothing.
  [[nodiscard]] bool fits_proposal(const Account& account) const;
  // Returns an error, and counts it, if a record with this much data would have to wait for the account's
  // share. For requests that no other quota limits.
  [[nodiscard]] std::optional<Error> admit_proposal(const Account* account, std::size_t bytes);

  // Charges unconditionally, because admitted work must be able to finish.
  [[nodiscard]] Charge charge(Limit limit, Account* account, std::size_t amount);

  // Count a rejection that the caller has decided.
  void count_rejection(Limit limit, const Account* account = nullptr);
  // Counts a response `overloaded` to a request about a transaction of this session.
  void count_rejection(txn::Reason reason, std::uint32_t session);
  // Describes the latest rejection. A txn::Response has only a reason, and is passed on before the next one.
  [[nodiscard]] Error last_rejection() const;
  // Returns the number of rejections that named no account.
  [[nodiscard]] const Amounts& rejections() const { return rejections_; }

  // Returns the usage of a limit, and the value from which it rejects.
  [[nodiscard]] LimitUsage usage(Limit limit) const { return {limit, used(limit), max_[limit]}; }
  // Returns the usage of the limits that operators watch.
  [[nodiscard]] std::vector<LimitUsage> monitored_usage() const;
  // Returns the sum of all charges.
  [[nodiscard]] const Amounts& charged() const { return total_->charged; }
  [[nodiscard]] sagas::Quota& saga_quota() { return saga_quota_; }
  [[nodiscard]] const sagas::Quota& saga_quota() const { return saga_quota_; }

  // Continues to measure the sagas, and drops the accounts that are no longer needed.
  void tick();

  txn::PrincipalCounts* principal_counts(std::uint32_t session) override;
  bool admits_transaction(std::uint32_t session, std::size_t session_bytes,
                          std::size_t sessions) const override;
  bool is_exhausted() const override;

 private:
  [[nodiscard]] Account& find_or_add(const std::string& name, Account* parent);
  [[nodiscard]] std::size_t used(Limit limit) const;
  [[nodiscard]] std::size_t used_by(Limit limit, const Account& account) const;
  [[nodiscard]] std::size_t state_bytes() const;
  [[nodiscard]] bool is_memory_full() const;
  // Returns the account or its host, whichever would exceed its share of `usage`, or null. Their own usage is
  // that of the limit `own`.
  [[nodiscard]] const Account* find_exhausted(const LimitUsage& usage, const Account& account, Limit own,
                                              std::size_t added) const;
  // Counts a rejection and returns its error. `client` is empty if all clients are affected.
  [[nodiscard]] Error reject(const LimitUsage& usage, std::string_view client);
  void record_rejection(const LimitUsage& usage, std::string_view client);

  const std::size_t state_quota_bytes_;
  Amounts max_;
  CallBudget& overloads_;
  Tables tables_;
  const sagas::WorkPacer* pacer_ = nullptr;
  const std::shared_ptr<Account> total_ = std::make_shared<Account>();
  std::map<std::string, std::shared_ptr<Account>> accounts_;
  std::unordered_map<std::uint32_t, Account*> owners_;
  sagas::Quota saga_quota_;
  Amounts rejections_;
  struct {
    LimitUsage usage;
    std::string client;
  } last_rejection_;
};

}  // namespace vow::services
