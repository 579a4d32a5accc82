// A REST service on loopback for HTTP steps. It speaks HTTP or HTTPS, can require a secret header and a client
// certificate, and deduplicates requests as the IETF draft for the Idempotency-Key header specifies:
//
//   no key                             400
//   a known key with another request   422
//   a key whose request is running     409
//   a key whose request has finished   the stored response; one with a status of 429 or 5xx is not stored
#pragma once

#include <cstdint>
#include <functional>
#include <list>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <thread>
#include <vector>

#include "coordinator/server/serve_config.h"
#include "tests/support/certificates.h"

namespace vow::testing {

class RestService {
 public:
  // A service that requires the secret expects it in the header "Authorization: Bearer SECRET".
  static constexpr const char* secret = "sk_test/4eC39HqLyjWDarjtT1zdp7dc";

  struct Request {
    std::string method;
    std::string target;                          // path and query, as sent
    std::map<std::string, std::string> headers;  // by lowercase name; repeated ones are joined with ", "
    std::string body;

    // Returns an empty string if the header is missing.
    [[nodiscard]] std::string header(const std::string& name) const {
      return headers.contains(name) ? headers.at(name) : "";
    }
  };
  struct Response {
    int status = 200;  // 0 closes the connection without a response
    std::string body = "{}";
    std::map<std::string, std::string> headers{};
  };
  // Handlers and interceptors run concurrently, on one thread for each connection, and may block.
  using Handler = std::function<Response(const Request&)>;
  // Stands between the network and the deduplication, like a proxy. It may call `next`, and may replace the response.
  using Interceptor = std::function<Response(const Request&, const Handler& next)>;

  struct Options {
    bool uses_tls = false;              // with a private authority
    bool requires_secret = false;       // responds 401 otherwise
    bool requires_certificate = false;  // needs `uses_tls`
    bool deduplicates = true;           // GET requests never are
    Interceptor intercept{};
  };

  RestService(Options options, Handler handler);
  // Closes the connections and waits for the running handlers.
  ~RestService();
  RestService(const RestService&) = delete;
  RestService& operator=(const RestService&) = delete;

  [[nodiscard]] std::uint16_t port() const { return port_; }
  // Returns "https://127.0.0.1:PORT" or "http://127.0.0.1:PORT".
  [[nodiscard]] std::string url() const;
  // Return the settings with which a node can call this service: for ServeConfig::services, or for `vow serve`.
  [[nodiscard]] const server::ServiceConfig& config() const { return config_; }
  [[nodiscard]] std::vector<std::string> flags(const std::string& name) const;

  // Returns all requests that have arrived, including rejected ones and duplicates.
  [[nodiscard]] std::vector<Request> requests() const;

 private:
  struct Connection {
    int socket = -1;  // -1 once the thread has finished
    std::thread thread;
  };
  struct KeyEntry {
    std::string fingerprint;
    std::optional<Response> response;  // unset while the first request is running
  };

  void accept_connections();
  void serve(int socket);
  [[nodiscard]] Response execute(const Request& request);

  const Options options_;
  const Handler handler_;
  Authority authority_;
  server::ServiceConfig config_;
  std::shared_ptr<tls::Context> tls_;  // null for HTTP
  int listener_ = -1;
  std::uint16_t port_ = 0;
  std::thread acceptor_;

  mutable std::mutex mutex_;  // guards the members below
  std::list<Connection> connections_;
  std::vector<Request> requests_;
  std::map<std::string, KeyEntry> keys_;
};

}  // namespace vow::testing
