// A minimal HTTP server with routing and graceful shutdown on SIGTERM or SIGINT.
#pragma once

#include <cstdint>
#include <functional>
#include <stdexcept>
#include <string>
#include <utility>
#include <vector>

#include <Poco/JSON/Object.h>
#include <Poco/Net/HTTPServerRequest.h>
#include <Poco/Net/HTTPServerResponse.h>

namespace shop {

using Request = Poco::Net::HTTPServerRequest;
using Response = Poco::Net::HTTPServerResponse;
using Status = Poco::Net::HTTPResponse::HTTPStatus;

struct BadRequest : std::runtime_error {
  using std::runtime_error::runtime_error;
};

// The JSON object in a request body. Invalid input throws BadRequest, which results in status 400.
class Body {
 public:
  explicit Body(Request& request);
  [[nodiscard]] std::string get_string(const std::string& key) const;
  // Returns a non-negative integer.
  [[nodiscard]] std::int64_t get_unsigned(const std::string& key) const;
  [[nodiscard]] const Poco::JSON::Object& json() const { return *object_; }

 private:
  Poco::JSON::Object::Ptr object_;
};

void respond(Response& response, Status status, const Poco::JSON::Object& body = Poco::JSON::Object());
[[nodiscard]] std::string to_json(const Poco::JSON::Object& object);

class Routes {
 public:
  // `name` is the remainder of the request path: "ada" for a request to "/accounts/ada" on the route
  // "/accounts/".
  using Handler = std::function<void(Request& request, Response& response, const std::string& name)>;
  void add(const std::string& method, const std::string& path, Handler handler) {
    routes_.push_back({method, path, std::move(handler)});
  }
  // Dispatches the request. GET /health is built in and returns 200.
  void handle(Request& request, Response& response) const;

 private:
  struct Route {
    std::string method;
    std::string path;
    Handler handler;
  };
  std::vector<Route> routes_;
};

// Runs `service`, prints any exception, and returns the exit status for main(). SIGTERM and SIGINT are
// blocked until serve_until_stopped() accepts them.
int run_service(const std::function<void()>& service);
// Serves requests until SIGTERM or SIGINT arrives, then waits for the requests in flight.
void serve_until_stopped(const std::string& name, const std::string& address, const Routes& routes);

}  // namespace shop
