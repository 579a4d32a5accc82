// The access keys with which Seata initiators sign their registration (docs/operate/security/seata.md).
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <mutex>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "common/base/result.h"

namespace vow::seata {

// A signature is valid for this time before and after its timestamp.
inline constexpr std::uint64_t max_signature_age_ms = 15 * 60'000;

// Returns the signature of version V4 for the text "vgroup,ip,timestamp", with the key of the UTC day of
// `time_ms`.
[[nodiscard]] std::string sign(std::string_view secret, std::string_view text, std::uint64_t time_ms);

// Thread-safe.
class AccessKeys {
 public:
  explicit AccessKeys(std::string path) : path_(std::move(path)) {}

  // Reads the lines ACCESS_KEY=SECRET_KEY of the file. Returns true after a change. On error, the previous
  // keys remain.
  [[nodiscard]] Result<bool, std::string> reload();
  // Checks the field `extra` of an initiator's registration. Returns its access key, or the cause of the
  // rejection.
  [[nodiscard]] Result<std::string, std::string> verify(std::string_view extra, std::uint64_t now_ms) const;

  // A line metadata:USER=PASSWORD defines a user of the metadata port, and no access key. Without such lines,
  // that port is open, and both functions accept anything. A token is valid on all nodes until its password
  // changes.
  [[nodiscard]] std::optional<std::string> log_in(std::string_view user, std::string_view password) const;
  [[nodiscard]] bool accepts_token(std::string_view token) const;

 private:
  const std::string path_;
  mutable std::mutex mutex_;  // guards secrets_
  std::map<std::string, std::string, std::less<>> secrets_;
};

}  // namespace vow::seata
