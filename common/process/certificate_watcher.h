// Reloads certificates and secrets when their files change, on the thread `vow-tls`.
#pragma once

#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "common/base/result.h"
#include "common/net/event_loop.h"
#include "common/process/log.h"

namespace vow::server {

class NamedService;

class CertificateWatcher {
 public:
  struct Watched {
    std::string subject;                                // "the TLS certificates"
    std::string code;                                   // of the error
    std::function<Result<bool, std::string>()> reload;  // returns true after a change
    std::string last_error{};
    unsigned failures = 0;  // consecutive checks with that error
  };

  CertificateWatcher(std::vector<Watched> watched, Log log, std::uint64_t interval_ms = 1'000);
  ~CertificateWatcher() { loop_.stop(); }

 private:
  void check();

  std::vector<Watched> watched_;
  const Log log_;
  const std::uint64_t interval_ms_;
  net::EventLoop loop_{"vow-tls"};
  net::Event timer_{loop_, [this] { check(); }};
};

// Loads the service's credentials, and returns the entry that reloads them. A failure is only logged, because
// one service's expired certificate must not stop the work of all others.
[[nodiscard]] CertificateWatcher::Watched load_service(const std::shared_ptr<NamedService>& service,
                                                       const Log& target);

}  // namespace vow::server
