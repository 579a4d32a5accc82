// Checks fencing. Two processes increment a counter under one lock, reading it in one transaction and writing
// it in another. The holder is paused (SIGSTOP) at a random time until its lease expires. It never checks
// whether it still holds the lock, so only the database's fence can stop it. Uses MySQL instead of MariaDB if
// VOW_MYSQLD is set.
#include <array>
#include <atomic>
#include <csignal>
#include <random>
#include <thread>

#include <sys/wait.h>

#include "bench/options.h"
#include "bench/processes.h"
#include "common/base/random.h"
#include "tests/sdk/databases/rows/databases.h"

namespace vow::bench {
namespace {

using namespace std::chrono_literals;

constexpr auto lease = 200ms;

// State in memory shared by all three processes.
struct SharedState {
  std::atomic<pid_t> holder{0};
  std::atomic<std::uint64_t> written{0};
  std::atomic<std::uint64_t> rejected{0};
  std::atomic<bool> stopping{false};
};

template <class Database>
void run_worker(const Database& database, std::uint16_t coordinator, SharedState& shared) {
  client_options options;
  options.endpoints = {fmt::format("127.0.0.1:{}", coordinator)};
  options.lease_ttl = lease;
  options.coordinator_timeout = 2min;  // The node may be slow to start.
  client sdk_client(options);
  const auto db = database.serve(sdk_client);
  while (!shared.stopping) {
    const lock held = sdk_client.lock("count", {.wait = 10min});
    shared.holder = ::getpid();
    const auto fenced = [&](const std::string& sql) {
      return sdk_client.run("count", {.retry = {.max_attempts = 12}}, [&](tx& txn) {
        if (held.token() / 1'000 % 2 == 0) (void)txn.xid();  // forces a two-phase commit
        db->fence(txn, held.name(), held.token());
        return Database::query(db->enlist(txn), sql);
      });
    };
    try {
      const std::string next = fenced("select coalesce(max(n), 0) + 1 from counted");
      std::this_thread::sleep_for(10ms);
      fenced(fmt::format("insert into counted values ({}, {})", next, held.token()));
      ++shared.written;
    } catch (const lock_lost&) {
      ++shared.rejected;
    }
  }
}

template <class Database>
std::string pause_holders(const char* name, std::uint16_t coordinator, std::size_t min_pauses) {
  const Database database;
  database.outside("create table counted (n int, token bigint)");
  if (std::is_same_v<Database, sdk::InSqlite>) database.outside("pragma journal_mode = wal");
  auto& shared = make_process_shared<SharedState>();
  std::array<pid_t, 2> workers{};
  for (pid_t& pid : workers) pid = fork_process([&] { run_worker(database, coordinator, shared); });

  // A holder paused inside a transaction blocks its successor and is not fenced, so extra pauses may be
  // needed.
  Random random(std::random_device{}());
  std::size_t pauses = 0;
  for (; pauses < min_pauses || (shared.rejected == 0 && pauses < min_pauses + 100); ++pauses) {
    wait_until("the counter advances",
               [&, baseline = shared.written.load()] { return shared.written >= baseline + 2; });
    std::this_thread::sleep_for(std::chrono::microseconds(random.below(20'000)));
    const pid_t holder = shared.holder;
    ::kill(holder, SIGSTOP);
    std::this_thread::sleep_for(lease + std::chrono::milliseconds(random.between(100, 250)));
    ::kill(holder, SIGCONT);
  }
  shared.stopping = true;
  for (const pid_t pid : workers)
    if (int status = 0; ::waitpid(pid, &status, 0) != pid || status != 0) fatal("a worker process failed");

  if (database.outside("select count(distinct n) from counted") != std::to_string(shared.written) ||
      database.outside(
          "select count(*) from (select token - lag(token) over (order by n) as rise from counted) as "
          "rises where rise <= 0") != "0")
    fatal(fmt::format("{} accepted a write with a stale token", name));
  if (shared.rejected == 0) fatal("inconclusive: no paused holder was ever fenced");
  fmt::print("{}: {} pauses, {} writes in token order, {} stale holders fenced\n", name, pauses,
             shared.written.load(), shared.rejected.load());
  std::fflush(stdout);
  return fmt::format(R"(,"{}":{{"pauses":{},"written":{},"fenced":{}}})", name, pauses, shared.written.load(),
                     shared.rejected.load());
}

void run(const Flags& flags) {
  const testing::TemporaryDirectory dir(testing::TemporaryDirectory::Location::memory);
  const ProcessCluster node(dir.path(), 1);
  const std::uint16_t port = node.client_port(node.leader());
  const std::size_t pauses = flags.count("pauses");
  std::string json = R"({"bench":"lock_pauses")";
  json += pause_holders<sdk::InSqlite>("SQLite", port, pauses);
  json += pause_holders<sdk::InPostgres>("PostgreSQL", port, pauses);
  json +=
      pause_holders<sdk::InMariadb>(testing::MysqlServer::is_mariadb() ? "MariaDB" : "MySQL", port, pauses);
  print_result(json + "}", flags.text("json"));
}

}  // namespace
}  // namespace vow::bench

int main(int argc, char** argv) { vow::bench::run(vow::bench::Flags(argc, argv, {{"pauses", "200"}})); }
