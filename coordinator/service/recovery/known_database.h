// The database that a cluster accepts for a resource (docs/protocol.md, "The database of a resource"). Pure.
//
// In any other database, a prepared branch is missing, and so looks as if it had been rolled back. Work that commits
// there is lost to the application. Two numbers in Vow's tables therefore identify the database:
//
// - The *table ID* is random, and tells unrelated databases apart. A copy has the same ID.
// - The *position* is a time that the leader issues, and that an agent stores every second. A copy, or a database that
//   has been restored, is *behind* the position that the leader remembers. It gets no further one, and so stays behind.
//
// The rules:
//
// 1. The first ID that a process reports becomes the resource's. A participant that reports it *confirms* it.
// 2. A service replaces an ID that is not confirmed. Only an operator replaces a confirmed one.
// 3. A process with another ID, or with a position that is behind, is rejected.
// 4. The exception is a database that has gone back in time at the same address, which an agent shows by having
//    stored the latest position. That database is *restored*: it is accepted, and its loss is a finding.
#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "coordinator/state/machine/resources.h"
#include "thrift/gen/client/client_types.h"

namespace vow::services {

enum class Reporter : std::uint8_t { agent, service, stateless };

// The latest process that was rejected.
struct DatabaseRejection {
  std::string process;
  bool is_behind = false;      // otherwise its table ID differs
  std::uint64_t position = 0;  // of its database
  std::uint64_t at_ms = 0;
};

// All times are monotonic, unless they are positions.
class KnownDatabase {
 public:
  // Agents take turns to store positions, so the latest one of each agent may be this much older than the cluster's.
  static constexpr std::uint64_t agent_lag_ms = 3'000;
  // Exceeds the longest time between two checks of a service.
  static constexpr std::uint64_t in_use_for_ms = 8'000;
  static constexpr std::uint64_t rejection_retention_ms = 30'000;
  static constexpr std::uint64_t replication_interval_ms = 5'000;

  // A report of a database. `expected` is the state that the process received before it read `found`.
  struct Report {
    std::string process;
    Reporter reporter = Reporter::service;
    wire::DatabaseState found{};
    wire::DatabaseState expected{};
    bool is_witness = false;   // see on_agent()
    bool may_replace = false;  // a development cluster accepts any database
  };

  KnownDatabase() = default;
  // Continues from the record of an earlier leader. The database counts as in use until its processes have had the
  // time to reconnect.
  KnownDatabase(const machine::DatabaseRecord& record, std::uint64_t now_ms);

  // Notes that an agent is running, and has last stored `stored`. Returns true if that is about the latest position,
  // which makes the agent a witness: its address has led to the accepted database.
  bool on_agent(const wire::DatabaseState& stored, std::uint64_t now_ms);
  void on_service() { record_.has_service = true; }
  // Applies the rules to a report. Returns false, and notes the process, if they reject it.
  [[nodiscard]] bool accept(const Report& report, std::uint64_t now_ms, std::uint64_t clock_ms);
  // Notes that a participant which did not check its database has used another one.
  void on_misplaced_work() { record_.has_misplaced_work = true; }
  // Accepts this database from now on, and ends all findings.
  void adopt(const wire::DatabaseState& state);
  // Ends the findings about past events. A restored database is no longer accepted afterwards.
  void acknowledge();
  void expire(std::uint64_t now_ms);

  // Returns true if accept() would accept this database without any change.
  [[nodiscard]] bool matches(const wire::DatabaseState& found, const wire::DatabaseState& expected) const;
  // Returns true if no copy matches for long. Without an agent that raises the position, a copy stays identical.
  [[nodiscard]] bool is_distinguishable(std::uint64_t now_ms) const {
    return record_.is_restored || now_ms < attended_until_ms_;
  }
  [[nodiscard]] wire::DatabaseState state() const;
  [[nodiscard]] std::int64_t table_id() const { return record_.table_id; }
  // Returns a position that follows all earlier ones, even if the clock has been set back.
  [[nodiscard]] std::uint64_t next_position(std::uint64_t clock_ms) const;
  // Returns true if a branch that is missing from the accepted database cannot be prepared elsewhere.
  [[nodiscard]] bool is_certain() const { return record_.is_confirmed && !record_.is_restored; }
  // Returns true if a process has recently used the accepted database.
  [[nodiscard]] bool is_in_use(std::uint64_t now_ms) const { return now_ms < in_use_until_ms_; }
  // Returns true if a database that is behind has been rejected, and the accepted one seems to be gone.
  [[nodiscard]] bool has_only_older_database(std::uint64_t now_ms) const {
    return rejection_ && rejection_->is_behind && !is_in_use(now_ms);
  }
  // Returns the process that has last used the accepted database in this term.
  [[nodiscard]] const std::string& user() const { return user_; }
  [[nodiscard]] const std::optional<DatabaseRejection>& rejection() const { return rejection_; }
  // Returns the state to replicate. Its position lags, so that the log grows only slowly.
  [[nodiscard]] const machine::DatabaseRecord& record() const { return record_; }

 private:
  [[nodiscard]] bool accept_table_id(const Report& report);
  [[nodiscard]] bool accept_position(const Report& report, std::uint64_t clock_ms);
  [[nodiscard]] bool is_behind(const wire::DatabaseState& found, const wire::DatabaseState& expected) const;
  [[nodiscard]] bool is_restored_to(const wire::DatabaseState& found) const;
  void raise_position(std::uint64_t position);

  machine::DatabaseRecord record_;
  std::uint64_t position_ = 0;  // the latest one that the synchronous standbys have acknowledged
  std::string user_;
  std::uint64_t in_use_until_ms_ = 0;
  std::uint64_t attended_until_ms_ = 0;  // by an agent that stores positions
  std::optional<DatabaseRejection> rejection_;
};

}  // namespace vow::services
