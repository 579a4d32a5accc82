// Two processes count in a database under one lock: one transaction reads the count, and a later one writes the next. The
// holder is stopped (SIGSTOP) at a random moment until its lease is over. It never asks whether it still holds the lock, so
// only the database stands in its way. With VOW_MYSQLD, that server takes MariaDB's place.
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

// In memory that all three processes share.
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
        if (held.token() / 1'000 % 2 == 0) (void)work.xid();  // then it commits in two phases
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
    if ((each = ::fork()) < 0) stop("a process cannot be made");
    if (each > 0) continue;
    ::prctl(PR_SET_PDEATHSIG, SIGKILL);
    count_in(in, coordinator, board);
    ::_exit(0);
  }

  // A holder that is stopped within a transaction keeps the next one waiting, and is not refused.
  Random random(std::random_device{}());
  std::size_t pauses = 0;
  for (; pauses < wanted || (board.refused == 0 && pauses < wanted + 100); ++pauses) {
    wait_until("both count", [&, then = board.written.load()] { return board.written >= then + 2; });
    std::this_thread::sleep_for(std::chrono::microseconds(random.below(20'000)));
    const pid_t holder = board.holder;
    ::kill(holder, SIGSTOP);
    std::this_thread::sleep_for(lease + std::chrono::milliseconds(random.between(100, 250)));
    ::kill(holder, SIGCONT);
  }
  board.is_over = true;
  for (const pid_t each : workers)
    if (int status = 0; ::waitpid(each, &status, 0) != each || status != 0) stop("a process has failed");

  if (in.outside("select count(distinct n) from counted") != std::to_string(board.written) ||
      in.outside("select count(*) from (select token - lag(token) over (order by n) as rise from counted) as "
                 "rises where rise <= 0") != "0")
    stop(fmt::format("{} has taken a write under an old token", name));
  if (board.refused == 0) stop("no holder was replaced while it was stopped, so nothing is shown");
  fmt::print("{}: {} pauses, {} writes in the order of their tokens, {} old holders refused\n", name, pauses,
             board.written.load(), board.refused.load());
  std::fflush(stdout);
  return fmt::format(R"(,"{}":{{"pauses":{},"written":{},"refused":{}}})", name, pauses, board.written.load(),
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
