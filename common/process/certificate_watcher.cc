#include "common/process/certificate_watcher.h"

#include <utility>

#include <fmt/format.h>

#include "common/errors/codes.h"
#include "common/process/named_service.h"

namespace vow::server {

CertificateWatcher::CertificateWatcher(std::vector<Watched> watched, Log log, std::uint64_t interval_ms)
    : watched_(std::move(watched)), log_(std::move(log)), interval_ms_(interval_ms) {
  loop_.post([this] { check(); });
}

void CertificateWatcher::check() {
  timer_.enable_after(interval_ms_);
  for (Watched& files : watched_) {
    const auto changed = files.reload();
    if (changed && *changed)
      log_(LogLevel::info, fmt::format("reloaded {}; open connections are not affected", files.subject));

    const std::string error = changed ? "" : changed.error();
    files.failures = error == files.last_error ? files.failures + 1 : 1;
    files.last_error = error;

    // The files are replaced one at a time, so a single failure is normal.
    if (!error.empty() && files.failures == 2) {
      log_(LogLevel::error, fmt::format("cannot reload {}, so the previous ones stay in use: {} ({})",
                                        files.subject, error, files.code));
    }
  }
}

CertificateWatcher::Watched load_service(const std::shared_ptr<NamedService>& service, const Log& target) {
  CertificateWatcher::Watched files{"the credentials of service " + service->name(),
                                    codes::invalid_certificate_or_secret,
                                    std::bind_front(&NamedService::reload, service)};
  const auto loaded = service->reload();
  if (loaded) return files;

  target(LogLevel::error, fmt::format("cannot call service {}: {} (`vow explain {}`)", service->name(),
                                      loaded.error(), files.code));
  files.last_error = loaded.error();
  files.failures = 2;  // already logged
  return files;
}

}  // namespace vow::server
