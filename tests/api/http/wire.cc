#include "tests/api/http/wire.h"

#include <csignal>
#include <stdexcept>

#include <Poco/JSON/Parser.h>
#include <Poco/String.h>
#include <arpa/inet.h>
#include <fmt/format.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <openssl/err.h>
#include <openssl/ssl.h>
#include <poll.h>
#include <sys/socket.h>
#include <unistd.h>

#include "tests/support/small_socket_buffer.h"

namespace vow::http {
namespace {

constexpr std::chrono::milliseconds read_timeout{20'000};

}  // namespace

Poco::JSON::Object::Ptr Reply::json() const {
  Poco::JSON::Parser parser;
  return parser.parse(body).extract<Poco::JSON::Object::Ptr>();
}

std::string Reply::error() const { return fmt::format("{}: {}", member("code"), member("message")); }

std::string Reply::member(const std::string& name) const {
  const auto value = json()->get(name);
  return value.isEmpty() ? "(none)" : value.convert<std::string>();
}

RawClient::RawClient(std::uint16_t port, int receive_bytes)
    : socket_(::socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0)) {
  if (receive_bytes > 0) testing::shrink_receive_buffer(socket_, receive_bytes);
  sockaddr_in address{};
  address.sin_family = AF_INET;
  address.sin_port = htons(port);
  address.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
  if (::connect(socket_, reinterpret_cast<const sockaddr*>(&address), sizeof address) != 0) {
    ::close(socket_);
    throw std::runtime_error(fmt::format("cannot connect to 127.0.0.1:{}", port));
  }
}

RawClient::RawClient(std::uint16_t port, const tls::Context& context) : RawClient(port) {
  std::signal(SIGPIPE, SIG_IGN);  // OpenSSL writes without MSG_NOSIGNAL
  const timeval timeout{.tv_sec = read_timeout.count() / 1'000, .tv_usec = 0};
  const int on = 1;
  for (const int option : {SO_RCVTIMEO, SO_SNDTIMEO})
    ::setsockopt(socket_, SOL_SOCKET, option, &timeout, sizeof timeout);
  ::setsockopt(socket_, IPPROTO_TCP, TCP_NODELAY, &on, sizeof on);
  tls_ = context.connect(socket_, "127.0.0.1", true);
  if (SSL_do_handshake(tls_.get()) != 1) ::shutdown(socket_, SHUT_RDWR);
}

RawClient::~RawClient() {
  ERR_clear_error();
  ::close(socket_);
}

bool RawClient::send(std::string_view bytes) {
  while (!bytes.empty()) {
    const ssize_t sent = tls_ ? SSL_write(tls_.get(), bytes.data(), static_cast<int>(bytes.size()))
                              : ::send(socket_, bytes.data(), bytes.size(), MSG_NOSIGNAL);
    if (sent <= 0) return false;
    bytes.remove_prefix(static_cast<std::size_t>(sent));
  }
  return true;
}

void RawClient::finish() { ::shutdown(socket_, SHUT_WR); }

bool RawClient::receive(std::chrono::milliseconds timeout) {
  pollfd descriptor{.fd = socket_, .events = POLLIN, .revents = 0};
  if (::poll(&descriptor, 1, static_cast<int>(timeout.count())) <= 0) return false;
  char block[65'536];
  const ssize_t size =
      tls_ ? SSL_read(tls_.get(), block, sizeof block) : ::recv(socket_, block, sizeof block, 0);
  if (size <= 0) return false;
  received_.append(block, static_cast<std::size_t>(size));
  return true;
}

std::optional<std::string> RawClient::take_until(std::string_view end) {
  for (;;) {
    if (const auto position = received_.find(end); position != std::string::npos) {
      std::string taken = received_.substr(0, position);
      received_.erase(0, position + end.size());
      return taken;
    }
    if (!receive(read_timeout)) return std::nullopt;
  }
}

std::optional<std::string> RawClient::take(std::size_t size, std::chrono::milliseconds timeout) {
  while (received_.size() < size) {
    if (!receive(timeout)) return std::nullopt;
  }
  std::string taken = received_.substr(0, size);
  received_.erase(0, size);
  return taken;
}

Reply RawClient::read(bool is_head) {
  Reply reply;
  const auto status_line = take_until("\r\n");
  if (!status_line) return reply;
  reply.status = std::stoi(status_line->substr(status_line->find(' ') + 1));
  for (auto line = take_until("\r\n"); line && !line->empty(); line = take_until("\r\n")) {
    const auto colon = line->find(": ");
    reply.headers[Poco::toLower(line->substr(0, colon))] = line->substr(colon + 2);
  }
  if (reply.status == 100) return read(is_head);
  if (is_head) return reply;
  const std::size_t size = std::stoul(reply.headers.at("content-length"));
  while (received_.size() < size && receive(read_timeout)) {
  }
  reply.body = received_.substr(0, size);
  received_.erase(0, size);
  return reply;
}

bool RawClient::is_closed(std::chrono::milliseconds timeout) {
  pollfd descriptor{.fd = socket_, .events = POLLIN, .revents = 0};
  if (::poll(&descriptor, 1, static_cast<int>(timeout.count())) <= 0) return false;
  char byte = 0;
  return ::recv(socket_, &byte, 1, MSG_PEEK) <= 0;
}

bool RawClient::has_data() {
  char byte = 0;
  return ::recv(socket_, &byte, 1, MSG_PEEK | MSG_DONTWAIT) > 0;
}

std::string request_text(std::string_view method, std::string_view target, std::string_view body,
                         std::string_view headers) {
  return fmt::format("{} {} HTTP/1.1\r\nHost: localhost\r\nContent-Length: {}\r\n{}\r\n{}", method, target,
                     body.size(), headers, body);
}

Reply call(std::uint16_t port, std::string_view method, std::string_view target, std::string_view body) {
  RawClient wire(port);
  wire.send(request_text(method, target, body));
  return wire.read(method == "HEAD");
}

}  // namespace vow::http
