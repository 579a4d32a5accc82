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

#include "tests/demo/shop.h"

namespace vow::demo {

struct Habits {
  std::size_t customers = 8;
  std::chrono::milliseconds pause{0};  // between orders
  std::chrono::seconds patience{20};   // how long to retry an order
  int delivery_every = 0;              // every nth order is delivered; 0 for none
};

class Traffic {
 public:
  // Starts one thread per customer. The accounts "<name>-1", "<name>-2", ... must exist.
  Traffic(const Shop& shop, const std::string& name, const Habits& habits);
  ~Traffic() { stop(); }
  Traffic(const Traffic&) = delete;
  Traffic& operator=(const Traffic&) = delete;

  // Waits for each customer's last order, which is retried for at most 20 more seconds.
  void stop();

  struct Count {
    std::uint64_t orders = 0;
    std::uint64_t booked = 0;
    std::uint64_t refused = 0;  // definitely had no effect
    std::uint64_t sent_again = 0;
    std::uint64_t unknown = 0;  // no outcome before the timeout
  };
  [[nodiscard]] Count count() const;
  // Returns the longest interval in which no order was placed.
  [[nodiscard]] std::int64_t longest_pause_ms() const;
  // Return the ids of the orders that were confirmed or rejected.
  [[nodiscard]] std::set<std::string> booked() const;
  [[nodiscard]] std::set<std::string> refused() const;

 private:
  void be_a_customer(const std::string& name);
  void order(const std::string& id, const std::string& customer, bool is_delivered);

  const Shop& shop_;
  const Habits habits_;
  std::atomic<bool> stopping_{false};
  mutable std::mutex mutex_;  // guards the members below
  Count count_;
  std::set<std::string> booked_;
  std::set<std::string> refused_;
  std::chrono::steady_clock::time_point last_booked_ = std::chrono::steady_clock::now();
  std::chrono::steady_clock::duration longest_pause_{0};
  std::vector<std::thread> threads_;
};

}  // namespace vow::demo
