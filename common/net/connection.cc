#include "common/net/connection.h"

#include <utility>

#include <fmt/format.h>

#include "common/net/io_thread.h"

namespace vow::net {

namespace {

// Output above this size is flushed before the end of the iteration.
constexpr std::size_t flush_bytes = 64u << 10;

}  // namespace

Connection::Connection(ServerCore& core, IoThread& io, Transport transport, const CallId& id)
    : core_(core),
      io_(io),
      id_(id),
      stream_(io.loop(), std::move(transport), *this),
      frame_reader_(core.options.max_frame_bytes, core.options.frame_format),
      last_activity_ms_(coarse_ms()) {}

void Connection::close(std::string_view reason) {
  if (state_ == State::closed) return;
  state_ = State::closed;
  stream_.pause_reading();

  io_.stats().calls_in_flight.subtract(calls_in_flight_);
  for (const Buffer buffer : {Buffer::partial, Buffer::unsent}) static_cast<void>(slot().charge(buffer, 0));

  if (!reason.empty()) {
    core_.log(fmt::format("closed the connection from {}: {}", peer().address, reason));
    io_.stats().dropped.add(1);
  }
  io_.release(id_);
}

void Connection::on_data(Bytes input) {
  io_.stats().bytes_in.add(input.size());
  last_activity_ms_ = coarse_ms();
  dispatch(input);
}

void Connection::on_sent() {
  last_activity_ms_ = coarse_ms();
  last_write_ms_ = last_activity_ms_;
  io_.schedule(*this);
}

void Connection::dispatch(Bytes input) {
  // Pass each complete frame to the service, until one fails or the connection must pause.
  const bool had_partial = frame_reader_.buffered() > 0;
  bool dispatched = false;
  bool has_allowance = true;
  std::string error;
  const auto status = frame_reader_.feed(input, [&](Bytes message) {
    dispatched = true;
    ++calls_in_flight_;
    io_.stats().calls.add(1);
    io_.stats().calls_in_flight.add(1);
    error = core_.service.call(io_, id_, message);
    has_allowance = slot().count_request(message.size());
    return error.empty() && has_allowance && state_ == State::reading && !is_full();
  });

  if (dispatched) {
    has_received_call_ = true;
    io_.schedule(*this);
  }
  // Restart the frame timeout only when a new frame begins. Restarting it for every read would let a client
  // hold a buffer forever by sending single bytes.
  if (!had_partial || dispatched) partial_since_ms_ = coarse_ms();
  if (state_ == State::closed) return;

  if (!error.empty()) {
    close("malformed call: " + error);
    return;
  }
  if (status == FrameReader::Status::too_large) {
    close(fmt::format("frame exceeds the limit of {} bytes", core_.options.max_frame_bytes));
    return;
  }
  if (status == FrameReader::Status::empty) {
    close("empty frame");
    return;
  }

  // Charge the buffer of an incomplete frame, and close the connection if it exceeds a limit.
  const std::size_t charge = frame_reader_.buffered() > 0 ? frame_reader_.capacity() : 0;
  const bool is_within_limits = has_allowance && slot().charge(Buffer::partial, charge);
  if (is_within_limits) {
    if (is_full()) pause();
  } else if (slot().is_stranger()) {
    stream_.flush();  // the responses so far may explain the rejection
    close("too much input from a client without credentials or without a role");
  } else {
    close("the server's memory limit for partial frames is exceeded");
  }
}

bool Connection::is_full() const {
  return calls_in_flight_ >= core_.options.max_calls_in_flight || unsent() >= core_.options.max_unsent_bytes;
}

void Connection::pause() {
  if (state_ != State::reading) return;
  state_ = State::paused;
  stream_.pause_reading();
  io_.stats().pauses.add(1);
}

bool Connection::can_resume() const {
  return state_ == State::paused && calls_in_flight_ <= core_.options.max_calls_in_flight / 2 &&
         unsent() <= core_.options.max_unsent_bytes / 2;
}

void Connection::resume() {
  state_ = State::reading;
  stream_.resume_reading();
  partial_since_ms_ = coarse_ms();
  if (frame_reader_.buffered() > 0) dispatch({});
}

std::string& Connection::begin_response() {
  frame_begin_ = begin_frame(stream_.output());
  return stream_.output();
}

void Connection::end_response() {
  end_frame(stream_.output(), frame_begin_);
  last_response_bytes_ = stream_.output().size() - frame_begin_;
  io_.stats().bytes_out.add(last_response_bytes_);
  if (unsent() >= flush_bytes && !stream_.is_blocked()) flush();
  end_call();
}

void Connection::end_call() {
  if (state_ == State::closed) return;
  --calls_in_flight_;
  io_.stats().calls_in_flight.subtract(1);
  io_.schedule(*this);
}

void Connection::send(std::string_view frame) {
  if (state_ == State::closed) return;
  stream_.output().append(frame);
  io_.stats().bytes_out.add(frame.size());
  io_.schedule(*this);
}

void Connection::flush() {
  if (state_ == State::closed) return;
  if (!stream_.is_blocked() && unsent() > 0) {
    stream_.flush();
    last_activity_ms_ = coarse_ms();
    last_write_ms_ = last_activity_ms_;
  }

  const std::size_t charge = unsent() > 0 ? stream_.output().capacity() : 0;
  if (!slot().charge(Buffer::unsent, charge)) {
    close("the server's memory limit for unsent responses is exceeded");
    return;
  }

  // A single response, such as a list of transactions, may have any size.
  if (unsent() > 4 * core_.options.max_unsent_bytes + last_response_bytes_) {
    close(fmt::format("the client has not read {} bytes of responses", unsent()));
    return;
  }
  if (is_full()) pause();
}

void Connection::check_timeouts(std::uint64_t now_ms) {
  if (state_ == State::closed) return;
  if (state_ == State::paused && stream_.has_hung_up()) {
    close();
    return;
  }

  const ServerOptions& options = core_.options;
  const std::uint64_t blocked_ms = now_ms - last_write_ms_;
  const std::uint64_t partial_ms = now_ms - partial_since_ms_;
  const std::uint64_t idle_ms = now_ms - last_activity_ms_;
  const bool has_partial = frame_reader_.buffered() > 0;

  // Output buffered in this iteration has not been offered to the peer yet, so it does not count as blocked.
  if (stream_.is_blocked() && blocked_ms > options.write_timeout_ms) {
    close(fmt::format("the client read no responses for {} ms", blocked_ms));
  } else if (state_ == State::reading && has_partial && partial_ms > options.frame_timeout_ms) {
    close(fmt::format("frame still incomplete after {} ms", partial_ms));
  } else if (!has_received_call_ && !has_partial && idle_ms > options.first_call_timeout_ms) {
    close(fmt::format("no call within {} ms of connecting", idle_ms));
  } else if (calls_in_flight_ == 0 && unsent() == 0 && idle_ms > options.idle_timeout_ms) {
    close();
  }
}

}  // namespace vow::net
