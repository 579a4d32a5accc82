// The audit log: one line of JSON for each admin action and each request that access control rejects
// (docs/operate/security/access-control.md).
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <mutex>
#include <string>
#include <string_view>
#include <vector>

#include "coordinator/api/calls/authenticator.h"

namespace vow::api {

// Empty fields are omitted from the line.
struct AuditEntry {
  std::string_view call;
  std::string target{};
  std::string operator_name{};  // as stated by an anonymous caller
  std::string reason{};
  std::string result{};  // "done", a verdict or an error code
  std::string message{};
};

struct AuditLogOptions {
  // Receives each line, without a newline. It is called on any thread, including the loop, and must not
  // block.
  std::function<void(const std::string&)> write = [](const std::string&) {};
  // Further rejections of a principal in the same minute are only counted.
  std::size_t max_rejections_per_minute = 100;
  std::function<std::uint64_t()> now_ms = wall_clock_ms;
};

// Thread-safe.
class AuditLog {
 public:
  explicit AuditLog(AuditLogOptions options = {}) : options_(std::move(options)) {}

  void record_action(const services::Caller& caller, const AuditEntry& entry);
  // `requests` is the number of rejected requests in a batch, which `entry` represents by the first.
  void record_rejection(const services::Caller& caller, AuditEntry entry, const services::Error& error,
                        std::size_t requests = 1);
  // Writes the number of suppressed rejections of each principal, if the minute has ended or `is_final` is
  // set.
  void flush(bool is_final = false);
  [[nodiscard]] std::vector<Metric> metrics() const;

 private:
  struct Counts {
    std::size_t written = 0;
    std::size_t suppressed = 0;
  };
  void write(const services::Caller& caller, const AuditEntry& entry, std::size_t count) const;

  const AuditLogOptions options_;
  mutable std::mutex mutex_;  // guards the members below
  std::uint64_t minute_ = 0;
  std::map<std::string, Counts> counts_;  // by principal, in `minute_`
  std::map<std::string, std::uint64_t> totals_{{"unauthenticated", 0}, {"forbidden", 0}};  // by error code
};

}  // namespace vow::api
