// The demo scenario: a shop takes orders while its services and coordinators are killed.
#pragma once

#include <csignal>
#include <cstdint>
#include <memory>
#include <optional>
#include <random>
#include <string>
#include <thread>

#include "tests/demo/cluster.h"
#include "tests/demo/databases.h"
#include "tests/demo/shop.h"
#include "tests/demo/teller.h"
#include "tests/demo/traffic.h"

namespace vow::demo {

struct Plan {
  std::string database = "sqlite";
  bool with_vow = true;
  std::string charges = "xa";
  std::uint64_t seed = 0;  // determines when processes are killed
  std::string folder;
};

// The results of one run.
struct Outcome {
  std::uint64_t orders = 0;
  std::uint64_t committed = 0;
  std::uint64_t rolled_back = 0;
  std::uint64_t unknown = 0;
  std::int64_t pieces_missing = 0;
  std::int64_t coins_missing = 0;
  std::uint64_t promised_and_lost = 0;  // confirmed to the customer but missing from the database
  std::uint64_t refused_and_booked = 0;
  std::uint64_t leftovers = 0;  // unfinished branches and audit violations
  bool audit_holds = true;
  std::int64_t pieces_at_first = 0;
  std::int64_t coins_at_first = 0;
  Totals books;  // at the end of the run

  [[nodiscard]] bool is_conserved() const {
    return pieces_missing == 0 && coins_missing == 0 && promised_and_lost == 0 && refused_and_booked == 0;
  }
};

class Story {
 public:
  // Starts the databases, the cluster and the shop.
  Story(const Plan& plan, Teller& teller);
  ~Story();

  [[nodiscard]] Outcome tell();
  // Runs the interactive mode (watch.cc) instead of run_all(), until one of `signals` arrives. The caller
  // must have blocked them.
  [[nodiscard]] Outcome watch(const sigset_t& ends);
  // Prints the addresses and paths for inspecting the running system.
  void say_where_it_is();
  [[nodiscard]] const Databases& databases() const { return *databases_; }

 private:
  void orders_are_placed();
  void orders_that_cannot_be();
  void a_service_dies_after_its_vow();
  void the_leader_dies();
  void an_answer_comes_too_late();
  void orders_are_delivered();
  void the_settlement_stands_still();
  void the_orders_die_in_the_middle();
  void everything_dies();
  void the_books_are_read();

  // Places one order on a new thread, retrying until its outcome is known.
  [[nodiscard]] std::jthread order_meanwhile(const std::string& id, const std::string& customer, int& status);
  int order_until_known(const std::string& id, const std::string& customer, std::int64_t pieces);
  int order_until_known(const std::string& id, const std::function<http::Answer()>& order);
  // Polls `condition` for up to 20 seconds and returns whether it became true.
  [[nodiscard]] bool comes_true(const std::function<bool()>& holds);
  void open_account(const std::string& owner, std::int64_t coins);
  void run_traffic(const std::string& name, std::chrono::milliseconds time,
                   const std::function<void(const Traffic&)>& meanwhile, const Habits& habits = {});
  void wait_until_finished();
  [[nodiscard]] std::chrono::milliseconds some_time(int from_ms, int to_ms);
  [[nodiscard]] std::string vow_with(const std::string& words) const;

  const Plan plan_;
  Teller& teller_;
  std::mt19937_64 random_;
  const std::unique_ptr<Databases> databases_;
  std::optional<Cluster> cluster_;
  std::optional<Shop> shop_;
  std::int64_t coins_at_first_ = 0;
  std::set<std::string> booked_;
  std::set<std::string> refused_;
  Outcome outcome_;
};

}  // namespace vow::demo
