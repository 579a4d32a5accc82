#include "examples/order-payment/demo/traffic.h"

#include <chrono>

#include <fmt/format.h>

namespace vow::demo {

using Clock = std::chrono::steady_clock;

Traffic::Traffic(const Shop& shop, const std::string& name, const TrafficOptions& options)
    : shop_(shop), options_(options) {
  for (std::size_t i = 0; i < options.customers; ++i) {
    threads_.emplace_back([this, customer = fmt::format("{}-{}", name, i + 1)] { run_customer(customer); });
  }
}

void Traffic::stop() {
  stopping_ = true;
  for (std::thread& thread : threads_) thread.join();
  threads_.clear();
}

void Traffic::run_customer(const std::string& name) {
  for (int index = 1; !stopping_; ++index) {
    const bool is_delivered = options_.delivery_every > 0 && index % options_.delivery_every == 0;
    order(fmt::format("{}-{}", name, index), name, is_delivered);
    std::this_thread::sleep_for(options_.interval);
  }
}

void Traffic::order(const std::string& id, const std::string& customer, bool is_delivered) {
  auto deadline = Clock::now() + options_.timeout;
  for (int attempt = 1;; ++attempt) {
    if (stopping_) deadline = std::min(deadline, Clock::now() + TrafficOptions().timeout);
    const http::Response response =
        is_delivered ? shop_.order_with_delivery(id, customer, "Oslo") : shop_.order(id, customer, 1);
    const int status = response.status;
    const bool is_placed = status == 200 || status == 201;
    const bool is_rejected = status == 402 || status == 409;
    const bool is_final = is_placed || is_rejected || Clock::now() > deadline;

    {
      const std::lock_guard lock(mutex_);
      if (attempt > 1) ++stats_.retries;
      if (is_final) ++stats_.orders;
      if (is_placed) {
        ++stats_.placed;
        placed_.insert(id);
        const auto now = Clock::now();
        longest_stall_ = std::max(longest_stall_, now - last_placed_);
        last_placed_ = now;
      } else if (is_rejected) {
        ++stats_.rejected;
        rejected_.insert(id);
      } else if (is_final) {
        ++stats_.unknown;
      }
    }

    if (is_final) return;
    std::this_thread::sleep_for(std::chrono::milliseconds(50));
  }
}

Traffic::Stats Traffic::stats() const {
  const std::lock_guard lock(mutex_);
  return stats_;
}

std::int64_t Traffic::longest_stall_ms() const {
  const std::lock_guard lock(mutex_);
  return std::chrono::duration_cast<std::chrono::milliseconds>(longest_stall_).count();
}

std::set<std::string> Traffic::placed() const {
  const std::lock_guard lock(mutex_);
  return placed_;
}

std::set<std::string> Traffic::rejected() const {
  const std::lock_guard lock(mutex_);
  return rejected_;
}

}  // namespace vow::demo
