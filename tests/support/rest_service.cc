#include "tests/support/rest_service.h"

#include <cctype>
#include <cerrno>
#include <csignal>
#include <utility>

#include <arpa/inet.h>
#include <fmt/format.h>
#include <sys/socket.h>
#include <unistd.h>

#include "common/base/check.h"
#include "common/base/strings.h"

namespace vow::testing {
namespace {

// Reads requests from a blocking socket and writes responses to it. `ssl` is null for HTTP.
class RequestStream {
 public:
  RequestStream(int socket, SSL* ssl) : socket_(socket), ssl_(ssl) {}

  // Returns nothing if the connection has closed.
  std::optional<RestService::Request> read() {
    while (buffer_.find("\r\n\r\n") == std::string::npos)
      if (!fill()) return std::nullopt;
    const std::string head = take(buffer_.find("\r\n\r\n") + 4);
    const std::vector<std::string_view> lines = split_at(head, '\n');
    const std::vector<std::string_view> words = split_at(lines.front(), ' ');
    if (words.size() != 3) return std::nullopt;
    RestService::Request request{std::string(words[0]), std::string(words[1]), {}, {}};
    for (std::size_t i = 1; i + 2 < lines.size(); ++i) {
      const std::string_view line = lines[i].substr(0, lines[i].size() - 1);
      std::string name(line.substr(0, line.find(':')));
      for (char& c : name) c = static_cast<char>(std::tolower(static_cast<unsigned char>(c)));
      std::string& value = request.headers[name];
      if (!value.empty()) value += ", ";
      value += trim_blanks(line.substr(line.find(':') + 1));
    }
    const std::size_t length = parse_number(request.header("content-length")).value_or(0);
    while (buffer_.size() < length)
      if (!fill()) return std::nullopt;
    request.body = take(length);
    return request;
  }

  bool write(const RestService::Response& response) {
    std::string text =
        fmt::format("HTTP/1.1 {} Status\r\ncontent-length: {}\r\n", response.status, response.body.size());
    for (const auto& [name, value] : response.headers) text += fmt::format("{}: {}\r\n", name, value);
    text += "\r\n" + response.body;
    if (ssl_ != nullptr) return SSL_write(ssl_, text.data(), static_cast<int>(text.size())) > 0;
    return ::send(socket_, text.data(), text.size(), 0) == static_cast<ssize_t>(text.size());
  }

 private:
  bool fill() {
    char bytes[16'384];
    const int count = ssl_ != nullptr ? SSL_read(ssl_, bytes, sizeof bytes)
                                      : static_cast<int>(::recv(socket_, bytes, sizeof bytes, 0));
    if (count > 0) buffer_.append(bytes, static_cast<std::size_t>(count));
    return count > 0 || (ssl_ != nullptr && SSL_get_error(ssl_, count) == SSL_ERROR_WANT_READ);
  }
  std::string take(std::size_t count) {
    std::string taken = buffer_.substr(0, count);
    buffer_.erase(0, count);
    return taken;
  }

  const int socket_;
  SSL* const ssl_;
  std::string buffer_;
};

}  // namespace

RestService::RestService(Options options, Handler handler)
    : options_(std::move(options)), handler_(std::move(handler)) {
  listener_ = ::socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
  sockaddr_in address{};
  address.sin_family = AF_INET;
  address.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
  socklen_t size = sizeof address;
  auto* const generic = reinterpret_cast<sockaddr*>(&address);
  const bool listens = ::bind(listener_, generic, size) == 0 && ::listen(listener_, SOMAXCONN) == 0 &&
                       ::getsockname(listener_, generic, &size) == 0;
  VOW_CHECK(listens, "cannot listen on {}", "127.0.0.1");
  port_ = ntohs(address.sin_port);

  config_.url = url();
  if (options_.uses_tls) {
    tls_ = load_tls(authority_.node());
    config_.ca_file = authority_.ca_file();
  }
  if (options_.requires_certificate) {
    const tls::Options client = authority_.client("vow");
    config_.cert_file = client.cert_file;
    config_.key_file = client.key_file;
  }
  if (options_.requires_secret) {
    const std::string& path = config_.header_files["authorization"] = authority_.ca_file() + ".secret";
    Authority::write(path, fmt::format("Bearer {}\n", secret));
  }
  acceptor_ = std::thread([this] { accept_connections(); });
}

RestService::~RestService() {
  ::shutdown(listener_, SHUT_RDWR);
  acceptor_.join();
  ::close(listener_);
  {
    const std::lock_guard lock(mutex_);
    for (const Connection& connection : connections_) ::shutdown(connection.socket, SHUT_RDWR);
  }
  for (Connection& connection : connections_) connection.thread.join();
}

std::string RestService::url() const {
  return fmt::format("{}://127.0.0.1:{}", options_.uses_tls ? "https" : "http", port_);
}

std::vector<std::string> RestService::flags(const std::string& name) const {
  std::vector<std::string> result;
  const auto add = [&](const std::string& key, const std::string& value) {
    if (!value.empty())
      result.insert(result.end(), {"--services", fmt::format("{}.{}={}", name, key, value)});
  };
  add("url", config_.url);
  add("ca_file", config_.ca_file);
  add("cert_file", config_.cert_file);
  add("key_file", config_.key_file);
  for (const auto& [header, path] : config_.header_files) add("header_files." + header, path);
  return result;
}

std::vector<RestService::Request> RestService::requests() const {
  const std::lock_guard lock(mutex_);
  return requests_;
}

void RestService::accept_connections() {
  // OpenSSL writes without MSG_NOSIGNAL. The threads of the connections inherit the mask.
  sigset_t signals;
  sigfillset(&signals);
  pthread_sigmask(SIG_BLOCK, &signals, nullptr);
  while (true) {
    const int socket = ::accept4(listener_, nullptr, nullptr, SOCK_CLOEXEC);
    if (socket < 0 && errno == EINVAL) return;  // the listener was shut down
    if (socket < 0) continue;
    const std::lock_guard lock(mutex_);
    for (Connection& connection : connections_)
      if (connection.socket < 0) connection.thread.join();
    connections_.remove_if([](const Connection& connection) { return connection.socket < 0; });
    Connection& added = connections_.emplace_back();
    added.socket = socket;
    added.thread = std::thread([this, socket, &added] {
      serve(socket);
      const std::lock_guard closing(mutex_);
      ::close(std::exchange(added.socket, -1));
    });
  }
}

void RestService::serve(int socket) {
  const tls::Owned<SSL> ssl = tls_ ? tls_->accept(socket, options_.requires_certificate) : tls::Owned<SSL>();
  RequestStream stream(socket, ssl.get());
  const Handler next = std::bind_front(&RestService::execute, this);
  while (const std::optional<Request> request = stream.read()) {
    {
      const std::lock_guard lock(mutex_);
      requests_.push_back(*request);
    }
    const Response response = options_.intercept ? options_.intercept(*request, next) : next(*request);
    if (response.status == 0 || !stream.write(response)) return;
  }
}

RestService::Response RestService::execute(const Request& request) {
  if (options_.requires_secret && request.header("authorization") != fmt::format("Bearer {}", secret))
    return {401, R"({"title": "invalid credentials"})"};
  if (!options_.deduplicates || request.method == "GET") return handler_(request);
  const std::string key = request.header("idempotency-key");
  if (key.empty()) return {400, R"({"title": "Idempotency-Key is missing"})"};
  {
    const std::string fingerprint = fmt::format("{} {} {}", request.method, request.target, request.body);
    const std::lock_guard lock(mutex_);
    const auto [entry, is_new] = keys_.try_emplace(key, KeyEntry{fingerprint, {}});
    if (entry->second.fingerprint != fingerprint) return {422, R"({"title": "the key has another request"})"};
    if (!is_new) return entry->second.response.value_or(Response{409, R"({"title": "still running"})"});
  }
  Response response = handler_(request);
  const std::lock_guard lock(mutex_);
  if (response.status == 0 || response.status == 429 || response.status >= 500) {
    keys_.erase(key);
  } else {
    keys_[key].response = response;
  }
  return response;
}

}  // namespace vow::testing
