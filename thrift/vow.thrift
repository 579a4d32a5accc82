// Types that propagate a transaction through Thrift calls. Services include this file in their own IDL:
//
//   include "vow.thrift"
//
//   struct PayRequest { 1: required vow.Context vow, 2: i64 amount }
//   struct PayResponse { 1: required vow.Branches vow, 2: string receipt }
//   service Payments { PayResponse pay(1: PayRequest request) throws (1: vow.CallFailed failure) }
//
// The compatibility rules in README.md apply: field ids are never reused, and new fields are optional.

namespace cpp vow.thrift
namespace * vow

// Identifies the transaction and the call's position in it. Equivalent to the HTTP header vow-context.
struct Context {
  1: string context
  // The xid of a registered transaction, for Seata's clients. Equivalent to the HTTP header TX_XID.
  2: optional string tx_xid
  // The caller's W3C trace context. Equivalent to the HTTP header traceparent.
  3: optional string traceparent
  // The call mode. Equivalent to the HTTP header vow-calls.
  4: optional string calls
  // The resources that the transaction has written. Equivalent to the HTTP header vow-resources.
  5: optional string resources
}

// Lists the branches that were prepared for the request. Equivalent to the HTTP header vow-branches.
struct Branches {
  1: string branches
  // The resources that the request has used. Equivalent to the HTTP header vow-resources.
  2: optional string resources
}

// The request failed and will have no effect.
exception CallFailed {
  1: string code
  2: string message
  3: string remedy
  // Whether a new transaction may succeed.
  4: bool retryable
}
