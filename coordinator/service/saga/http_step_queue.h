// Decides which attempts at HTTP steps are in flight, and holds the others until they may be. Pure.
//
// There are two limits on the requests in flight: one for each destination, and one for all of them together.
// The share rule (common/base/fair_share.h) applies to both, at several levels:
//
//    a destination's limit    principal, saga
//    the overall limit        principal, saga, host name, destination
//
// A request is admitted if its levels together hold less than remains free. Counting them together keeps a
// saga from taking the whole share of its principal, and a port from taking that of its host name.
//
// The queue holds exactly one entry for each waiting attempt, so the quota of sagas bounds its size.
#pragma once

#include <cstddef>
#include <functional>
#include <map>
#include <set>
#include <string>
#include <utility>

#include "coordinator/service/types/fair_queue.h"
#include "coordinator/state/saga/step_scheduler.h"

namespace vow::services {

class HttpStepQueue {
 public:
  struct Request {
    sagas::Attempt attempt;
    std::string principal;          // empty without authentication; the rule then does not apply to it
    std::string destination;        // a host name and its port, or the name of a service and "/"
    std::size_t max_in_flight = 0;  // the limit of the destination
  };
  // Receives an admitted request. Returns false if it was not sent, in which case it needs no finish(). Must
  // not call the queue.
  using Send = std::function<bool(const Request&)>;

  HttpStepQueue(std::size_t max_in_flight, Send send)
      : max_in_flight_(max_in_flight), send_(std::move(send)) {}

  // Sends the request now, or once it is admitted. It replaces a waiting attempt at the same task.
  void start(Request request);
  // Removes the waiting attempt at the task. Returns false if there is none.
  bool cancel(const sagas::Attempt& attempt);
  // Passes the capacity of a request that is no longer in flight to waiting ones.
  void finish(const Request& request);

  [[nodiscard]] bool has_waiting() const { return !destinations_.empty(); }

 private:
  // Numbers of requests in flight. A key without any has no entry.
  template <class Key>
  class Counts {
   public:
    [[nodiscard]] std::size_t of(const Key& key) const {
      const auto it = counts_.find(key);
      return it == counts_.end() ? 0 : it->second;
    }
    void add(const Key& key, int change) {
      const auto it = counts_.try_emplace(key).first;
      it->second += static_cast<std::size_t>(change);
      if (it->second == 0) counts_.erase(it);
    }

   private:
    std::map<Key, std::size_t> counts_;
  };

  using Sagas = Rotation<sagas::SagaId, std::set<sagas::Task>>;
  using Principals = Rotation<std::string, Sagas>;

  [[nodiscard]] bool is_admitted(const Request& request) const;
  void count(const Request& request, int change);
  void send(const Request& request);

  // Sends the admitted requests to a destination. Returns true if others still wait for it.
  bool resume(const std::string& destination);
  // Return the admitted request whose turn it is, or null.
  [[nodiscard]] const Request* next_admitted(Principals& principals);
  [[nodiscard]] const Request* next_admitted(Sagas& waiting);

  const std::size_t max_in_flight_;
  const Send send_;

  // The waiting requests, and their order. No level of `destinations_` has an empty entry.
  std::map<std::pair<sagas::SagaId, sagas::Task>, Request> waiting_;
  Rotation<std::string, Principals> destinations_;

  std::size_t in_flight_ = 0;
  Counts<std::string> by_destination_;
  Counts<std::string> by_host_name_;
  Counts<std::string> by_principal_;
  Counts<sagas::SagaId> by_saga_;
  Counts<std::pair<std::string, std::string>> by_destination_and_principal_;
  Counts<std::pair<std::string, sagas::SagaId>> by_destination_and_saga_;
};

}  // namespace vow::services
