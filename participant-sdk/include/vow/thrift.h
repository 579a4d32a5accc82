/// @file
/// Transactions over Apache Thrift: call() calls a method of another service, serve() serves a caller's.
///
/// The Thrift interface must include vow.thrift; see there. A request has a field `vow` of type vow.Context,
/// an answer has one of type vow.Branches, and the method throws vow.NotDone.
///
/// @code
/// client.run("place-order", [&](vow::tx& tx) {
///   PayRequest request;
///   request.coins = 10;
///   const PayAnswer answer = vow::thrift::call(tx, payments, &PaymentsClient::pay, request);
/// });
///
/// void pay(PayAnswer& answer, const PayRequest& request) override {
///   vow::thrift::serve(client_, "pay", request, answer, [&](vow::tx& tx) {
///     accounts_.enlist(tx).exec("update account set coins = coins - 10");
///     answer.receipt = "1";
///   });
/// }
/// @endcode
///
/// If an answer is lost, the request is sent again, but its work is done only once. If the work fails, it is
/// rolled back everywhere.
#pragma once

#include "vow/thrift/call.h"
#include "vow/thrift/serve.h"
