#include "coordinator/common/net/connection.h"

#include <cerrno>
#include <utility>

#include <fmt/format.h>
#include <sys/socket.h>

#include "coordinator/common/net/io_thread.h"

namespace vow::net {

namespace {

// Output above this size is flushed before the end of the iteration.
constexpr std::size_t flush_bytes = 64u << 10;
// A buffer larger than this is freed when it is empty.
constexpr std::size_t max_idle_capacity = 16u << 10;

}  // namespace

Connection::Connection(ServerCore& core, IoThread& io, Socket socket, const CallId& id)
    : core_(core),
      io_(io),
      socket_(std::move(socket)),
      id_(id),
      readable_(io.base(), socket_.get(), EV_READ | EV_PERSIST, [this] { on_readable(); }),
      writable_(io.base(), socket_.get(), EV_WRITE | EV_PERSIST, [this] { io_.schedule(*this); }),
      frame_reader_(core.options.max_frame_bytes),
      last_activity_ms_(io.now_ms()) {
  readable_.enable();
}

void Connection::close(std::string_view reason) {
  if (state_ == State::closed) return;
  state_ = State::closed;
  readable_.disable();
  writable_.disable();
  io_.stats().calls_in_flight.subtract(calls_in_flight_);
  static_cast<void>(core_.partial.update(partial_charged_, 0));
  static_cast<void>(core_.unsent.update(unsent_charged_, 0));
  if (!reason.empty()) {
    core_.drop_log.write(fmt::format("closed {}: {}", remote_address(socket_), reason));
    io_.stats().dropped.add(1);
  }
  io_.release(id_);
}

void Connection::on_readable() {
  // Read once per iteration, for fairness among connections.
  const std::span<std::uint8_t> buffer = io_.read_buffer();
  const ssize_t received = ::recv(socket_.get(), buffer.data(), buffer.size(), 0);
  if (received < 0 && (errno == EAGAIN || errno == EINTR)) return;
  if (received <= 0) return close();
  io_.stats().bytes_in.add(static_cast<std::size_t>(received));
  last_activity_ms_ = io_.now_ms();
  dispatch(buffer.first(static_cast<std::size_t>(received)));
}

void Connection::dispatch(Bytes input) {
  const bool had_partial = frame_reader_.buffered() > 0;
  bool dispatched = false;
  std::string error;
  const auto status = frame_reader_.feed(input, [&](Bytes message) {
    dispatched = true;
    ++calls_in_flight_;
    io_.stats().calls.add(1);
    io_.stats().calls_in_flight.add(1);
    error = core_.service.call(io_, id_, message);
    return error.empty() && state_ == State::reading && !is_full();
  });
  if (dispatched) has_received_call_ = true;
  if (!had_partial || dispatched) partial_since_ms_ = io_.now_ms();
  if (state_ == State::closed) return;
  if (!error.empty()) return close("malformed call: " + error);
  if (status == FrameReader::Status::too_large)
    return close(fmt::format("frame exceeds the limit of {} bytes", core_.options.max_frame_bytes));
  if (status == FrameReader::Status::empty) return close("empty frame");
  const std::size_t charge = frame_reader_.buffered() > 0 ? frame_reader_.capacity() : 0;
  if (!core_.partial.update(std::exchange(partial_charged_, charge), charge))
    return close("the server's memory limit for partial frames is exceeded");
  if (is_full()) pause();
}

bool Connection::is_full() const {
  return calls_in_flight_ >= core_.options.max_calls_in_flight || unsent() >= core_.options.max_unsent_bytes;
}

void Connection::pause() {
  if (state_ != State::reading) return;
  state_ = State::paused;
  readable_.disable();
  io_.stats().pauses.add(1);
}

bool Connection::can_resume() const {
  return state_ == State::paused && calls_in_flight_ <= core_.options.max_calls_in_flight / 2 &&
         unsent() <= core_.options.max_unsent_bytes / 2;
}

void Connection::resume() {
  state_ = State::reading;
  readable_.enable();
  partial_since_ms_ = io_.now_ms();
  if (frame_reader_.buffered() > 0) dispatch({});
}

std::string& Connection::begin_response() {
  frame_begin_ = begin_frame(out_);
  return out_;
}

void Connection::end_response() {
  end_frame(out_, frame_begin_);
  last_response_bytes_ = out_.size() - frame_begin_;
  if (unsent() >= flush_bytes && !writable_.is_enabled()) flush();
  if (state_ == State::closed) return;
  --calls_in_flight_;
  io_.stats().calls_in_flight.subtract(1);
  io_.schedule(*this);
}

void Connection::flush() {
  if (state_ == State::closed) return;
  while (unsent() > 0) {
    const ssize_t written = ::send(socket_.get(), out_.data() + sent_, unsent(), MSG_NOSIGNAL | MSG_DONTWAIT);
    if (written < 0 && errno == EINTR) continue;
    if (written < 0 && errno != EAGAIN) return close();
    if (written <= 0) break;
    sent_ += static_cast<std::size_t>(written);
    io_.stats().bytes_out.add(static_cast<std::size_t>(written));
    last_write_ms_ = last_activity_ms_ = io_.now_ms();
  }
  if (unsent() == 0) {
    sent_ = 0;
    out_.clear();
    if (out_.capacity() > max_idle_capacity) out_ = {};
    writable_.disable();
  } else {
    if (sent_ >= out_.size() / 2) {
      out_.erase(0, sent_);
      sent_ = 0;
    }
    if (!writable_.is_enabled()) last_write_ms_ = io_.now_ms();
    writable_.enable();
  }
  const std::size_t charge = unsent() > 0 ? out_.capacity() : 0;
  if (!core_.unsent.update(std::exchange(unsent_charged_, charge), charge))
    return close("the server's memory limit for unsent responses is exceeded");
  // A single response, such as a list of transactions, may have any size.
  if (unsent() > 4 * core_.options.max_unsent_bytes + last_response_bytes_)
    return close(fmt::format("the client has not read {} bytes of responses", unsent()));
  if (is_full()) pause();
}

void Connection::check_timeouts(std::uint64_t now_ms) {
  const ServerOptions& options = core_.options;
  if (state_ == State::closed) return;
  // Output buffered in this iteration has not been offered to the peer yet, so it does not count.
  if (writable_.is_enabled() && now_ms - last_write_ms_ > options.write_timeout_ms)
    return close(fmt::format("the client read no responses for {} ms", now_ms - last_write_ms_));
  if (state_ == State::reading && frame_reader_.buffered() > 0 &&
      now_ms - partial_since_ms_ > options.frame_timeout_ms)
    return close(fmt::format("frame still incomplete after {} ms", now_ms - partial_since_ms_));
  if (!has_received_call_ && now_ms - last_activity_ms_ > options.first_call_timeout_ms &&
      frame_reader_.buffered() == 0)
    return close(fmt::format("no call within {} ms of connecting", now_ms - last_activity_ms_));
  if (calls_in_flight_ == 0 && unsent() == 0 && now_ms - last_activity_ms_ > options.idle_timeout_ms) close();
}

}  // namespace vow::net
