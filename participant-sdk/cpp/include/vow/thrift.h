/// @file
/// Transactions over Apache Thrift: call() invokes a method of another service, and serve() handles such a
/// call.
///
/// The service's IDL must include vow.thrift. A request has a field `vow` of type vow.Context, a response has
/// a field `vow` of type vow.Branches, and the method throws vow.CallFailed.
///
/// @code
/// client.run("place-order", [&](vow::tx& tx) {
///   PayRequest request;
///   request.amount = 10;
///   const PayResponse response = vow::thrift::call(tx, payments, &PaymentsClient::pay, request);
/// });
///
/// void pay(PayResponse& response, const PayRequest& request) override {
///   vow::thrift::serve(client_, "pay", request, response, [&](vow::tx& tx) {
///     accounts_.enlist(tx).exec("update account set balance = balance - 10");
///     response.receipt = "1";
///   });
/// }
/// @endcode
///
/// If a response is lost, the request is retried, but its work takes effect only once. If the work fails, the
/// whole transaction is rolled back.
#pragma once

#include "vow/thrift/call.h"
#include "vow/thrift/serve.h"
