// The demo scenario: a shop takes orders while its services and coordinators are killed.
#pragma once

#include <csignal>
#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <random>
#include <string>
#include <thread>

#include "examples/order-payment/demo/cluster.h"
#include "examples/order-payment/demo/databases.h"
#include "examples/order-payment/demo/live_totals.h"
#include "examples/order-payment/demo/reporter.h"
#include "examples/order-payment/demo/shop.h"
#include "examples/order-payment/demo/traffic.h"

namespace vow::demo {

struct Config {
  std::string database = "sqlite";
  bool with_vow = true;
  std::string charges = "xa";
  std::uint64_t seed = 0;  // determines when processes are killed
  std::string dir;
  std::map<std::string, std::string> programs;  // see Shop::Options
  std::string billing_jar;                      // the Java service, which only the orders service in Go calls
  std::string loyalty_script;                   // the Node.js service, which runs together with billing

  [[nodiscard]] bool has_billing() const { return !billing_jar.empty(); }
  // Returns whether payments uses PostgreSQL or MySQL. No agent can finish the branches of MariaDB or SQLite.
  [[nodiscard]] bool agent_serves_payments() const {
    return database == "postgres" || database == "mysql" || database == "mixed";
  }
  // Returns false for reservations, which are confirmed after the commit, so that a snapshot can see them half done.
  [[nodiscard]] bool has_money_in_snapshots() const { return charges == "xa"; }
};

// The results of one run.
struct Outcome {
  std::uint64_t orders = 0;
  std::uint64_t committed = 0;
  std::uint64_t rolled_back = 0;
  std::uint64_t unknown = 0;
  std::int64_t missing_stock = 0;
  std::int64_t missing_cents = 0;
  std::uint64_t lost_orders = 0;  // confirmed to the customer but missing from the database
  std::uint64_t phantom_orders = 0;
  std::uint64_t leftovers = 0;  // unfinished branches and audit violations
  bool audit_passed = true;
  std::uint64_t snapshots = 0;  // taken while orders were running
  std::uint64_t wrong_snapshots = 0;
  std::int64_t initial_stock = 0;
  std::int64_t initial_balance = 0;
  Totals totals;  // at the end of the run

  [[nodiscard]] bool is_conserved() const {
    return missing_stock == 0 && missing_cents == 0 && lost_orders == 0 && phantom_orders == 0;
  }
};

class Scenario {
 public:
  // Starts the databases, the cluster and the shop.
  Scenario(const Config& config, Reporter& reporter);
  ~Scenario();

  [[nodiscard]] Outcome run_all();
  // Runs the interactive mode (watch.cc) instead of run_all(), until one of `signals` arrives. The caller
  // must have blocked them.
  [[nodiscard]] Outcome watch(const sigset_t& signals);
  // Prints the addresses and paths for inspecting the running system.
  void print_endpoints();
  [[nodiscard]] const Databases& databases() const { return *databases_; }

 private:
  void place_orders();
  void reject_invalid_orders();
  void kill_participant();
  void leave_participant_down();
  void kill_leader();
  void delay_response();
  void publish_payments();
  void deliver_orders();
  void approve_order();
  void pause_lock_holder();
  void kill_initiator();
  void kill_billing();
  void kill_under_load(Shop::Service service);
  void kill_at_random();
  void verify_databases();
  void verify_snapshots();
  void verify_invoices();
  void verify_receipts();
  // Runs `vow audit` on the databases, and records its result.
  void audit_databases();

  // Places one order on a new thread, retrying until its outcome is known.
  [[nodiscard]] std::jthread order_async(const std::string& id, const std::string& customer, int& status);
  int order_until_known(const std::string& id, const std::string& customer, std::int64_t quantity);
  int order_until_known(const std::string& id, const std::function<http::Response()>& order);
  // Polls `condition` for up to 20 seconds and returns whether it became true.
  [[nodiscard]] bool eventually(const std::function<bool()>& condition);
  void open_account(const std::string& owner, std::int64_t balance);
  void run_traffic(const std::string& name, std::chrono::milliseconds duration,
                   const std::function<void(const Traffic&)>& action, const TrafficOptions& options = {});
  void start_live_totals();
  // Stops the snapshots of the traffic, and records their results.
  void finish_live_totals();
  void wait_until_finished();
  // Waits until the outbox of the payments service is empty, or has not shrunk for 20 seconds.
  void wait_until_delivered();
  [[nodiscard]] std::chrono::milliseconds random_delay(int min_ms, int max_ms);
  [[nodiscard]] std::string vow_command(const std::string& args) const;

  const Config config_;
  Reporter& reporter_;
  std::mt19937_64 random_;
  const std::unique_ptr<Databases> databases_;
  std::optional<Cluster> cluster_;
  std::optional<Shop> shop_;
  std::optional<LiveTotals> live_totals_;  // set while traffic runs with Vow
  std::int64_t initial_balance_ = 0;
  std::set<std::string> placed_;
  std::set<std::string> rejected_;
  Outcome outcome_;
};

}  // namespace vow::demo
