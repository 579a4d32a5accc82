#include "coordinator/api/calls/audit_log.h"

#include <ctime>
#include <utility>

#include <fmt/chrono.h>

#include "coordinator/api/calls/json.h"

namespace vow::api {

void AuditLog::write(const services::Caller& caller, const AuditEntry& entry, std::size_t count) const {
  const std::uint64_t now_ms = options_.now_ms();
  std::string line = fmt::format(R"({{"time":"{:%Y-%m-%dT%H:%M:%S}.{:03}Z")",
                                 fmt::gmtime(static_cast<std::time_t>(now_ms / 1'000)), now_ms % 1'000);

  const std::pair<const char*, std::string_view> members[] = {
      {"principal", caller.principal}, {"token_id", caller.token_id},
      {"address", caller.address},     {"call", entry.call},
      {"target", entry.target},        {"operator", entry.operator_name},
      {"reason", entry.reason},        {"result", entry.result},
      {"message", entry.message}};
  for (const auto& [key, value] : members)
    if (!value.empty()) line += fmt::format(R"(,"{}":{})", key, encode_string({}, std::string(value)));
  if (count > 0) line += fmt::format(R"(,"count":{})", count);

  options_.write(line + '}');
}

void AuditLog::record_action(const services::Caller& caller, const AuditEntry& entry) {
  write(caller, entry, 0);
}

void AuditLog::record_rejection(const services::Caller& caller, AuditEntry entry,
                                const services::Error& error, std::size_t requests) {
  // Both limits bound what a client can cause. Principals beyond the first limit share the name "*".
  constexpr std::size_t max_principals = 1'000;
  constexpr std::size_t max_target_bytes = 256;
  entry.result = to_string(static_cast<wire::ErrorCode::type>(error.code));
  flush();

  {
    const std::lock_guard lock(mutex_);
    totals_[entry.result] += requests;
    const bool fits = counts_.size() < max_principals || counts_.contains(caller.principal);
    Counts& counts = counts_[fits ? caller.principal : "*"];
    if (counts.written == options_.max_rejections_per_minute) {
      counts.suppressed += requests;
      return;
    }
    ++counts.written;
  }

  entry.target = entry.target.substr(0, max_target_bytes);
  entry.message = error.message;
  write(caller, entry, requests);
}

void AuditLog::flush(bool is_final) {
  std::map<std::string, Counts> ended;
  {
    const std::lock_guard lock(mutex_);
    const std::uint64_t minute = options_.now_ms() / 60'000;
    if (minute_ == minute && !is_final) return;
    minute_ = minute;
    ended.swap(counts_);
  }

  for (const auto& [principal, counts] : ended) {
    if (counts.suppressed == 0) continue;
    write({.principal = principal}, {.call = {}, .result = "suppressed"}, counts.suppressed);
  }
}

std::vector<Metric> AuditLog::metrics() const {
  std::vector<Metric> result;
  const std::lock_guard lock(mutex_);
  for (const auto& [code, total] : totals_) {
    result.push_back(counter("vow_access_rejections_total",
                             "Requests that access control rejected, by error code.", total,
                             {{"code", code}}));
  }
  return result;
}

}  // namespace vow::api
