// Checks the shop's totals while orders are running, with consistent snapshots of its databases.
#pragma once

#include <chrono>
#include <cstdint>
#include <functional>
#include <memory>
#include <mutex>
#include <optional>
#include <stop_token>
#include <string>
#include <thread>

#include "examples/order-payment/demo/databases.h"

#include "vow/client.h"

namespace vow::demo {

// Thread-safe.
class LiveTotals {
 public:
  // The sums that every snapshot must show.
  struct Expected {
    std::int64_t stock = 0;  // in the inventory or sold
    std::optional<std::int64_t>
        cents{};  // in an account or paid; unset if snapshots do not cover the charges

    [[nodiscard]] bool matches(const Sums& sums) const {
      const bool has_all_cents = !cents || sums.balance + sums.revenue == *cents;
      return sums.stock + sums.sold == stock && has_all_cents;
    }
  };

  struct Stats {
    std::uint64_t snapshots = 0;
    std::uint64_t wrong_snapshots = 0;
    std::uint64_t plain_reads = 0;  // the same queries without a snapshot, for comparison
    std::uint64_t wrong_plain_reads = 0;
    std::chrono::milliseconds longest_pause{0};
    Sums latest{};        // of the last snapshot
    std::string error{};  // empty unless the last request for a snapshot has failed
  };

  // Starts a thread that reads the totals four times per second. `coordinators` is a comma-separated list.
  LiveTotals(const std::string& coordinators, const Databases& databases, const Expected& expected);

  [[nodiscard]] const Expected& expected() const { return expected_; }
  [[nodiscard]] Stats stats() const;

 private:
  // A reader of any kind of database.
  struct Source {
    std::shared_ptr<const vow::reader> reader;
    std::function<std::int64_t(vow::snapshot& view, const std::string& sql)> query;
  };
  [[nodiscard]] static Source open_source(const std::string& name, const std::string& url);

  void check_until(const std::stop_token& stop);
  void check_snapshot(const std::stop_token& stop);
  void check_plain_read();

  const Databases& databases_;
  const Expected expected_;
  vow::client client_;
  const Source inventory_ = open_source("inventory-db", databases_.inventory());
  const Source payments_ = open_source("payments-db", databases_.payments());
  const Source orders_ = open_source("orders-db", databases_.orders());

  mutable std::mutex mutex_;
  Stats stats_;  // guarded by mutex_

  std::jthread thread_{
      std::bind_front(&LiveTotals::check_until, this)};  // Last, because it uses the other members.
};

}  // namespace vow::demo
