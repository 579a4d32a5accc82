// Load generator: customers who order continuously and retry each order until its outcome is known.
#pragma once

#include <atomic>
#include <chrono>
#include <cstdint>
#include <mutex>
#include <set>
#include <string>
#include <thread>
#include <vector>

#include "examples/order-payment/demo/shop.h"

namespace vow::demo {

struct TrafficOptions {
  std::size_t customers = 8;
  std::chrono::milliseconds interval{0};  // between orders
  std::chrono::seconds timeout{20};       // how long to retry an order
  int delivery_every = 0;                 // every nth order is delivered; 0 for none
};

class Traffic {
 public:
  // Starts one thread per customer. The accounts "<name>-1", "<name>-2", ... must exist.
  Traffic(const Shop& shop, const std::string& name, const TrafficOptions& options);
  ~Traffic() { stop(); }
  Traffic(const Traffic&) = delete;
  Traffic& operator=(const Traffic&) = delete;

  // Waits for each customer's last order, which is retried for at most 20 more seconds.
  void stop();

  struct Stats {
    std::uint64_t orders = 0;
    std::uint64_t placed = 0;
    std::uint64_t rejected = 0;  // definitely had no effect
    std::uint64_t retries = 0;
    std::uint64_t unknown = 0;  // no outcome before the timeout
  };
  [[nodiscard]] Stats stats() const;
  // Returns the longest interval in which no order was placed.
  [[nodiscard]] std::int64_t longest_stall_ms() const;
  // Return the ids of the orders that were confirmed or rejected.
  [[nodiscard]] std::set<std::string> placed() const;
  [[nodiscard]] std::set<std::string> rejected() const;

 private:
  void run_customer(const std::string& name);
  void order(const std::string& id, const std::string& customer, bool is_delivered);

  const Shop& shop_;
  const TrafficOptions options_;
  std::atomic<bool> stopping_{false};
  mutable std::mutex mutex_;  // guards the members below
  Stats stats_;
  std::set<std::string> placed_;
  std::set<std::string> rejected_;
  std::chrono::steady_clock::time_point last_placed_ = std::chrono::steady_clock::now();
  std::chrono::steady_clock::duration longest_stall_{0};
  std::vector<std::thread> threads_;
};

}  // namespace vow::demo
