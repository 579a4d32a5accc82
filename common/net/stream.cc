#include "common/net/stream.h"

#include <algorithm>
#include <cerrno>
#include <cstring>
#include <utility>

#include <openssl/err.h>
#include <openssl/ssl.h>
#include <poll.h>
#include <sys/socket.h>

namespace vow::net {
namespace {

// A larger output buffer is freed when it is empty.
constexpr std::size_t max_idle_output_bytes = 16u << 10;

constexpr std::size_t max_record_bytes = SSL3_RT_MAX_PLAIN_LENGTH;

// In TLS 1.3, a client learns only after its handshake that the server rejected its certificate.
std::string last_tls_error() {
  const int alert = ERR_GET_REASON(ERR_peek_error()) - SSL_AD_REASON_OFFSET;
  std::string reason = tls::take_error();
  if (alert == SSL_AD_CERTIFICATE_EXPIRED) return "this process's certificate has expired; issue a new one";
  if (alert == SSL_AD_UNKNOWN_CA) {
    return "the peer does not trust the authority of this process's certificate";
  }
  return reason;
}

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

void Stream::resume_reading() {
  readable_.enable();
  if (tls_end_) readable_.activate();
}

bool Stream::has_hung_up() const {
  pollfd descriptor{.fd = transport_.socket.get(), .events = POLLRDHUP, .revents = 0};
  return ::poll(&descriptor, 1, 0) == 1;
}

Stream::IoResult Stream::tls_result(int result, int would_block) {
  if (result > 0) return {.bytes = static_cast<std::size_t>(result)};

  const int socket_error = errno;
  const int status = SSL_get_error(transport_.tls.get(), result);
  if (status == would_block) return {};

  // This also clears the thread's error queue, which all of its connections share.
  std::string error = last_tls_error();
  if (status == SSL_ERROR_ZERO_RETURN && would_block == SSL_ERROR_WANT_READ) return {.is_eof = true};
  return {.error = status == SSL_ERROR_SYSCALL ? std::strerror(socket_error) : std::move(error)};
}

// Reads only whole records, and OpenSSL does not read ahead. No input therefore stays buffered while the
// socket is not readable.
Stream::IoResult Stream::read_tls(std::span<std::uint8_t> buffer) {
  constexpr int max_records = 64;
  std::size_t bytes = 0;
  for (int i = 0; i < max_records && !tls_end_ && buffer.size() - bytes >= max_record_bytes; ++i) {
    IoResult result =
        tls_result(SSL_read(transport_.tls.get(), &buffer[bytes], max_record_bytes), SSL_ERROR_WANT_READ);
    bytes += result.bytes;
    if (result.bytes > 0) continue;
    if (result.is_eof || !result.error.empty()) tls_end_ = std::move(result);
    break;
  }

  // Input that precedes the end is delivered first, and the end in the next call.
  if (tls_end_ && bytes == 0) return *tls_end_;
  if (tls_end_) readable_.activate();
  return {.bytes = bytes};
}

Stream::IoResult Stream::read(std::span<std::uint8_t> buffer) {
  if (transport_.tls) return read_tls(buffer);
  const ssize_t received = ::recv(transport_.socket.get(), buffer.data(), buffer.size(), 0);
  if (received < 0) return {.error = last_socket_error()};
  return {.bytes = static_cast<std::size_t>(received), .is_eof = received == 0};
}

Stream::IoResult Stream::write(std::string_view bytes) {
  if (transport_.tls) {
    // OpenSSL requires that a blocked write is repeated with the same size.
    if (record_bytes_ == 0) record_bytes_ = std::min(bytes.size(), max_record_bytes);
    const int written = SSL_write(transport_.tls.get(), bytes.data(), static_cast<int>(record_bytes_));
    IoResult result = tls_result(written, SSL_ERROR_WANT_WRITE);
    record_bytes_ -= result.bytes;
    return result;
  }

  const ssize_t written = ::send(transport_.socket.get(), bytes.data(), bytes.size(), MSG_NOSIGNAL);
  if (written < 0) return {.error = last_socket_error()};
  return {.bytes = static_cast<std::size_t>(written)};
}

// Reads once in each iteration, for fairness among connections.
void Stream::on_readable() {
  const IoResult result = read(loop_.read_buffer());
  if (result.bytes > 0) {
    handler_.on_data(loop_.read_buffer().first(result.bytes));
    return;
  }
  if (!result.is_eof && result.error.empty()) return;  // the read would have blocked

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

  // Discard the sent prefix only once it is half of the buffer, so that the cost of moving stays linear.
  if (offset_ >= output_.size() / 2) {
    output_.erase(0, offset_);
    offset_ = 0;
  }

  // A failed socket is writable, so on_writable() also reports errors.
  if (unsent() > 0) {
    writable_.enable();
    return;
  }
  if (output_.capacity() > max_idle_output_bytes) std::string().swap(output_);
  writable_.disable();
}

void Stream::on_writable() {
  flush();
  if (write_error_.empty()) {
    handler_.on_sent();
    return;
  }

  writable_.disable();
  // An alert from the peer explains the failure better than the socket's error.
  const IoResult last = transport_.tls ? read_tls(loop_.read_buffer()) : IoResult();
  handler_.on_end(std::string(last.error.empty() ? write_error_ : last.error));
}

void Stream::finish_writing() {
  if (transport_.tls && SSL_shutdown(transport_.tls.get()) < 0) ERR_clear_error();
  ::shutdown(transport_.socket.get(), SHUT_WR);
}

}  // namespace vow::net
