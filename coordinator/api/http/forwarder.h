// Forwards HTTP calls to other members, so that a client needs the address of only one node.
//
//    Vow-Member    executed by
//    absent        the leader if the call is `leader_only` or `prefer_leader`; otherwise this node
//    leader        the leader
//    self          this node. Every forwarded request has this value, so it is never forwarded again
//    a node ID     that member
//
// A call for the leader is held while no leader accepts it, for at most `hold_time`; queries that any node
// can answer are not held. This node then executes the call itself, and reports a final outcome or the
// missing leader. A call is forwarded again only if it certainly had no effect.
#pragma once

#include <chrono>
#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "common/http/client.h"
#include "coordinator/api/http/exchange.h"
#include "coordinator/service/coordinator.h"

namespace vow::http {

class Forwarder {
 public:
  struct Options {
    Client::Options client{.thread_name = "vow-forward"};
    std::chrono::milliseconds hold_time{3'000};
  };
  struct Job;

  // Must be created before the loop starts, and outlive its thread.
  Forwarder(const Options& options, services::Loop& loop, std::shared_ptr<services::CallBudget> budget);

  // Prepares the routing of a call, on any thread. `timeout` applies to each attempt. Returns null if the
  // call is for this node, or an error if the header is invalid.
  [[nodiscard]] Result<std::shared_ptr<Job>, std::string> prepare(const Request& request,
                                                                  const std::shared_ptr<Exchange>& exchange,
                                                                  std::chrono::milliseconds timeout) const;
  // Returns the time that a prepared call may take in addition to its timeout.
  [[nodiscard]] std::chrono::milliseconds extra_time() const;

  // The remaining functions run on the loop.
  void route(services::Coordinator& coordinator, const std::shared_ptr<Job>& job);
  [[nodiscard]] std::vector<Metric> metrics() const;

 private:
  void send(const std::shared_ptr<Job>& job, const std::string& address);
  void on_response(const std::shared_ptr<Job>& job, Client::ClientResponse received);
  void on_failure(const std::shared_ptr<Job>& job, const Client::TransportError& error);
  // Holds a call that no leader has accepted, or executes it here.
  void hold(const std::shared_ptr<Job>& job);
  void route_held();

  const Options options_;
  const std::shared_ptr<services::CallBudget> budget_;
  services::Coordinator* coordinator_ = nullptr;  // set by the first route()
  std::vector<std::shared_ptr<Job>> held_;
  std::chrono::steady_clock::time_point next_retry_;
  std::size_t in_flight_ = 0;
  std::uint64_t responded_ = 0;
  std::uint64_t not_sent_ = 0;
  std::uint64_t lost_ = 0;
  Client client_;
};

}  // namespace vow::http
