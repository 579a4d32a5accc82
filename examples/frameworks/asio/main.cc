// A bank on Boost.Beast. One thread runs all connections, and the threads of Vow's client run the SQL.
#include <charconv>
#include <cstdlib>
#include <iostream>
#include <sstream>
#include <utility>  // Boost 1.74 uses std::exchange without including it

#include <Poco/JSON/Object.h>
#include <Poco/JSON/Parser.h>
#include <boost/asio/co_spawn.hpp>
#include <boost/asio/detached.hpp>
#include <boost/asio/ip/tcp.hpp>
#include <boost/asio/use_awaitable.hpp>
#include <boost/beast/core/flat_buffer.hpp>
#include <boost/beast/core/tcp_stream.hpp>
#include <boost/beast/http.hpp>
#include <vow/asio.h>
#include <vow/service.h>

#include "accounts.h"

namespace bank {
namespace {

namespace asio = boost::asio;
namespace beast = boost::beast;
namespace http = beast::http;
using asio::ip::tcp;
using vow::service::http_error;
using Request = http::request<http::string_body>;
using Response = http::response<http::string_body>;

std::string setting(const char* name) {
  const char* const value = std::getenv(name);
  if (value == nullptr) throw std::runtime_error(std::string("set the environment variable ") + name);
  return value;
}

Credit parse_credit(const std::string& body) try {
  const auto json = Poco::JSON::Parser().parse(body).extract<Poco::JSON::Object::Ptr>();
  return {.transfer = json->getValue<std::string>("transfer"),
          .account = json->getValue<std::int64_t>("account"),
          .amount_cents = json->getValue<std::int64_t>("amount_cents")};
} catch (const Poco::Exception&) {
  throw http_error(400, "the body must be a JSON object with transfer, account and amount_cents");
}

std::int64_t parse_account(std::string_view text) {
  std::int64_t account = 0;
  const auto [end, failure] = std::from_chars(text.begin(), text.end(), account);
  if (failure != std::errc() || end != text.end()) throw http_error(400, "the account must be a number");
  return account;
}

// Takes the same time wherever the strings differ, so that a caller cannot guess a secret byte by byte.
bool equals_secret(beast::string_view given, const std::string& secret) {
  if (given.size() != secret.size()) return false;
  int difference = 0;
  for (std::size_t i = 0; i < secret.size(); ++i) difference |= given[i] ^ secret[i];
  return difference == 0;
}

Response make_response(int status, const vow::headers& headers, std::string body) {
  Response response;
  response.result(static_cast<unsigned>(status));
  response.set(http::field::content_type, status < 400 ? "application/json" : "application/problem+json");
  for (const auto& [name, value] : headers) response.set(name, value);
  if (status == 503) response.set(http::field::retry_after, "1");
  response.body() = std::move(body);
  return response;
}

// Returns the problem details from which the caller's SDK learns whether to retry.
Response make_problem(int status, const vow::headers& headers, const vow::service::error_response& failure) {
  Poco::JSON::Object problem;
  problem.set("status", status);
  problem.set("detail", failure.message);
  if (!failure.code.empty()) problem.set("code", failure.code);
  if (!failure.remedy.empty()) problem.set("remedy", failure.remedy);
  problem.set("retryable", failure.retryable);

  std::ostringstream body;
  problem.stringify(body);
  return make_response(status, headers, body.str());
}

class Bank {
 public:
  asio::awaitable<Response> respond(const Request& request) {
    try {
      co_return co_await route(request);
    } catch (const http_error& failure) {
      // The headers allow a caller that expects this status to continue its transaction.
      co_return make_problem(failure.status(), failure.headers(),
                             {.code = {}, .message = failure.what(), .remedy = {}});
    } catch (const vow::error& failure) {
      co_return make_problem(vow::service::http_status(failure), {},
                             vow::service::to_error_response(failure));
    } catch (const std::exception& failure) {
      std::cerr << request.target() << ": " << failure.what() << '\n';
      co_return make_problem(500, {}, {.code = {}, .message = "the request failed", .remedy = {}});
    }
  }

 private:
  asio::awaitable<Response> route(const Request& request) {
    // A forged context could hold row locks until its deadline, so only other banks may send one.
    const bool has_transaction = request.count("vow-context") != 0 || request.count("TX_XID") != 0;
    if (has_transaction && !equals_secret(request[http::field::authorization], authorization_)) {
      throw http_error(403, "only other banks may send a transaction");
    }

    constexpr std::string_view account_prefix = "/accounts/";
    const std::string_view path(request.target().data(), request.target().size());
    const bool is_post = request.method() == http::verb::post;
    if (is_post && path == "/deposits") return deposit(request);
    if (is_post && path == "/accounts") return open_account(request);
    if (request.method() == http::verb::get && path.starts_with(account_prefix)) {
      return get_account(request, parse_account(path.substr(account_prefix.size())));
    }
    throw http_error(404, "there is no such route");
  }

  asio::awaitable<Response> deposit(const Request& request) {
    const Credit credit = parse_credit(request.body());
    const auto work = [&](vow::tx& tx) {
      if (!accounts_->deposit(tx, credit)) throw http_error(404, "there is no such account");
      return "{}";
    };

    const vow::reply reply =
        co_await vow::asio::async_serve(client_, "deposit", context_of(request), work, asio::use_awaitable);
    co_return make_response(201, reply.headers, reply.body);
  }

  asio::awaitable<Response> open_account(const Request& request) {
    const Credit credit = parse_credit(request.body());
    const auto work = [&](vow::tx& tx) {
      accounts_->open(tx, credit);
      return "{}";
    };

    const vow::reply reply = co_await vow::asio::async_serve(client_, "open-account", context_of(request),
                                                             work, asio::use_awaitable);
    co_return make_response(201, reply.headers, reply.body);
  }

  asio::awaitable<Response> get_account(const Request& request, std::int64_t account) {
    const auto work = [&](vow::tx& tx) {
      const std::optional<std::int64_t> balance = accounts_->balance(tx, account);
      if (!balance) throw http_error(404, "there is no such account");
      return R"({"id": )" + std::to_string(account) + R"(, "balance_cents": )" + std::to_string(*balance) +
             "}";
    };

    const vow::reply reply = co_await vow::asio::async_serve(client_, "get-account", context_of(request),
                                                             work, asio::use_awaitable);
    co_return make_response(200, reply.headers, reply.body);
  }

  static vow::headers context_of(const Request& request) {
    vow::headers context;
    for (const char* name : {"vow-context", "vow-calls", "vow-resources", "tx_xid"}) {
      context.emplace(name, std::string(request[name]));
    }
    return context;
  }

  const std::string authorization_ = "Bearer " + setting("SERVICE_TOKEN");
  vow::client client_;
  const std::unique_ptr<Accounts> accounts_ = connect(client_, setting("BANK_NAME"), setting("DATABASE_URL"));
};

// Serves requests until the connection is closed or idle, which ends the coroutine with an exception.
asio::awaitable<void> serve_connection(Bank& bank, tcp::socket socket) {
  constexpr std::chrono::seconds io_timeout{120};
  beast::tcp_stream stream(std::move(socket));
  beast::flat_buffer buffer;

  while (true) {
    Request request;
    stream.expires_after(io_timeout);
    co_await http::async_read(stream, buffer, request, asio::use_awaitable);

    Response response = co_await bank.respond(request);
    response.version(request.version());
    response.keep_alive(request.keep_alive());
    response.prepare_payload();

    stream.expires_after(io_timeout);
    co_await http::async_write(stream, response, asio::use_awaitable);
    if (!response.keep_alive()) co_return;
  }
}

asio::awaitable<void> accept_connections(Bank& bank, tcp::acceptor& acceptor) {
  while (true) {
    tcp::socket socket = co_await acceptor.async_accept(asio::use_awaitable);
    asio::co_spawn(acceptor.get_executor(), serve_connection(bank, std::move(socket)), asio::detached);
  }
}

void run() {
  asio::io_context loop(1);
  Bank bank;

  const auto port = static_cast<std::uint16_t>(std::stoi(setting("PORT")));
  tcp::acceptor acceptor(loop, {asio::ip::address_v4::loopback(), port});
  std::cout << "listening on " << acceptor.local_endpoint() << std::endl;

  // If the listener fails, terminate instead of unwinding, because running bodies still use the bank.
  asio::co_spawn(loop, accept_connections(bank, acceptor), [](const std::exception_ptr& failure) noexcept {
    if (failure) std::rethrow_exception(failure);
  });
  loop.run();
}

}  // namespace
}  // namespace bank

int main() try { bank::run(); } catch (const std::exception& failure) {
  std::cerr << failure.what() << '\n';
  return 1;
}
