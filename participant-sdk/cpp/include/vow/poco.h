/// @file
/// Transactions over HTTP with POCO: send() calls another service, and serve() handles such a call.
///
/// @code
/// client.run("place-order", [&](vow::tx& tx) {
///   Poco::Net::HTTPRequest pay("POST", "/pay", Poco::Net::HTTPMessage::HTTP_1_1);
///   const std::string receipt = vow::poco::send(tx, payments_session, pay, R"({"amount": 10})").body;
/// });
/// @endcode
///
/// In the service's `handleRequest(request, response)`:
///
/// @code
/// vow::poco::serve(client, "pay", request, response, [&](vow::tx& tx) {
///   accounts.enlist(tx).exec("update account set balance = balance - 10");
///   return R"({"receipt": 1})";
/// });
/// @endcode
///
/// If a response is lost, the request is retried, but its work takes effect only once. If the work fails, the
/// whole transaction is rolled back, unless the caller expects that status (see send_options).
#pragma once

#include "vow/poco/forward.h"
#include "vow/poco/send.h"
#include "vow/poco/serve.h"
