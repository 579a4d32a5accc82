// How the room for running sagas is divided, so that a service that is down for a weekend, or a client that begins too many, leaves
// room for the others. PURE.
//
// Each service that sagas wait for, and each client, may use as much as it leaves free. So there is always some left. What they use is
// counted by looking through all sagas, a part at each call.
#pragma once

#include <cstddef>
#include <map>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "coordinator/state/saga/saga_table.h"

namespace vow::sagas {

// Who does the step: "hotels" of "hotels/book", "flights:80" of "POST http://flights:80/book".
[[nodiscard]] std::string_view service_of(std::string_view call);

class Room {
 public:
  explicit Room(std::size_t bytes_max) : bytes_max_(bytes_max) {}

  // To be called regularly.
  void look_round(const Sagas& all);
  // No saga may begin or grow.
  [[nodiscard]] bool is_full(const Sagas& all) const { return all.bytes() >= bytes_max_; }
  // Whether these may not begin now, in this transaction.
  [[nodiscard]] bool refuses(const std::vector<Definition>& wanted, const txn::Xid& with, const Sagas& all);

  // What sagas take that wait for a service, as last counted.
  [[nodiscard]] const std::map<std::string, std::size_t, std::less<>>& by_service() const {
    return counted_.services;
  }
  // Sentences about services for which sagas are refused, once for each until it has room again.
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
  std::map<std::string, bool> refused_;  // services; false: it has had room since the last look round
  std::vector<std::string> news_;
};

}  // namespace vow::sagas
