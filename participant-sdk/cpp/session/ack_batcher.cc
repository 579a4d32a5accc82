// Reports completed commands to the coordinator: immediately, or in a batch if a report was sent recently. A
// lost report is harmless, because the coordinator resends the command.
#include <iterator>
#include <utility>

#include "participant-sdk/cpp/session/coordinator_session.h"

namespace vow::sdk {
namespace {

// The limit per request.
constexpr std::size_t max_reports = 10'000;
// The limit on saga step outputs per request. A request may have 1 MiB.
constexpr std::size_t max_outputs_bytes = 512u << 10;

}  // namespace

void CoordinatorSession::report(wire::Report report, bool is_urgent) {
  std::unique_lock lock(mutex_);
  reports_.push_back(std::move(report));
  if (!connection_) return;

  const std::shared_ptr<Connection> connection = connection_;
  const bool is_due = is_urgent || clock_.now() >= next_report_at_;
  const bool is_first = reports_.size() == 1;
  lock.unlock();

  if (is_due) {
    send_reports(*connection);
  } else if (is_first) {
    changed_.notify_all();  // The session thread sends it.
  }
}

void CoordinatorSession::send_reports(Connection& connection) {
  wire::ReportRequest batch;
  batch.session = connection.session();
  {
    const std::lock_guard lock(mutex_);
    if (reports_.empty()) return;

    std::size_t bytes = 0;
    std::size_t count = 0;
    while (count < reports_.size() && count < max_reports && bytes < max_outputs_bytes) {
      bytes += reports_[count].output.size();
      ++count;
    }

    const auto end = reports_.begin() + static_cast<std::ptrdiff_t>(count);
    batch.reports.assign(std::make_move_iterator(reports_.begin()), std::make_move_iterator(end));
    reports_.erase(reports_.begin(), end);
    next_report_at_ = clock_.now() + batch_window;
  }

  // The next batch does not wait for this response, which would cost a commit of two branches a round trip.
  connection.client().report(batch, options_.call_timeout, [](const auto&) {});
}

}  // namespace vow::sdk
