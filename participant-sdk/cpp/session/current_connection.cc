#include "participant-sdk/cpp/session/current_connection.h"

#include <algorithm>
#include <utility>

namespace vow::sdk {

void CurrentConnection::publish(const std::shared_ptr<Connection>& connection) {
  std::vector<std::weak_ptr<Send>> sends;
  std::vector<Send> deferred;
  {
    const std::lock_guard lock(mutex_);
    connection_ = connection;
    is_connected_ = true;
    expires_after_ = std::chrono::milliseconds(connection->opened.expires_after_ms);
    sends = sends_;
    deferred.swap(deferred_sends_);
  }
  changed_.notify_all();

  for (const auto& item : sends) {
    if (const auto send = item.lock()) (*send)(*connection);
  }
  for (const Send& send : deferred) send(*connection);
}

bool CurrentConnection::abandon(const Connection& connection, const std::string& leader) {
  const std::lock_guard lock(mutex_);
  if (connection_.get() != &connection) return false;

  connection_.reset();
  is_connected_ = false;
  down_since_ = clock().now();
  redirect_ = leader;
  return true;
}

std::string CurrentConnection::redirect() const {
  const std::lock_guard lock(mutex_);
  return redirect_;
}

void CurrentConnection::stop() {
  {
    const std::lock_guard lock(mutex_);
    is_stopped_ = true;
  }
  changed_.notify_all();
}

bool CurrentConnection::is_stopped() const {
  const std::lock_guard lock(mutex_);
  return is_stopped_;
}

void CurrentConnection::time_jumped() {
  {
    // Take the mutex before notifying. Otherwise a thread between reading the clock and waiting would miss
    // the notification.
    const std::lock_guard lock(mutex_);
  }
  changed_.notify_all();
}

std::shared_ptr<Connection> CurrentConnection::get() const {
  const std::lock_guard lock(mutex_);
  return connection_;
}

std::shared_ptr<Connection> CurrentConnection::await(Instant until, const std::stop_token& stop,
                                                     OnOutage on_outage) {
  std::unique_lock lock(mutex_);
  if (on_outage == OnOutage::fail) {
    until = std::min<Instant>(until, down_since_ + runtime_.options().coordinator_timeout);
  }

  ++waiters_;
  if (waiters_ == 1 && !connection_) changed_.notify_all();  // ends sleep_while_unneeded()
  clock().wait(changed_, lock, stop, until, [&] { return is_stopped_ || connection_; });
  --waiters_;
  return is_stopped_ ? nullptr : connection_;
}

bool CurrentConnection::is_in_use(const Connection& connection) const {
  const std::lock_guard lock(mutex_);
  return !is_stopped_ && connection_.get() == &connection;
}

Instant CurrentConnection::down_since() const {
  const std::lock_guard lock(mutex_);
  return down_since_;
}

bool CurrentConnection::is_unreachable() const {
  const std::lock_guard lock(mutex_);
  return !connection_ && clock().now() >= down_since_ + runtime_.options().coordinator_timeout;
}

bool CurrentConnection::has_expired() const {
  const std::lock_guard lock(mutex_);
  return !connection_ && clock().now() >= down_since_ + expires_after_;
}

void CurrentConnection::sleep_until(Instant until, const std::stop_token& stop) {
  std::unique_lock lock(mutex_);
  clock().wait(changed_, lock, stop, until, [&] { return is_stopped_; });
}

void CurrentConnection::sleep_while_unneeded(Instant until) {
  std::unique_lock lock(mutex_);
  clock().wait(changed_, lock, {}, until, [&] { return is_stopped_ || waiters_ > 0; });
}

std::shared_ptr<CurrentConnection::Send> CurrentConnection::on_each_connection(Send send) {
  auto handle = std::make_shared<Send>(std::move(send));
  {
    const std::lock_guard lock(mutex_);
    std::erase_if(sends_, [](const auto& item) { return item.expired(); });
    sends_.push_back(handle);
  }

  if (const auto current = await(clock().now(), {})) (*handle)(*current);
  return handle;
}

void CurrentConnection::on_next_connection(Send send) {
  constexpr std::size_t max_deferred_sends = 1'000;

  std::unique_lock lock(mutex_);
  if (!connection_) {
    if (deferred_sends_.size() < max_deferred_sends) deferred_sends_.push_back(std::move(send));
    return;
  }

  const std::shared_ptr<Connection> current = connection_;
  lock.unlock();
  send(*current);
}

}  // namespace vow::sdk
