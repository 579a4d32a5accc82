// Code generated from common/errors by `./dev generate`. DO NOT EDIT.
// clang-format off
#include "participant-sdk/cpp/databases/mysql/error_mapping.h"

namespace vow::mysql {

ServerError describe_server_error(unsigned number) {
  switch (number) {
    case 1020:
      return {"VOW-5023", "another transaction changed a row after this one read it",
              "", true};
    case 1213: case 1614:
      return {"VOW-5023", "the database rolled back this transaction as a deadlock victim",
              "lock rows in a consistent order", true};
    case 1044: case 1045: case 1142: case 1227: case 1698:
      return {"VOW-5127", "access denied",
              "check the user name, password and privileges with `vow doctor`; if the user may not create Vow's tables, create them with the output of `vow doctor --print-sql mysql`", false};
    case 1040: case 1203: case 1226:
      return {"VOW-5141", "the server has too many connections",
              "raise the server's max_connections, or lower options::max_connections", true};
    case 1399:
      return {"VOW-5161", "the statement would begin or end a transaction: DDL, BEGIN, COMMIT, ROLLBACK, LOCK TABLES and similar statements cannot be part of a branch",
              "run it outside the transaction", false};
    case 1402:
      return {"VOW-5216", "the database rolled back the branch",
              "", true};
    case 1053: case 1152: case 1158: case 1159: case 1160: case 1161: case 1184: case 1927: case 2000: case 2001: case 2002: case 2003: case 2004: case 2005: case 2006: case 2012: case 2013: case 2026: case 2027: case 2055: case 4031:
      return {"VOW-5230", "the connection to the database was lost",
              "if this recurs, check the server's log and the network", true};
    case 1205: case 1613:
      return {"VOW-5231", "timed out waiting for a lock held by another transaction",
              "if this recurs, shorten the conflicting transactions", true};
    case 1290: case 1836:
      return {"VOW-5242", "the server is read-only",
              "connect to the primary, or turn off read_only", true};
    case 1792:
      return {"VOW-5242", "the transaction is read-only",
              "do not write in a read-only transaction", false};
    case 2014:
      return {"VOW-5249", "an earlier statement has unfetched rows",
              "fetch or free each result before the next statement, and before the transaction ends", false};
    case 1021: case 1114:
      return {"VOW-5249", "the server's disk or table is full",
              "free disk space on the server", false};
    default:
      return {"VOW-5249", "the database rejected the statement",
              "see the server's message", false};
  }
}

}  // namespace vow::mysql
