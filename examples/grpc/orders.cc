// Records an order and pays for it through a gRPC service, in one transaction.
//
//   orders DATABASE PAYMENTS_ADDRESS PRICE_CENTS     the coordinator's address comes from the environment
#include <iostream>
#include <string>

#include <grpcpp/create_channel.h>
#include <grpcpp/security/credentials.h>
#include <payments.grpc.pb.h>
#include <vow/client.h>
#include <vow/grpc.h>
#include <vow/sqlite.h>

int main(int argc, char** argv) {
  if (argc != 4) {
    std::cerr << "usage: orders DATABASE PAYMENTS_ADDRESS PRICE_CENTS\n";
    return 2;
  }

  vow::client client;
  vow::sqlite::resource orders(client, "orders", argv[1]);
  const auto payments =
      shop::Payments::NewStub(grpc::CreateChannel(argv[2], grpc::InsecureChannelCredentials()));

  shop::PayRequest request;
  request.set_price_cents(std::stoll(argv[3]));

  try {
    const shop::PayResponse response = client.run("place-order", [&](vow::tx& tx) {
      vow::sqlite::execute(orders.enlist(tx), "INSERT INTO orders(price_cents) VALUES(?)",
                           request.price_cents());
      return vow::grpc::call(tx, *payments, &shop::Payments::Stub::Pay, request);
    });
    std::cout << "ordered; the balance is " << response.balance_cents() << " cents\n";
  } catch (const vow::grpc::bad_status& failure) {
    std::cerr << "not ordered: " << failure.status().error_message() << '\n';
    return 1;
  }
}
