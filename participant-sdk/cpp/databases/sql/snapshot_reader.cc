#include "participant-sdk/cpp/databases/sql/snapshot_reader.h"

#include <algorithm>
#include <chrono>
#include <functional>
#include <stdexcept>

#include "vow/error.h"

namespace vow::sql {
namespace {

// Clears the deadline afterwards, because the session must survive the waits for the coordinator, and the
// application's function.
void run_with_deadline(Session& session, Instant deadline, const std::function<void()>& requests) {
  session.set_deadline(deadline, /*grace=*/{});
  requests();
  session.clear_deadline();
}

// Gives up before a late deadline, so that time remains to find a new primary.
Instant request_deadline(Instant deadline) {
  return std::min<Instant>(deadline, std::chrono::steady_clock::now() + request_timeout);
}

std::unique_ptr<connection> connect_reader(ReaderState& state, Instant deadline) {
  try {
    auto conn = state.watchdog.connect(state.connect, deadline);
    if (conn == nullptr) throw std::runtime_error("the connect function returned null");
    return conn;
  } catch (const error& cause) {
    throw std::runtime_error(cause.info().message);
  }
}

}  // namespace

ReadTransaction::ReadTransaction(std::shared_ptr<ReaderState> state, const std::string& begin_sql,
                                 Instant deadline)
    : state_(std::move(state)),
      session_(connect_reader(*state_, deadline), state_->watchdog, Role::work, /*lock_timeout=*/{}) {
  run_with_deadline(session_, request_deadline(deadline), [&] { session_.run(begin_sql); });
}

std::map<std::int64_t, std::string> ReadTransaction::recent_writers(Instant deadline) {
  std::map<std::int64_t, std::string> writers;
  run_with_deadline(session_, request_deadline(deadline), [&] { writers = list_writers(session_); });
  return writers;
}

std::vector<seata_branch> ReadTransaction::prepared_seata_branches(Instant deadline) {
  std::vector<database::prepared_branch> listed;
  run_with_deadline(session_, deadline, [&] { listed = list_seata_xa(session_); });

  std::vector<seata_branch> branches;
  for (const database::prepared_branch& item : listed) branches.push_back({item.id.xid, item.id.branch});
  return branches;
}

void ReadTransaction::open(Instant deadline) {
  run_with_deadline(session_, deadline, [&] {
    take_snapshot(session_);

    // A real primary may regain its standby, so another attempt follows.
    if (lacks_standby(session_)) {
      throw std::runtime_error(
          "the server requires a synchronous standby and has none, so it may be a former primary");
    }
  });
}

void* ReadTransaction::begin_work() { return session_.begin_work(); }

void ReadTransaction::finish() {
  session_.end_work();
  verify_and_roll_back(session_);
  session_.release_to_pool();
}

}  // namespace vow::sql
