// Checks fencing. Two processes increment a counter under one lock, reading it in one transaction and writing
// it in another. The holder is paused (SIGSTOP) at a random time until its lease expires. It never checks
// whether it still holds the lock, so only the database's fence can stop it. Uses MySQL instead of MariaDB if
// VOW_MYSQLD is set.
#include <array>
#include <atomic>
#include <csignal>
#include <random>
#include <thread>

#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/wait.h>

#include "bench/options.h"
#include "bench/processes.h"
#include "coordinator/common/base/random.h"
#include "tests/sdk/databases/rows/databases.h"

namespace vow::bench {
namespace {

using namespace std::chrono_literals;

constexpr auto lease = 200ms;

// State in memory shared by all three processes.
struct Board {
  std::atomic<pid_t> holder{0};
  std::atomic<std::uint64_t> written{0};
  std::atomic<std::uint64_t> refused{0};
  std::atomic<bool> is_over{false};
};

template <class Database>
void count_in(const Database& in, std::uint16_t coordinator, Board& board) {
  client_options options;
  options.coordinators = {fmt::format("127.0.0.1:{}", coordinator)};
  options.lease = lease;
  client one(options);
  const auto db = in.serve(one);
  while (!board.is_over) {
    const lock held = one.lock("count", {.wait = 10min});
    board.holder = ::getpid();
    const auto fenced = [&](const std::string& sql) {
      return one.run("count", [&](tx& work) {
        if (held.token() / 1'000 % 2 == 0) (void)work.xid();  // forces a two-phase commit
        db->fence(work, held.name(), held.token());
        return Database::ask(db->enlist(work), sql);
      });
    };
    try {
      const std::string next = fenced("select coalesce(max(n), 0) + 1 from counted");
      std::this_thread::sleep_for(10ms);
      fenced(fmt::format("insert into counted values ({}, {})", next, held.token()));
      ++board.written;
    } catch (const lock_lost&) {
      ++board.refused;
    }
  }
}

template <class Database>
std::string pause_holders(const char* name, std::uint16_t coordinator, std::size_t wanted) {
  const Database in;
  in.outside("create table counted (n int, token bigint)");
  if (std::is_same_v<Database, sdk::InSqlite>) in.outside("pragma journal_mode = wal");
  Board& board =
      *new (::mmap(nullptr, sizeof(Board), PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0)) Board;
  std::array<pid_t, 2> workers{};
  for (pid_t& each : workers) {
    if ((each = ::fork()) < 0) stop("fork failed");
    if (each > 0) continue;
    ::prctl(PR_SET_PDEATHSIG, SIGKILL);
    count_in(in, coordinator, board);
    ::_exit(0);
  }

  // A holder paused inside a transaction blocks its successor and is not fenced, so extra pauses may be
  // needed.
  Random random(std::random_device{}());
  std::size_t pauses = 0;
  for (; pauses < wanted || (board.refused == 0 && pauses < wanted + 100); ++pauses) {
    wait_until("the counter advances", [&, then = board.written.load()] { return board.written >= then + 2; });
    std::this_thread::sleep_for(std::chrono::microseconds(random.below(20'000)));
    const pid_t holder = board.holder;
    ::kill(holder, SIGSTOP);
    std::this_thread::sleep_for(lease + std::chrono::milliseconds(random.between(100, 250)));
    ::kill(holder, SIGCONT);
  }
  board.is_over = true;
  for (const pid_t each : workers)
    if (int status = 0; ::waitpid(each, &status, 0) != each || status != 0) stop("a worker process failed");

  if (in.outside("select count(distinct n) from counted") != std::to_string(board.written) ||
      in.outside("select count(*) from (select token - lag(token) over (order by n) as rise from counted) as "
                 "rises where rise <= 0") != "0")
    stop(fmt::format("{} accepted a write with a stale token", name));
  if (board.refused == 0) stop("inconclusive: no paused holder was ever fenced");
  fmt::print("{}: {} pauses, {} writes in token order, {} stale holders fenced\n", name, pauses,
             board.written.load(), board.refused.load());
  std::fflush(stdout);
  return fmt::format(R"(,"{}":{{"pauses":{},"written":{},"fenced":{}}})", name, pauses, board.written.load(),
                     board.refused.load());
}

void run(const Flags& flags) {
  const testing::TemporaryDirectory folder(testing::TemporaryDirectory::In::memory);
  const Processes node(folder.path(), 1);
  const std::uint16_t port = node.client_port(node.leader());
  const std::size_t pauses = flags.count("pauses");
  std::string json = R"({"bench":"lock_pauses")";
  json += pause_holders<sdk::InSqlite>("SQLite", port, pauses);
  json += pause_holders<sdk::InPostgres>("PostgreSQL", port, pauses);
  json +=
      pause_holders<sdk::InMariadb>(testing::MysqlServer::is_mariadb() ? "MariaDB" : "MySQL", port, pauses);
  finish(json + "}", flags.text("json"));
}

}  // namespace
}  // namespace vow::bench

int main(int count, char** arguments) {
  vow::bench::run(vow::bench::Flags(count, arguments, {{"pauses", "200"}}));
}
