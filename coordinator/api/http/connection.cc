#include "coordinator/api/http/connection.h"

#include <algorithm>
#include <cerrno>

#include <fmt/format.h>
#include <sys/socket.h>

#include "coordinator/common/net/clock.h"

namespace vow::http {
namespace {

using Code = services::Problem::Code;

// Maximum bytes to discard after a connection's last response.
constexpr std::size_t left_behind_max = 4u << 20;
// Maximum bytes of pipelined requests to buffer while a request is in progress.
constexpr std::size_t ahead_bytes_max = 64u << 10;
// Maximum consecutive requests served before yielding to other connections.
constexpr int requests_of_a_turn = 64;
// Time for which a half-closed connection still waits for its response.
constexpr std::uint64_t gone_ms = 100;

std::uint64_t now_us() {
  const auto now = std::chrono::steady_clock::now().time_since_epoch();
  return static_cast<std::uint64_t>(std::chrono::duration_cast<std::chrono::microseconds>(now).count());
}

}  // namespace

template <class Say>
Response Connection::said(Say say) {
  try {
    return say();
  } catch (const std::exception& defect) {
    return refuse(Code::unknown, fmt::format("internal error, please report it: {}", defect.what()));
  }
}

Connection::Connection(Shared& shared, net::Socket socket, std::uint64_t number)
    : shared_(shared),
      socket_(std::move(socket)),
      number_(number),
      readable_(shared.base, socket_.get(), EV_READ | EV_PERSIST, [this] { readable(); }),
      writable_(shared.base, socket_.get(), EV_WRITE | EV_PERSIST,
                [this] {
                  if (stage_ == Stage::writing && !flush()) return;
                  writable_.disable();
                  proceed();
                }),
      reader_(shared.options.body_bytes_max) {
  ++shared_.counts.open;
  enter(Stage::idle);
  readable_.enable();
}

void Connection::enter(Stage stage) {
  if (stage_ == stage) return;
  if (stage_ == Stage::idle || stage_ == Stage::reading) shared_.may_go.erase({place_, this});
  if (stage_ == Stage::answering) --shared_.counts.in_progress;
  stage_ = stage;
  const Options& options = shared_.options;
  std::uint64_t lasts_ms = 0;
  switch (stage) {
    case Stage::idle:
      lasts_ms = requests_ == 0 ? options.read_ms_max : options.idle_ms_max;
      break;
    case Stage::reading:
      lasts_ms = options.read_ms_max;
      break;
    case Stage::answering:
      ++shared_.counts.in_progress;
      break;  // serve() sets the deadline
    case Stage::writing:
    case Stage::leaving:
      lasts_ms = options.write_ms_max;
      break;
    case Stage::closed:
      --shared_.counts.open;
      // The response is discarded, but building it writes the audit log of an admin action.
      if (deferred_) (void)said([this] { return deferred_->otherwise(NoAnswer::late); });
      deferred_.reset();
      (void)shared_.unsent.changes(std::exchange(unsent_charged_, 0), 0);
      (void)shared_.partial.changes(std::exchange(charged_, 0), 0);
      readable_.disable();
      writable_.disable();
      shared_.closed.push_back(number_);
      return;
  }
  deadline_ms_ = net::steady_ms() + lasts_ms;
  if (stage != Stage::idle && stage != Stage::reading) return;
  const bool is_asking = stage == Stage::reading || requests_ == 0;
  place_ = {is_asking, ++shared_.moments};
  shared_.may_go.insert({place_, this});
}

void Connection::readable() {
  const ssize_t got = ::recv(socket_.get(), shared_.buffer.data(), shared_.buffer.size(), 0);
  if (got < 0 && (errno == EAGAIN || errno == EINTR)) return;
  if (got < 0) return enter(Stage::closed);
  if (got == 0) return at_end();
  if (stage_ == Stage::leaving || is_deaf_) {
    left_behind_ += static_cast<std::size_t>(got);
    if (left_behind_ > left_behind_max) enter(Stage::closed);
    return;
  }
  reader_.feed({shared_.buffer.data(), static_cast<std::size_t>(got)});
  if (stage_ == Stage::idle) enter(Stage::reading);
  if (stage_ == Stage::reading) return proceed();
  if (reader_.kept() <= ahead_bytes_max) return;
  // Keep reading to detect a disconnect.
  is_deaf_ = true;
  stays_ = false;
}

void Connection::at_end() {
  has_ended_ = true;
  readable_.disable();
  if (stage_ == Stage::answering) {
    deadline_ms_ = std::min(deadline_ms_, net::steady_ms() + gone_ms);
  } else if (stage_ != Stage::writing) {
    const auto unfinished = stage_ == Stage::leaving ? std::nullopt : reader_.at_end();
    if (!unfinished) return enter(Stage::closed);
    refuse_and_leave(unfinished->refusal);
  }
}

void Connection::proceed() {
  for (int served = 0; stage_ == Stage::idle || stage_ == Stage::reading; ++served) {
    if (served == requests_of_a_turn) return writable_.enable();  // resumes in the write callback
    auto incoming = reader_.next();
    if (!incoming && has_ended_) return at_end();
    if (!incoming) {
      if (reader_.wants_continue()) {
        constexpr std::string_view go_on = "HTTP/1.1 100 Continue\r\n\r\n";
        (void)::send(socket_.get(), go_on.data(), go_on.size(), MSG_NOSIGNAL | MSG_DONTWAIT);
      }
      const std::size_t kept = reader_.has_begun() ? reader_.kept() : 0;
      if (!shared_.partial.changes(std::exchange(charged_, kept), kept))
        return refuse_and_leave(
            refuse(Code::overloaded, "too many partially received requests; retry later"));
      enter(reader_.has_begun() ? Stage::reading : Stage::idle);
      readable_.enable();
      return;
    }
    version_ = std::move(incoming->version);
    if (!incoming->request) return refuse_and_leave(incoming->refusal);
    stays_ = incoming->may_stay;
    (void)shared_.partial.changes(std::exchange(charged_, 0), 0);
    serve(*incoming->request);
  }
}

void Connection::serve(const Request& request) {
  begun_us_ = now_us();
  is_head_ = request.method == "HEAD";
  enter(Stage::answering);
  Answer answer = shared_.router.answer(request, shared_.done({number_, ++requests_}), labels_);
  if (const Response* response = std::get_if<Response>(&answer)) return respond(*response);
  deferred_ = std::get<DeferredResponse>(std::move(answer));
  deadline_ms_ = net::steady_ms() + static_cast<std::uint64_t>(deferred_->patience.count());
  if (has_ended_) at_end();
}

void Connection::answered(std::uint64_t request) {
  if (stage_ != Stage::answering || request != requests_) return;
  respond(said([this] { return deferred_->answer(); }));
  proceed();
}

void Connection::respond(const Response& response) {
  deferred_.reset();
  shared_.router.count(std::exchange(labels_, {}), response.status,
                       static_cast<double>(now_us() - begun_us_) / 1e6);
  out_ += to_text(response, version_, stays_, is_head_);
  enter(Stage::writing);
  (void)flush();
}

void Connection::refuse_and_leave(const Response& refusal) {
  stays_ = is_head_ = false;
  begun_us_ = now_us();
  respond(refusal);
}

bool Connection::flush() {
  while (sent_ < out_.size()) {
    const ssize_t took =
        ::send(socket_.get(), out_.data() + sent_, out_.size() - sent_, MSG_NOSIGNAL | MSG_DONTWAIT);
    if (took < 0 && errno == EINTR) continue;
    if (took < 0 && errno == EAGAIN) {
      const std::size_t unsent = out_.size() - sent_;
      if (shared_.unsent.changes(std::exchange(unsent_charged_, unsent), unsent)) {
        writable_.enable();
        return false;
      }
      ++shared_.counts.slow;
    }
    if (took <= 0) {
      enter(Stage::closed);
      return false;
    }
    sent_ += static_cast<std::size_t>(took);
  }
  writable_.disable();
  (void)shared_.unsent.changes(std::exchange(unsent_charged_, 0), 0);
  out_ = {};
  sent_ = 0;
  if (stays_) {
    enter(Stage::idle);
    return true;
  }
  // Closing with unread input would reset the connection, and the client could lose the response.
  ::shutdown(socket_.get(), SHUT_WR);
  enter(has_ended_ ? Stage::closed : Stage::leaving);
  if (stage_ == Stage::leaving) readable_.enable();
  return false;
}

void Connection::look_at_clock(std::uint64_t now_ms) {
  if (now_ms < deadline_ms_) return;
  const bool was_never_asked = stage_ == Stage::idle && requests_ == 0;
  if (stage_ == Stage::answering && !has_ended_) {
    respond(said([this] { return deferred_->otherwise(NoAnswer::late); }));
    return proceed();
  }
  if (stage_ == Stage::reading || was_never_asked) {
    ++shared_.counts.slow;
    return refuse_and_leave(
        refuse(Code::invalid,
               fmt::format("timed out after {} ms while reading the request", shared_.options.read_ms_max), 408));
  }
  if (stage_ == Stage::writing) ++shared_.counts.slow;
  enter(Stage::closed);
}

void Connection::make_room() {
  ++shared_.counts.crowded;
  if (stage_ == Stage::idle) return enter(Stage::closed);
  refuse_and_leave(refuse(Code::overloaded, "too many connections; retry later"));
  enter(Stage::closed);  // the slot is needed even if the response is unsent
}

void Connection::stop() {
  stays_ = false;
  if (stage_ == Stage::answering)
    return respond(said([this] { return deferred_->otherwise(NoAnswer::stopping); }));
  if (stage_ == Stage::reading)
    return refuse_and_leave(refuse(Code::not_ready, "this node is shutting down; use another node"));
  if (stage_ != Stage::writing) enter(Stage::closed);
}

}  // namespace vow::http
