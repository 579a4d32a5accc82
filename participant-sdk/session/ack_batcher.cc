// Reports completed commands to the coordinator: immediately, or in a batch if a report was sent recently. A
// lost report is harmless, because the coordinator resends the command.
#include <algorithm>
#include <iterator>
#include <utility>

#include "participant-sdk/session/coordinator_session.h"

namespace vow::sdk {
namespace {

// The limit per request.
constexpr std::size_t reports_max = 10'000;
// The limit on saga step outputs per request. A request may have 1 MiB.
constexpr std::size_t outputs_bytes_max = 512u << 10;

}  // namespace

void Link::report(wire::Report report) {
  std::shared_ptr<Connection> connection;
  {
    const std::lock_guard lock(mutex_);
    reports_.push_back(std::move(report));
    if (reporting_ || !connection_) return;
    if (clock_.now() < report_again_) {
      if (reports_.size() == 1) changed_.notify_all();  // The session thread sends it.
      return;
    }
    connection = connection_;
  }
  send_reports(*connection);
}

void Link::send_reports(Connection& connection) {
  {
    const std::lock_guard lock(mutex_);
    if (reports_.empty() || std::exchange(reporting_, true)) return;
  }
  send_all_reports(connection);
}

void Link::send_all_reports(Connection& connection) {
  wire::Reports all;
  all.session = connection.session();
  {
    const std::lock_guard lock(mutex_);
    std::size_t bytes = 0;
    auto end = reports_.begin();
    for (; end != reports_.end() && static_cast<std::size_t>(end - reports_.begin()) < reports_max &&
           bytes < outputs_bytes_max;
         ++end)
      bytes += end->output.size();
    all.reports.assign(std::make_move_iterator(reports_.begin()), std::make_move_iterator(end));
    reports_.erase(reports_.begin(), end);
    report_again_ = clock_.now() + gathering;
  }
  if (all.reports.empty()) return;
  connection.client().report(all, options_.call_timeout, [this](const auto&) {
    {
      const std::lock_guard lock(mutex_);
      reporting_ = false;
      if (reports_.empty()) return;
    }
    changed_.notify_all();
  });
}

}  // namespace vow::sdk
