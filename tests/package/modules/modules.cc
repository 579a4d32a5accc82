// Uses each module that connects to a server while no server is running. Each must throw a vow::error.
#include <cstdio>
#include <functional>
#include <memory>

#include <Payments.h>
#include <pqxx/pqxx>
#include <thrift/protocol/TBinaryProtocol.h>
#include <vow/client.h>
#include <vow/mysql.h>
#include <vow/poco.h>
#include <vow/postgres.h>
#include <vow/thrift.h>

namespace {

bool throws_vow_error(const std::function<void()>& use) {
  try {
    use();
    return false;
  } catch (const vow::error& error) {
    std::puts(error.what());
    return true;
  }
}

void use_postgres(vow::client& client) {
  const auto connect = [] { return std::make_unique<pqxx::connection>("host=/nowhere user=test"); };
  vow::postgres::resource orders(client, "orders", connect);
  client.run("never", [&](vow::tx& tx) { orders.enlist(tx).exec("select 1"); });
}

void use_mysql(vow::client& client) {
  const vow::mysql::parameters parameters{.socket = "/nowhere", .user = "test"};
  vow::mysql::resource payments(client, "payments", vow::mysql::connect_to(parameters));
  client.run("never", [&](vow::tx& tx) { vow::mysql::run(payments.enlist(tx), "SELECT 1"); });
}

void use_http(vow::client& client) {
  Poco::Net::HTTPClientSession unreachable("127.0.0.1", 1);
  client.run("never", {.retry = vow::retry::never()}, [&](vow::tx& tx) {
    vow::poco::send(tx, unreachable, Poco::Net::HTTPRequest(Poco::Net::HTTPRequest::HTTP_GET, "/"));
  });
}

void use_thrift(vow::client& client) {
  using apache::thrift::protocol::TBinaryProtocol;
  using apache::thrift::transport::TBufferedTransport;
  using apache::thrift::transport::TSocket;
  const auto unreachable = std::make_shared<TBufferedTransport>(std::make_shared<TSocket>("127.0.0.1", 1));
  PaymentsClient payments(std::make_shared<TBinaryProtocol>(unreachable));
  client.run("never", {.retry = vow::retry::never()},
             [&](vow::tx& tx) { vow::thrift::call(tx, payments, &PaymentsClient::pay, PayRequest()); });
}

}  // namespace

int main() {
  vow::client client;
  bool ok = true;
  for (const auto use : {use_postgres, use_mysql, use_http, use_thrift})
    ok = throws_vow_error([&] { use(client); }) && ok;
  return ok ? 0 : 1;
}
