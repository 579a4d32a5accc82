include "vow.thrift"

struct PayRequest { 1: required vow.Context vow }
struct PayResponse { 1: required vow.Branches vow }
service Payments { PayResponse pay(1: PayRequest request) throws (1: vow.CallFailed failure) }
