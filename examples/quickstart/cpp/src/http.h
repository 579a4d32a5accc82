// A minimal HTTP server on POCO, which passes every request to one function.
#pragma once

#include <cstdlib>
#include <functional>
#include <stdexcept>
#include <string>

#include <Poco/Net/HTTPRequestHandler.h>
#include <Poco/Net/HTTPServer.h>
#include <Poco/Net/HTTPServerRequest.h>
#include <Poco/Net/HTTPServerResponse.h>
#include <unistd.h>

using Request = Poco::Net::HTTPServerRequest;
using Response = Poco::Net::HTTPServerResponse;
using Route = std::function<void(Request&, Response&)>;

// Returns the secret by which the bank recognizes the shop.
inline std::string service_token() {
  const char* token = std::getenv("SERVICE_TOKEN");
  if (token == nullptr) throw std::runtime_error("SERVICE_TOKEN is not set");
  return token;
}

inline void respond(Response& response, int status, const std::string& body) {
  response.setStatusAndReason(static_cast<Response::HTTPStatus>(status));
  response.sendBuffer(body.data(), body.size());
}

// Serves requests until the process ends.
inline void serve_http(const std::string& address, const Route& route) {
  struct Handler : Poco::Net::HTTPRequestHandler {
    explicit Handler(const Route& route) : route_(route) {}
    void handleRequest(Request& request, Response& response) override { route_(request, response); }
    const Route& route_;
  };
  struct Factory : Poco::Net::HTTPRequestHandlerFactory {
    explicit Factory(const Route& route) : route_(route) {}
    Handler* createRequestHandler(const Request&) override { return new Handler(route_); }
    const Route& route_;
  };

  const Poco::Net::ServerSocket socket{Poco::Net::SocketAddress(address)};
  Poco::Net::HTTPServer server(new Factory(route), socket, new Poco::Net::HTTPServerParams);
  server.start();
  pause();
}
