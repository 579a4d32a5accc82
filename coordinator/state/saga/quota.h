// Divides the memory for running sagas, so that a service that is down, or a client that starts too many
// sagas, cannot exhaust it.
//
// Each principal, each session, and each service that sagas wait for, may use at most as much as remains
// free. Usage is measured by scanning the sagas incrementally.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "coordinator/state/saga/saga_table.h"

namespace vow::sagas {

// Returns the service of a call: "hotels" for "hotels/book", "flights:80" for "POST http://flights:80/book".
[[nodiscard]] std::string_view service_name(std::string_view call);

class Quota {
 public:
  explicit Quota(std::size_t max_bytes) : max_bytes_(max_bytes) {}

  // Scans the next part of the table. Must be called periodically, and does nothing while the table hardly
  // changes.
  void scan(const SagaTable& table);
  // Returns the memory of the principal's sagas, as of the last scan.
  [[nodiscard]] std::size_t principal_bytes(const std::string& principal) const;
  // Returns whether no saga of this principal may start or grow.
  [[nodiscard]] bool is_full(const SagaTable& table, const std::string& principal = {}) const;
  // The usage of the state quota, which contains this one.
  enum class Pressure : std::uint8_t {
    none,
    full,      // altogether, or for the saga's principal
    exceeded,  // so far that snapshots could become too large to load, or that others would be rejected
  };
  // Charges an output that the saga will store. Returns false if the saga's principal uses three times as
  // much as remains free, if nothing remains free, or under pressure. Unless the state quota is exceeded, a
  // few of the principal's sagas are exempt until they finish, are paused or wait for a timer or a signal, so
  // that its sagas still make progress. The exemptions end once the principal is a fixed reserve beyond its
  // share.
  static constexpr std::size_t max_exempt_sagas = 4;
  [[nodiscard]] bool admit_output(const SagaId& id, std::size_t bytes, const SagaTable& table,
                                  Pressure pressure = Pressure::none);
  // Returns whether the transaction `xid` must not start these sagas now.
  [[nodiscard]] bool rejects(const std::vector<Definition>& definitions, const txn::Xid& xid,
                             const SagaTable& table);

  // Returns the size of the sagas that wait for each service, as of the last scan.
  [[nodiscard]] const std::map<std::string, std::size_t, std::less<>>& by_service() const {
    return usage_.services;
  }
  // Returns a warning for each service that has newly exceeded its quota.
  [[nodiscard]] std::vector<std::string> take_warnings() { return std::exchange(warnings_, {}); }

 private:
  using Client = std::pair<std::uint32_t, std::uint32_t>;  // term and session
  struct PrincipalSagas {
    std::size_t bytes = 0;
    std::map<std::string, std::size_t, std::less<>> services;
  };
  struct Usage {
    std::map<std::string, std::size_t, std::less<>> services;
    std::map<Client, std::size_t> clients;
    std::map<std::string, PrincipalSagas> principals;  // anonymous sagas have the empty name
  };
  [[nodiscard]] bool is_scan_due(const SagaTable& table) const;

  const std::size_t max_bytes_;
  Usage usage_;
  Usage pending_usage_;
  std::map<std::string, std::set<SagaId>> exempt_;  // by principal
  std::size_t next_slot_ = 0;
  std::uint64_t seen_changed_bytes_ = 0;  // SagaTable::changed_bytes() at the start of the last scan
  std::size_t idle_calls_ = 0;            // of scan(), since then
  // By service; false if no saga was rejected since the last scan ended.
  std::map<std::string, bool> rejected_;
  std::vector<std::string> warnings_;
};

}  // namespace vow::sagas
