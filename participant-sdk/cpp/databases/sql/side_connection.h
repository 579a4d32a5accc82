// A persistent connection outside the pool, used to monitor and cancel the statements of pooled sessions.
#pragma once

#include <memory>
#include <mutex>
#include <string>

#include "vow/sql.h"

namespace vow::sql {

// Thread-safe.
class SideConnection {
 public:
  // `is_lost` identifies errors that break the connection. `init_sql` runs on each new connection.
  SideConnection(const connect_function& connect, bool (*is_lost)(const error_info& cause),
                 const char* init_sql)
      : connect_(connect), is_lost_(is_lost), init_sql_(init_sql) {}

  // Runs a statement, connecting or reconnecting if necessary. Throws `failure`.
  query_result run(const std::string& sql) {
    const std::lock_guard lock(mutex_);
    for (bool is_new = false;;) {
      if (connection_ == nullptr) {
        connection_ = connect_();
        connection_->run(init_sql_);
        is_new = true;
      }
      try {
        return connection_->run(sql);
      } catch (const failure& cause) {
        const bool is_lost = is_lost_(cause.info());
        if (is_lost) connection_.reset();
        if (is_new || !is_lost) throw;
      }
    }
  }

 private:
  const connect_function& connect_;
  bool (*const is_lost_)(const error_info&);
  const char* const init_sql_;
  std::mutex mutex_;  // guards connection_
  std::unique_ptr<connection> connection_;
};

}  // namespace vow::sql
