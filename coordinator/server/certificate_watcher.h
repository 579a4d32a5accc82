// Reloads the node's certificates when their files change, on the thread `vow-tls`.
#pragma once

#include <functional>
#include <memory>
#include <string>

#include "coordinator/common/net/event_loop.h"
#include "coordinator/common/tls/context.h"
#include "coordinator/server/logging/log.h"

namespace vow::server {

class CertificateWatcher {
 public:
  using Log = std::function<void(LogLevel, const std::string&)>;

  CertificateWatcher(std::shared_ptr<tls::Context> context, Log log, std::uint64_t interval_ms = 1'000);
  ~CertificateWatcher() { loop_.stop(); }

 private:
  void check();

  const std::shared_ptr<tls::Context> context_;
  const Log log_;
  const std::uint64_t interval_ms_;
  std::string last_error_;
  unsigned failures_ = 0;  // consecutive checks with that error
  net::EventLoop loop_{"vow-tls"};
  net::Event timer_{loop_, [this] { check(); }};
};

}  // namespace vow::server
