#include "participant-sdk/cpp/databases/mysql/error_mapping.h"

#include <utility>

#include "vow/mysql/options.h"

namespace vow::mysql {
namespace {

// A custom driver may report a lost connection without an error number.
ServerError classify(const sql::error_info& cause) {
  return describe_server_error(cause.connection_lost ? code::server_lost : cause.code);
}

}  // namespace

bool is_connection_lost(const sql::error_info& cause) {
  return classify(cause).code == describe_server_error(code::server_lost).code;
}

bool is_access_denied(const sql::error_info& cause) {
  return cause.code == code::table_access_denied || cause.code == code::column_access_denied ||
         cause.code == code::privilege_missing;
}

bool is_retryable(const sql::error_info& cause) { return classify(cause).retryable; }

error to_error(const sql::error_info& cause, const std::string& operation, std::string xid) {
  const ServerError kind = classify(cause);
  return error({.code = std::string(kind.code),
                .message = operation + " failed: " + std::string(kind.description) + " (" +
                           std::to_string(cause.code) + ": " + cause.message + ")",
                .remedy = std::string(kind.remedy),
                .xid = std::move(xid),
                .retryable = kind.retryable});
}

void throw_error(const sql::error_info& cause, const std::string& operation) {
  throw to_error(cause, operation);
}

}  // namespace vow::mysql
