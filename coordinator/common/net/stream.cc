#include "coordinator/common/net/stream.h"

#include <cerrno>
#include <cstring>
#include <utility>

#include <sys/socket.h>

namespace vow::net {
namespace {

// A larger output buffer is freed when it is empty.
constexpr std::size_t max_idle_output_bytes = 16u << 10;

std::string last_socket_error() { return errno == EAGAIN || errno == EINTR ? "" : std::strerror(errno); }

}  // namespace

Stream::Stream(EventLoop& loop, Transport transport, Handler& handler)
    : loop_(loop),
      transport_(std::move(transport)),
      handler_(handler),
      readable_(loop, transport_.socket.get(), EV_READ, [this] { on_readable(); }),
      writable_(loop, transport_.socket.get(), EV_WRITE, [this] { on_writable(); }) {
  resume_reading();
}

void Stream::resume_reading() { readable_.enable(); }

Stream::IoResult Stream::read(std::span<std::uint8_t> buffer) {
  const ssize_t received = ::recv(transport_.socket.get(), buffer.data(), buffer.size(), 0);
  if (received < 0) return {.error = last_socket_error()};
  return {.bytes = static_cast<std::size_t>(received), .is_eof = received == 0};
}

Stream::IoResult Stream::write(std::string_view bytes) {
  const ssize_t written = ::send(transport_.socket.get(), bytes.data(), bytes.size(), MSG_NOSIGNAL);
  if (written < 0) return {.error = last_socket_error()};
  return {.bytes = static_cast<std::size_t>(written)};
}

// Reads once in each iteration, for fairness among connections.
void Stream::on_readable() {
  const IoResult result = read(loop_.read_buffer());
  if (result.bytes > 0) return handler_.on_data(loop_.read_buffer().first(result.bytes));
  if (!result.is_eof && result.error.empty()) return;
  readable_.disable();
  handler_.on_end(result.error);
}

void Stream::flush() {
  while (unsent() > 0 && write_error_.empty()) {
    IoResult result = write(std::string_view(output_).substr(offset_));
    write_error_ = std::move(result.error);
    if (result.bytes == 0) break;
    offset_ += result.bytes;
    total_sent_ += result.bytes;
  }
  if (offset_ >= output_.size() / 2) output_.erase(0, std::exchange(offset_, 0));
  // A failed socket is writable, so on_writable() also reports errors.
  if (unsent() > 0) return writable_.enable();
  if (output_.capacity() > max_idle_output_bytes) std::string().swap(output_);
  writable_.disable();
}

void Stream::on_writable() {
  flush();
  if (write_error_.empty()) return handler_.on_sent();
  writable_.disable();
  handler_.on_end(std::string(write_error_));
}

void Stream::finish_writing() { ::shutdown(transport_.socket.get(), SHUT_WR); }

}  // namespace vow::net
