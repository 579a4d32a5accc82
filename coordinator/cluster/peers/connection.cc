#include "coordinator/cluster/peers/connection.h"

#include <cerrno>
#include <cstring>
#include <utility>

#include <fmt/format.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <unistd.h>

#include "coordinator/common/base/check.h"
#include "thrift/gen/peer/Peer.h"

namespace vow::peers {
namespace {

// A response is a few dozen bytes.
constexpr std::uint32_t max_response_bytes = 4096;
// Limit on unsent data in the kernel, which would delay urgent messages.
constexpr int max_unsent_bytes = 256 << 10;

void set_option(int socket, int level, int name, int value) {
  // An unsupported option affects only latency, not correctness.
  (void)::setsockopt(socket, level, name, &value, sizeof value);
}

}  // namespace

PeerConnection::PeerConnection(const net::EventBase& base, const SocketAddress& to,
                               std::uint64_t ack_timeout_ms, Callbacks callbacks)
    : callbacks_(std::move(callbacks)),
      reader_({.max_string_bytes = max_response_bytes, .max_container_elements = 1}) {
  socket_ = ::socket(to.storage.ss_family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
  if (socket_ >= 0) {
    set_option(socket_, IPPROTO_TCP, TCP_NODELAY, 1);
    set_option(socket_, IPPROTO_TCP, TCP_USER_TIMEOUT, static_cast<int>(ack_timeout_ms));
    set_option(socket_, IPPROTO_TCP, TCP_NOTSENT_LOWAT, max_unsent_bytes);
    readable_ = net::Event(base, socket_, EV_READ | EV_PERSIST, [this] { on_readable(); });
    writable_ = net::Event(base, socket_, EV_WRITE | EV_PERSIST, [this] { on_writable(); });
    if (::connect(socket_, reinterpret_cast<const sockaddr*>(&to.storage), to.size) == 0 ||
        errno == EINPROGRESS) {
      writable_.enable();
      return;
    }
  }
  // Reported from the loop, like every other failure.
  const int error = errno;
  writable_ = net::Event(base, -1, 0, [this, error] { fail(std::strerror(error), error); });
  writable_.enable_after(0);
}

void PeerConnection::close() {
  readable_.disable();
  writable_.disable();
  if (socket_ >= 0) ::close(socket_);
  socket_ = -1;
  open_ = false;
  out_.clear();
}

void PeerConnection::fail(const std::string& reason, int error) {
  close();
  callbacks_.on_down(reason, error == ECONNREFUSED);
}

void PeerConnection::on_writable() {
  if (open_) {
    flush();
    if (can_send()) callbacks_.on_drained();
    return;
  }
  int error = 0;
  socklen_t size = sizeof error;
  if (::getsockopt(socket_, SOL_SOCKET, SO_ERROR, &error, &size) != 0) error = errno;
  if (error != 0) return fail(std::strerror(error), error);
  open_ = true;
  writable_.disable();
  readable_.enable();
  callbacks_.on_open();
}

void PeerConnection::deliver(std::int32_t seqid, const std::string& frame) {
  VOW_CHECK(can_send(), "cannot send a frame of {} bytes: the connection is busy", frame.size());
  wire::peer::Peer_deliver_pargs arguments;
  arguments.frame = &frame;
  out_.reserve(frame.size() + 64);
  const std::size_t begin = net::begin_frame(out_);
  writer_.write(out_, apache::thrift::protocol::T_CALL, "deliver", seqid, arguments);
  net::end_frame(out_, begin);
  out_sent_ = 0;
  // Send from the loop, so that a connection failure is never reported from within this call.
  writable_.enable();
}

void PeerConnection::flush() {
  while (out_sent_ < out_.size()) {
    const ssize_t sent = ::send(socket_, out_.data() + out_sent_, out_.size() - out_sent_, MSG_NOSIGNAL);
    if (sent < 0 && (errno == EAGAIN || errno == EWOULDBLOCK || errno == EINTR)) return;
    if (sent < 0) return fail(std::strerror(errno));
    out_sent_ += static_cast<std::size_t>(sent);
  }
  out_.clear();
  writable_.disable();
}

void PeerConnection::on_readable() {
  char bytes[16 << 10];
  const ssize_t received = ::recv(socket_, bytes, sizeof bytes, 0);
  if (received < 0 && (errno == EAGAIN || errno == EWOULDBLOCK || errno == EINTR)) return;
  if (received < 0) return fail(std::strerror(errno));
  if (received == 0) return fail("connection closed by peer");
  in_.append(bytes, static_cast<std::size_t>(received));
  process_responses();
}

void PeerConnection::process_responses() {
  std::size_t offset = 0;
  while (socket_ >= 0 && in_.size() - offset >= net::frame_header_bytes) {
    const auto* const begin = reinterpret_cast<const std::uint8_t*>(in_.data()) + offset;
    const std::uint32_t size = net::load_u32(begin);
    if (size > max_response_bytes)
      return fail(fmt::format("response of {} bytes is too large: the peer is not a Vow node", size));
    if (in_.size() - offset < net::frame_header_bytes + size) break;
    offset += net::frame_header_bytes + size;
    const auto header = reader_.begin(net::Bytes(begin + net::frame_header_bytes, size));
    if (!header || header->type != apache::thrift::protocol::T_REPLY)
      return fail("unexpected response: the peer is not a Vow node, or runs an incompatible version");
    wire::peer::DeliverResponse response;
    wire::peer::Peer_deliver_presult result;
    result.success = &response;
    if (const std::string error = reader_.read(result); !error.empty() || !result.__isset.success)
      return fail(fmt::format("malformed response: {}", error));
    callbacks_.on_response(header->seqid, response);
  }
  in_.erase(0, offset);
}

}  // namespace vow::peers
