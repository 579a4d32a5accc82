// Divides the memory for running sagas, so that a service that is down, or a client that starts too many
// sagas, cannot exhaust it.
//
// Each client, and each service that sagas wait for, may use at most as much as remains free. Usage is
// measured by scanning the sagas incrementally.
#pragma once

#include <cstddef>
#include <map>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "coordinator/state/saga/saga_table.h"

namespace vow::sagas {

// Returns the service of a call: "hotels" for "hotels/book", "flights:80" for "POST http://flights:80/book".
[[nodiscard]] std::string_view service_of(std::string_view call);

class Room {
 public:
  explicit Room(std::size_t bytes_max) : bytes_max_(bytes_max) {}

  // Scans the next part of the table. Must be called periodically.
  void look_round(const Sagas& all);
  // Returns whether no saga may start or grow.
  [[nodiscard]] bool is_full(const Sagas& all) const { return all.bytes() >= bytes_max_; }
  // Returns whether the transaction `xid` must not start these sagas now.
  [[nodiscard]] bool refuses(const std::vector<Definition>& wanted, const txn::Xid& with, const Sagas& all);

  // Returns the size of the sagas that wait for each service, as of the last scan.
  [[nodiscard]] const std::map<std::string, std::size_t, std::less<>>& by_service() const {
    return counted_.services;
  }
  // Returns a warning for each service that has newly exceeded its quota.
  [[nodiscard]] std::vector<std::string> take_news() { return std::exchange(news_, {}); }

 private:
  using Client = std::pair<std::uint32_t, std::uint32_t>;  // term and session
  struct Use {
    std::map<std::string, std::size_t, std::less<>> services;
    std::map<Client, std::size_t> clients;
  };
  template <class By>
  [[nodiscard]] bool is_used_up(const By& by, const typename By::key_type& whose, const Sagas& all) const;

  const std::size_t bytes_max_;
  Use counted_;
  Use counting_;
  std::size_t next_slot_ = 0;
  // By service; false if no saga was rejected since the last scan ended.
  std::map<std::string, bool> refused_;
  std::vector<std::string> news_;
};

}  // namespace vow::sagas
