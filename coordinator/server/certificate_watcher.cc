#include "coordinator/server/certificate_watcher.h"

#include <utility>

namespace vow::server {

CertificateWatcher::CertificateWatcher(std::shared_ptr<tls::Context> context, Log log,
                                       std::uint64_t interval_ms)
    : context_(std::move(context)), log_(std::move(log)), interval_ms_(interval_ms) {
  loop_.post([this] { check(); });
}

void CertificateWatcher::check() {
  timer_.enable_after(interval_ms_);
  const auto changed = context_->reload();
  if (changed && *changed)
    log_(LogLevel::info, "reloaded the TLS certificates; open connections are not affected");
  const std::string error = changed ? "" : changed.error();
  failures_ = std::exchange(last_error_, error) == error ? failures_ + 1 : 1;
  // The files are replaced one at a time, so a single failure is normal.
  if (!error.empty() && failures_ == 2)
    log_(LogLevel::error,
         "cannot reload the TLS certificates, so the previous ones stay in use: " + error + " (VOW-1015)");
}

}  // namespace vow::server
