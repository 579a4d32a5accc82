// An example interface of a service that takes part in transactions.
include "vow.thrift"

namespace cpp payments

struct PayRequest {
  1: required vow.Context vow
  2: i64 amount
}

struct PayResponse {
  1: required vow.Branches vow
  2: string receipt
}

exception NoSuchAccount {
  1: string account
  2: vow.Branches vow
}

service Payments {
  PayResponse pay(1: PayRequest request) throws (1: vow.CallFailed failure, 2: NoSuchAccount no_account)
  // Has an extra argument, so callers must propagate the transaction manually.
  PayResponse pay_from(1: PayRequest request, 2: string account) throws (1: vow.CallFailed failure)
}
