// The relay's statements on vow_outbox and vow_fence (docs/internals/relay.md). Each adapter derives its own class.
//
// Every statement is autocommitted, so a paused relay holds no lock in the database.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <set>
#include <stop_token>
#include <string>
#include <string_view>
#include <vector>

#include "participant-sdk/cpp/databases/sql/dialect.h"
#include "participant-sdk/cpp/databases/sql/session.h"
#include "relay/outbox/binding.h"

#include "vow/sql.h"

namespace vow::sql {

// A row of vow_outbox without its payload and headers. Plain SQL may insert strings of any length, so each is
// truncated, but stays too long to be valid.
struct OutboxRow {
  std::int64_t seq = 0;
  std::string id{};
  std::string topic{};
  std::string key{};
  std::string xid{};
  std::size_t payload_bytes = 0;
  std::size_t header_bytes = 0;
  std::chrono::milliseconds created_at{0};
  std::chrono::milliseconds age{0};
  bool has_error = false;
};

// The rest of a row.
struct OutboxContent {
  std::string payload;
  std::string headers;
};

// The topics of one sink. The first pattern that matches a topic decides.
struct TopicFilter {
  struct Pattern {
    std::string topics;  // a topic, or a prefix followed by *
    bool is_included;
  };
  std::vector<Pattern> patterns{};
  bool includes_others = false;
};

// The topics and keys that a poll leaves out.
struct Exclusions {
  std::set<std::string> topics{};
  std::map<std::string, std::vector<std::string>> keys{};  // by topic
};

// One relay's right to an outbox. It ends when a successor raises the token, or when the server changes.
struct OutboxClaim {
  std::string lock;
  std::uint64_t token = 0;
  std::int64_t server = 0;
};

// One connection to the database. Not thread-safe, and unusable once a method has thrown.
class Outbox {
 public:
  using Rows = std::vector<const OutboxRow*>;

  virtual ~Outbox() = default;
  Outbox(const Outbox&) = delete;
  Outbox& operator=(const Outbox&) = delete;

  // Returns true if vow_outbox and vow_fence exist.
  [[nodiscard]] bool has_tables();
  [[nodiscard]] BindingRows binding();
  // Returns the clusters that have left a trace in the database: the xids of the oldest messages and, if this user
  // may read them, the agents' registrations under any resource name.
  [[nodiscard]] std::set<std::uint32_t> find_clusters();
  // Throws unless the relay `lock` can deliver the messages in order and delete them, and is the only relay.
  void require_usable(const std::string& lock);
  // Raises the token of `lock` in vow_fence. Throws if it is higher already, or if the outbox is not bound to the cluster.
  [[nodiscard]] OutboxClaim claim(const std::string& lock, std::uint64_t token, std::uint32_t cluster_id);

  // Adopts the claim of another connection. The methods below need a claim.
  void use(OutboxClaim shared) { claim_ = std::move(shared); }
  // Throws if the claim has ended.
  void check();
  // Same as check(), but as a write. It returns once everything that was read before is durable, on
  // synchronous standbys too.
  void confirm();

  // Returns the lowest rows, in order and from one snapshot. `topics` must be the same in each call.
  [[nodiscard]] std::vector<OutboxRow> poll(const TopicFilter& topics, const Exclusions& excluded,
                                            std::size_t limit);
  // Returns the contents of those rows that are unchanged, by their seq. The IDs must be valid.
  [[nodiscard]] std::map<std::int64_t, OutboxContent> fetch(const Rows& rows);
  // Returns those of `seqs` that exist.
  [[nodiscard]] std::set<std::int64_t> find(const std::vector<std::int64_t>& seqs);
  // Deletes the rows in one statement, unless the claim has ended. The IDs must be valid.
  void remove(const Rows& rows);
  // Sets the errors of rows, unless the claim has ended. An empty string clears the error.
  void set_errors(const std::map<std::int64_t, std::string>& errors);

 protected:
  // SQL fragments of one database, in which `{}` is the argument.
  struct Syntax {
    const Dialect& dialect;
    std::string_view as_bytes;  // the bytes of a text column, in UTF-8
    std::string_view length;
    std::string_view share_lock;  // suffix of a SELECT
    std::string_view server;      // an integer that identifies the server
    std::string_view has_tables;  // a query
  };
  // The parts of a poll's statement. The first column is seq.
  struct Poll {
    std::string columns;
    std::string routed;    // condition for the rows of the sink
    std::string eligible;  // condition for the rows that are not postponed
    std::size_t limit;
  };
  static constexpr std::size_t poll_columns = 10;

  explicit Outbox(const Syntax& syntax) : syntax_(syntax) {}

  virtual query_result read(const std::string& statement) = 0;
  // Returns once the statement is durable.
  virtual query_result write(const std::string& statement) = 0;
  // Returns the rows in any order.
  virtual query_result select(const Poll& query) = 0;
  // Implements confirm(). Returns false unless a row of vow_fence meets the condition.
  [[nodiscard]] virtual bool touch_fence(const std::string& condition) = 0;
  // Runs a query on a table that may be missing, or that this user may not read. It then returns no rows.
  virtual query_result read_if_permitted(const std::string& /*statement*/) { return {}; }
  // Throws if seq does not grow with each insert.
  virtual void require_ordered_seq() {}
  // These return a statement for the rows `seqs`, which ends with a WHERE clause.
  [[nodiscard]] virtual std::string delete_statement(const std::vector<std::int64_t>& seqs) const;
  [[nodiscard]] virtual std::string update_statement(const std::vector<std::int64_t>& seqs,
                                                     const std::string& assignment) const;

 private:
  [[nodiscard]] std::int64_t require_only_relay(const std::string& lock);
  void fetch_chunk(const Rows& rows, std::map<std::int64_t, OutboxContent>& contents);

  [[nodiscard]] std::string prefix_of(std::string_view column, std::size_t size) const;
  [[nodiscard]] std::string bytes_literal(std::string_view value) const;
  [[nodiscard]] std::string text_literal(std::string_view value) const;
  [[nodiscard]] std::string columns() const;
  [[nodiscard]] std::string routed(const TopicFilter& topics) const;
  [[nodiscard]] std::string eligible(const Exclusions& excluded) const;
  [[nodiscard]] std::string on_same_server() const;
  [[nodiscard]] std::string own_fence() const;
  [[nodiscard]] std::string while_claimed() const;

  const Syntax syntax_;
  OutboxClaim claim_;
};

// An outbox on a database server.
class ServerOutbox : public Outbox {
 protected:
  // `stop` interrupts a poll.
  ServerOutbox(const Syntax& syntax, std::unique_ptr<Session> conn, std::stop_token stop)
      : Outbox(syntax), session_(std::move(conn)), stop_(std::move(stop)) {}

  // Returns the session. Throws if it may lead to a former primary.
  [[nodiscard]] Session& session();
  // Runs a statement that may have to skip millions of rows, and so has a longer timeout.
  query_result scan(const std::string& statement);

 private:
  query_result read_if_permitted(const std::string& statement) override;

  const std::unique_ptr<Session> session_;
  const std::stop_token stop_;
};

}  // namespace vow::sql
