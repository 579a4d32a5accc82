// A service that HTTP steps and the relay call by name, with its secrets. Thread-safe.
//
// The secrets stay in this node's memory. They are added to a request after the leader has built it, and are
// removed from the response before the leader sees it, so no record, error or history entry can contain them.
#pragma once

#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "common/process/service_config.h"
#include "common/tls/context.h"

namespace vow::server {

// Returns true if a step or a message may set the header, whose name is in lower case. It must be a standard
// header that selects no resource, method or user, or be in the comma-separated `allowed_headers`.
[[nodiscard]] bool is_allowed_header(std::string_view header, std::string_view allowed_headers);

class NamedService {
 public:
  // A shorter value would also be found, and redacted, in unrelated parts of responses.
  static constexpr std::size_t min_secret_bytes = 8;

  // One version of the files and variables.
  struct Credentials {
    using Headers = std::vector<std::pair<std::string, std::string>>;

    Headers headers{};
    std::vector<std::string> secrets{};              // the secret values, without a scheme such as "Bearer"
    std::shared_ptr<const tls::Pem> certificates{};  // null if the service has no certificate files

    // Adds `headers` to those of a step, whose names are in lower case. Removes the step's headers that the
    // service could take for one of them.
    void add_headers(Headers& step_headers) const;
    // Replaces each secret with "[redacted]", also if it has JSON escapes or percent-encoding.
    void redact(std::string& text) const;
  };

  // The service is unusable until reload() has succeeded.
  NamedService(std::string name, ServiceConfig config) : name_(std::move(name)), config_(std::move(config)) {}

  // Reads the files and variables, and returns true if they have changed. After an error, which names the
  // setting but not its value, the previous credentials stay in use. Only one thread may call this at a time.
  Result<bool, std::string> reload();
  // Returns null if the credentials have never been loaded.
  [[nodiscard]] std::shared_ptr<const Credentials> credentials() const;
  [[nodiscard]] const std::string& name() const { return name_; }
  [[nodiscard]] const ServiceConfig& config() const { return config_; }
  // Appends a path and a query to the base URL. Returns nothing if a server might resolve the result to a
  // path outside it.
  [[nodiscard]] std::optional<std::string> url_for(std::string_view target) const;

 private:
  [[nodiscard]] Result<void, std::string> load_secrets(Credentials& loaded) const;
  [[nodiscard]] Result<void, std::string> load_certificates(Credentials& loaded);

  const std::string name_;
  const ServiceConfig config_;
  std::shared_ptr<tls::Context> tls_;  // validates the certificate files
  mutable std::mutex mutex_;           // guards credentials_
  std::shared_ptr<const Credentials> credentials_;
};

}  // namespace vow::server
