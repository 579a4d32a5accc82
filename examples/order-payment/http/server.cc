#include "http/server.h"

#include <csignal>
#include <cstdio>
#include <sstream>

#include <Poco/JSON/Parser.h>
#include <Poco/Net/HTTPRequestHandler.h>
#include <Poco/Net/HTTPRequestHandlerFactory.h>
#include <Poco/Net/HTTPServer.h>
#include <Poco/Net/ServerSocket.h>
#include <Poco/Net/SocketAddress.h>
#include <Poco/StreamCopier.h>
#include <Poco/URI.h>

namespace shop {
namespace {

using Poco::Net::HTTPResponse;

void respond_error(Response& response, Status status, const std::string& detail) {
  if (response.sent()) return;
  Poco::JSON::Object body;
  body.set("detail", detail);
  respond(response, status, body);
}

class RoutesHandler final : public Poco::Net::HTTPRequestHandler {
 public:
  explicit RoutesHandler(const Routes& routes) : routes_(routes) {}
  void handleRequest(Request& request, Response& response) override {
    try {
      routes_.handle(request, response);
    } catch (const BadRequest& error) {
      respond_error(response, HTTPResponse::HTTP_BAD_REQUEST, error.what());
    } catch (const std::exception& error) {
      std::fprintf(stderr, "%s %s: %s\n", request.getMethod().c_str(), request.getURI().c_str(),
                   error.what());
      respond_error(response, HTTPResponse::HTTP_INTERNAL_SERVER_ERROR,
                    "internal error; see the service log");
    }
  }

 private:
  const Routes& routes_;
};

class RoutesFactory final : public Poco::Net::HTTPRequestHandlerFactory {
 public:
  explicit RoutesFactory(const Routes& routes) : routes_(routes) {}
  Poco::Net::HTTPRequestHandler* createRequestHandler(const Poco::Net::HTTPServerRequest&) override {
    return new RoutesHandler(routes_);
  }

 private:
  const Routes& routes_;
};

sigset_t shutdown_signals() {
  sigset_t set;
  sigemptyset(&set);
  sigaddset(&set, SIGTERM);
  sigaddset(&set, SIGINT);
  return set;
}

}  // namespace

Body::Body(Request& request) {
  std::string text;
  Poco::StreamCopier::copyToString(request.stream(), text);
  try {
    object_ = Poco::JSON::Parser().parse(text).extract<Poco::JSON::Object::Ptr>();
  } catch (const Poco::Exception&) {
    throw BadRequest("the request body must be a JSON object");
  }
}

std::string Body::get_string(const std::string& key) const {
  const auto value = object_->get(key);
  if (!value.isString()) throw BadRequest("'" + key + "' must be a string");
  return value.toString();
}

std::int64_t Body::get_unsigned(const std::string& key) const {
  const auto value = object_->get(key);
  const bool is_valid = value.isInteger() && value.convert<std::int64_t>() >= 0;
  if (!is_valid) throw BadRequest("'" + key + "' must be a non-negative integer");
  return value.convert<std::int64_t>();
}

std::string to_json(const Poco::JSON::Object& object) {
  std::ostringstream text;
  object.stringify(text);
  return text.str();
}

void respond(Response& response, Status status, const Poco::JSON::Object& body) {
  response.setStatusAndReason(status);
  response.setContentType("application/json");
  const std::string text = to_json(body);
  response.sendBuffer(text.data(), text.size());
}

void Routes::handle(Request& request, Response& response) const {
  const std::string path = Poco::URI(request.getURI()).getPath();
  for (const Route& route : routes_) {
    const bool matches = route.path.ends_with('/') ? path.starts_with(route.path) : path == route.path;
    if (!matches || request.getMethod() != route.method) continue;
    route.handler(request, response, path.substr(route.path.size()));
    return;
  }

  const bool is_health_check = path == "/health";
  Poco::JSON::Object body;
  body.set("detail", is_health_check ? "ok" : "no route for " + path);
  respond(response, is_health_check ? HTTPResponse::HTTP_OK : HTTPResponse::HTTP_NOT_FOUND, body);
}

// Blocks the signals before any other thread starts, so that all threads inherit the mask.
int run_service(const std::function<void()>& service) {
  const sigset_t signals = shutdown_signals();
  pthread_sigmask(SIG_BLOCK, &signals, nullptr);
  try {
    service();
    return 0;
  } catch (const Poco::Exception& error) {
    std::fprintf(stderr, "%s\n", error.displayText().c_str());
  } catch (const std::exception& error) {
    std::fprintf(stderr, "%s\n", error.what());
  }
  return 1;
}

void serve_until_stopped(const std::string& name, const std::string& address, const Routes& routes) {
  Poco::Net::HTTPServerParams::Ptr params = new Poco::Net::HTTPServerParams;
  params->setMaxThreads(64);
  Poco::ThreadPool threads(4, 64);
  Poco::Net::HTTPServer server(new RoutesFactory(routes), threads,
                               Poco::Net::ServerSocket(Poco::Net::SocketAddress(address)), params);
  server.start();
  std::fprintf(stderr, "%s listening on %s\n", name.c_str(), server.socket().address().toString().c_str());

  const sigset_t signals = shutdown_signals();
  int signal = 0;
  sigwait(&signals, &signal);
  server.stopAll(false);
  threads.joinAll();
}

}  // namespace shop
