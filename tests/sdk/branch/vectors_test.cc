// Checks the SDK against participant-sdk/vectors.json, which the SDKs of other languages also use, and the tables in
// docs/participant-sql.md against the SDK's own.
#include <array>
#include <fstream>
#include <functional>
#include <map>
#include <regex>
#include <set>
#include <sstream>

#include <gtest/gtest.h>

#include "common/base/endpoint.h"
#include "common/json/text.h"
#include "common/types/xid.h"
#include "participant-sdk/cpp/databases/mysql/check.h"
#include "participant-sdk/cpp/databases/mysql/error_mapping.h"
#include "participant-sdk/cpp/databases/mysql/names.h"
#include "participant-sdk/cpp/databases/postgres/begin.h"
#include "participant-sdk/cpp/databases/postgres/check.h"
#include "participant-sdk/cpp/databases/postgres/errors.h"
#include "participant-sdk/cpp/databases/postgres/nonce.h"
#include "participant-sdk/cpp/databases/sql/schema.h"
#include "participant-sdk/cpp/databases/sqlite/errors.h"
#include "participant-sdk/cpp/propagation/context.h"
#include "participant-sdk/cpp/saga/step_json.h"
#include "participant-sdk/cpp/support/errors.h"
#include "thrift/gen/client/client_types.h"

#include "vow/record.h"

namespace vow::vectors {
namespace {

using json::Text;
using std::chrono::milliseconds;

std::string read_file(const std::string& path) {
  std::ostringstream content;
  content << std::ifstream(path).rdbuf();
  return content.str();
}

// Calls `check` for each vector of a section, which must not be empty.
void for_each_vector(std::string_view section, const std::function<void(const Text&)>& check) {
  static const std::string file = read_file("participant-sdk/vectors.json");
  const auto root = Text::parse(file);
  ASSERT_TRUE(root.ok()) << root.error();
  const std::vector<Text> entries = root->find(section).value_or(Text()).elements();
  ASSERT_FALSE(entries.empty()) << section;
  for (const Text& entry : entries) {
    SCOPED_TRACE(entry.view());
    check(entry);
  }
}

// Returns a string's content, the JSON of another value, or an empty string if the member is absent.
std::string text(const Text& entry, std::string_view key) {
  const auto member = entry.find(key);
  return member ? member->to_string() : std::string();
}

std::uint64_t u64(const Text& entry, std::string_view key) { return std::stoull(text(entry, key)); }
std::uint32_t u32(const Text& entry, std::string_view key) {
  return static_cast<std::uint32_t>(u64(entry, key));
}
bool flag(const Text& entry, std::string_view key) { return text(entry, key) == "true"; }
Text child(const Text& entry, std::string_view key) { return entry.find(key).value_or(Text()); }

std::map<std::string, std::string> string_map(const Text& object) {
  std::map<std::string, std::string> values;
  for (const auto& [key, value] : object.members()) values[key] = value.to_string();
  return values;
}

TEST(Vectors, Xids) {
  for_each_vector("xids", [](const Text& v) {
    const txn::Xid xid{.cluster_id = u32(v, "cluster_id"),
                       .epoch = u32(v, "epoch"),
                       .term = u32(v, "term"),
                       .timeout_s = u32(v, "timeout_s"),
                       .begin_ms = u64(v, "begin_ms"),
                       .session = u32(v, "session"),
                       .sequence = u32(v, "sequence")};
    EXPECT_EQ(txn::to_string(xid), text(v, "xid"));
    EXPECT_TRUE(txn::parse_xid(text(v, "xid")) == xid);
    EXPECT_EQ(std::to_string(record::row_deadline_ms(text(v, "xid"))), text(v, "deadline_ms"));
    EXPECT_EQ(xid.is_registered(), flag(v, "registered"));
  });
  for_each_vector("invalid_xids", [](const Text& v) { EXPECT_FALSE(txn::parse_xid(v.to_string())); });
}

TEST(Vectors, BranchNames) {
  for_each_vector("call_paths", [](const Text& v) {
    EXPECT_EQ(sdk::call_path(u64(v, "path"), u32(v, "index")), u64(v, "call_path"));
  });
  for_each_vector("branch_names", [](const Text& v) {
    EXPECT_EQ(sdk::branch_name(u64(v, "path"), text(v, "resource")), text(v, "branch"));
  });
  for_each_vector("barrier_names", [](const Text& v) {
    EXPECT_EQ(sdk::barrier_branch_name(u64(v, "path"), text(v, "resource"), u32(v, "index")),
              text(v, "branch"));
  });
}

TEST(Vectors, PreparedNames) {
  preparation parsed;
  for_each_vector("prepared_names", [&](const Text& v) {
    const preparation id{text(v, "xid"), text(v, "branch"), u64(v, "nonce")};
    EXPECT_EQ(id.name(), text(v, "name"));
    EXPECT_TRUE(preparation::parse(text(v, "name"), parsed) && parsed == id);
    EXPECT_EQ(id.is_barrier(), flag(v, "barrier"));
    EXPECT_EQ(id.is_saga_step(), flag(v, "saga_step"));
  });
  for_each_vector("invalid_prepared_names",
                  [&](const Text& v) { EXPECT_FALSE(preparation::parse(v.to_string(), parsed)); });
}

TEST(Vectors, Headers) {
  for_each_vector("contexts", [](const Text& v) {
    const auto context = sdk::parse_context(text(v, "header"));
    ASSERT_TRUE(context);
    EXPECT_EQ(context->xid, text(v, "xid"));
    EXPECT_EQ(context->path, u64(v, "path"));
    EXPECT_EQ(sdk::encode(sdk::Context{context->xid, context->path}) == text(v, "header"),
              flag(v, "canonical"));
  });
  for_each_vector("invalid_contexts", [](const Text& v) { EXPECT_FALSE(sdk::parse_context(v.to_string())); });
  for_each_vector("branch_lists", [](const Text& v) {
    std::vector<preparation> branches;
    for (const Text& item : child(v, "branches").elements())
      branches.push_back({"xid", text(item, "branch"), u64(item, "nonce")});
    EXPECT_EQ(sdk::encode(branches), text(v, "header"));
    EXPECT_TRUE(sdk::parse_branches(text(v, "header"), "xid") == branches);
  });
  for_each_vector("invalid_branch_lists",
                  [](const Text& v) { EXPECT_FALSE(sdk::parse_branches(v.to_string(), "xid")); });
}

TEST(Vectors, Endpoints) {
  for_each_vector("endpoints", [](const Text& v) {
    const auto addresses = parse_node_addresses(text(v, "text"));
    ASSERT_TRUE(addresses.ok());
    std::vector<std::string> http, expected;
    for (const NodeAddress& address : *addresses) {
      if (address.protocol != NodeAddress::Protocol::client) http.push_back(to_string(address.http()));
    }
    for (const Text& item : child(v, "http").elements()) expected.push_back(item.to_string());
    EXPECT_EQ(http, expected);
  });
  for_each_vector("invalid_endpoints",
                  [](const Text& v) { EXPECT_FALSE(parse_node_addresses(v.to_string()).ok()); });
}

TEST(Vectors, PostgresNames) {
  for_each_vector("postgres_nonces", [](const Text& v) {
    const postgres::identity origin{static_cast<std::uint64_t>(std::stoll(text(v, "system"))),
                                    std::stoull(text(v, "timeline"), nullptr, 16), u64(v, "database")};
    EXPECT_EQ(origin.tag(), u64(v, "tag"));
    EXPECT_EQ(postgres::make_nonce(origin, std::stoll(text(v, "txid"))), u64(v, "nonce"));
  });
  for_each_vector("postgres_lock_keys", [](const Text& v) {
    const std::string condition = postgres::is_other_lock({text(v, "xid"), text(v, "branch"), 1});
    EXPECT_NE(condition.find(" = " + text(v, "key") + ") or "), std::string::npos) << condition;
  });
}

TEST(Vectors, MysqlNames) {
  for_each_vector("mysql_branches", [](const Text& v) {
    const preparation id = mysql::with_server_tag({text(v, "xid"), text(v, "branch"), u64(v, "random")},
                                                  {.identity = text(v, "identity")});
    EXPECT_EQ(id.nonce, u64(v, "nonce"));
    EXPECT_EQ(id.nonce >> 28, u64(v, "tag"));
    EXPECT_EQ(mysql::xa_name(id), text(v, "xa"));
    EXPECT_EQ(mysql::lock_name(id), text(v, "lock"));
  });
}

step_options to_step_options(const Text& v) {
  step_options options{.call = text(v, "call"),
                       .input = text(v, "input"),
                       .compensate = text(v, "compensate"),
                       .pivot = flag(v, "pivot")};
  if (const auto http = v.find("http")) {
    options.call = http_call{.service = text(*http, "service"),
                             .path = text(*http, "path"),
                             .query = string_map(child(*http, "query")),
                             .body = text(*http, "body")};
  }
  if (const auto policy = v.find("retry")) {
    options.retry = retry{u32(*policy, "max_attempts"), milliseconds(u32(*policy, "initial_backoff_ms")),
                          milliseconds(u32(*policy, "max_backoff_ms"))};
  }
  return options;
}

std::string encode_step(const Text& v) {
  const std::string kind = text(v, "kind"), step = text(v, "name");
  const milliseconds duration(v.find("duration_ms") ? u32(v, "duration_ms") : 0);
  if (kind == "call") return sdk::encode_call_step(step, to_step_options(v));
  if (kind == "value") return sdk::encode_value_step(step, text(v, "value"));
  if (kind == "sleep") return sdk::encode_sleep_step(step, duration);
  if (kind == "wait_for") return sdk::encode_wait_step(step, duration, text(v, "default"));
  return sdk::encode_sleep_step(step, std::chrono::system_clock::time_point(milliseconds(u64(v, "unix_ms"))));
}

TEST(Vectors, SagaSteps) {
  for_each_vector("saga_steps", [](const Text& v) { EXPECT_EQ(encode_step(v), text(v, "json")); });
}

struct DescribedError {
  std::string type;
  error::details fields;
};

template <class Error>
std::string class_name() {
  if constexpr (std::is_same_v<Error, rolled_back>) return "rolled_back";
  if constexpr (std::is_same_v<Error, outcome_unknown>) return "outcome_unknown";
  if constexpr (std::is_same_v<Error, unavailable>) return "unavailable";
  if constexpr (std::is_same_v<Error, misuse>) return "misuse";
  if constexpr (std::is_same_v<Error, lock_timeout>) return "lock_timeout";
  if constexpr (std::is_same_v<Error, deadlock>) return "deadlock";
  if constexpr (std::is_same_v<Error, lock_lost>) return "lock_lost";
  return std::is_same_v<Error, error> ? "error" : "another class";
}

preparation placeholder_id() { return {"x", "{branch}", 1}; }

// Creates the error with its placeholders as their own values.
template <class Error, std::size_t count>
DescribedError describe(const sdk::ErrorTemplate<Error, count>& create) {
  std::array<std::string, count> arguments;
  arguments.fill("{}");
  const auto fill = [&](const auto&... values) { return create(placeholder_id(), values...).info(); };
  return {class_name<Error>(), std::apply(fill, arguments)};
}

const std::map<std::string, DescribedError>& sdk_errors() {
  // clang-format off
#define VOW_CORE(name) {#name, describe(sdk::name)}
#define VOW_IN(database, name) {#database "." #name, describe(database::failures::name)}
  static const std::map<std::string, DescribedError> errors{
      VOW_CORE(in_doubt), VOW_CORE(no_coordinator), VOW_CORE(stopped), VOW_CORE(used_after_fork),
      VOW_CORE(bad_options), VOW_CORE(transaction_finished), VOW_CORE(deadline_passed),
      VOW_CORE(incomplete_call), VOW_CORE(bad_context), VOW_CORE(bad_response), VOW_CORE(action_unknown),
      VOW_CORE(already_tried), VOW_CORE(already_cancelled), VOW_CORE(already_committed),
      VOW_CORE(database_deadline_passed), VOW_CORE(cannot_commit), VOW_CORE(cannot_roll_back),
      VOW_CORE(try_in_doubt), VOW_CORE(service_failed), VOW_CORE(service_unreachable), VOW_CORE(transient),
      VOW_CORE(row_held), VOW_CORE(step_unknown), VOW_CORE(missing_compensation), VOW_CORE(output_too_long),
      VOW_CORE(step_in_doubt), VOW_CORE(saga_request_too_large), VOW_CORE(saga_in_doubt),
      VOW_CORE(saga_start_in_doubt), VOW_CORE(saga_request_rejected), VOW_CORE(saga_unavailable),
      VOW_CORE(lock_unavailable), VOW_CORE(lock_held), VOW_CORE(lock_cycle), VOW_CORE(lock_is_lost),
      VOW_CORE(lock_without_transaction), VOW_CORE(access_denied), VOW_CORE(lock_lease_ended),
      VOW_IN(postgres, misconfigured), VOW_IN(postgres, prepare_disabled), VOW_IN(postgres, not_permitted),
      VOW_IN(postgres, wrong_database), VOW_IN(postgres, query_rejected), VOW_IN(postgres, pool_exhausted),
      VOW_IN(postgres, connect_failed), VOW_IN(postgres, duplicate_active),
      VOW_IN(postgres, cannot_be_prepared), VOW_IN(postgres, too_many_prepared),
      VOW_IN(postgres, prepare_failed), VOW_IN(postgres, ended_by_application),
      VOW_IN(postgres, prepare_in_doubt), VOW_IN(postgres, begin_failed), VOW_IN(postgres, phase_two_failed),
      VOW_IN(postgres, outcome_mismatch), VOW_IN(postgres, branch_missing), VOW_IN(postgres, query_failed),
      VOW_IN(postgres, local_transaction_failed), VOW_IN(postgres, local_commit_in_doubt),
      VOW_IN(mysql, wrong_engine), VOW_IN(mysql, pool_exhausted), VOW_IN(mysql, attached_to_session),
      VOW_IN(mysql, server_changed), VOW_IN(mysql, session_left_branch), VOW_IN(mysql, prepare_in_doubt),
      VOW_IN(mysql, duplicate_request), VOW_IN(mysql, local_commit_in_doubt),
      VOW_IN(mysql, ended_by_application), VOW_IN(sqlite, cannot_use), VOW_IN(sqlite, no_wal),
      VOW_IN(sqlite, busy), VOW_IN(sqlite, rolled_back_by_sqlite), VOW_IN(sqlite, action_failed),
      VOW_IN(sqlite, local_commit_in_doubt)};
#undef VOW_CORE
#undef VOW_IN
  // clang-format on
  return errors;
}

void expect_error(const Text& v, const error::details& fields) {
  EXPECT_EQ(fields.code, text(v, "code"));
  EXPECT_EQ(fields.remedy, text(v, "remedy"));
  EXPECT_EQ(fields.retryable, flag(v, "retryable"));
}

std::string outcome_name(outcome value) {
  return value == outcome::rolled_back ? "rolled_back" : std::string(name(value));
}

TEST(Vectors, Errors) {
  for_each_vector("errors", [](const Text& v) {
    if (text(v, "code") == "VOW-5061") return;  // This SDK supports every mode.
    const auto& [type, fields] = sdk_errors().at(text(v, "name"));
    expect_error(v, fields);
    EXPECT_EQ(type, text(v, "class"));
    EXPECT_EQ(outcome_name(fields.outcome), text(v, "outcome"));
    EXPECT_EQ(fields.message,
              std::regex_replace(text(v, "message"), std::regex(R"(\{name\})"), placeholder_id().name()));
  });
}

// Returns the error that `work` throws, or one without a code.
error::details error_of(const std::function<void()>& work) {
  try {
    work();
  } catch (const error& failure) {
    return failure.info();
  }
  return {};
}

template <class Enum>
Enum enumerator(const std::map<int, const char*>& names, const std::string& wanted) {
  for (const auto& [value, label] : names) {
    if (label == wanted) return static_cast<Enum>(value);
  }
  throw std::invalid_argument("unknown enumerator " + wanted);
}

TEST(Vectors, Verdicts) {
  std::set<int> reasons;
  for_each_vector("verdicts", [&](const Text& v) {
    wire::TransactionResponse response;
    response.verdict = enumerator<wire::Verdict::type>(wire::_Verdict_VALUES_TO_NAMES, text(v, "verdict"));
    response.reason = enumerator<wire::Reason::type>(wire::_Reason_VALUES_TO_NAMES, text(v, "reason"));
    reasons.insert(response.reason);
    const error::details fields = text(v, "outcome") == "rolled_back"
                                      ? sdk::rollback_error(response, "x", "pay").info()
                                      : error_of([&] { sdk::throw_verdict(response, "x", "pay"); });
    expect_error(v, fields);
    EXPECT_EQ(outcome_name(fields.outcome), text(v, "outcome"));
  });
  EXPECT_EQ(reasons.size(), wire::_Reason_VALUES_TO_NAMES.size()) << "a reason has no vector";
}

// Reports the settings of a vector, some of which no installed server can have.
class ServerWithSettings final : public sql::connection {
 public:
  explicit ServerWithSettings(const Text& settings) : settings_(settings) {}

  sql::query_result run(const std::string&) override {
    const auto get = [&](std::string_view key) { return text(settings_, key); };
    sql::query_result result;
    result.rows.push_back({get("server_version_num"), get("max_prepared_transactions"),
                           get("max_connections"), "3", get("fsync"), get("full_page_writes"), "on", "t", "0",
                           get("in_recovery"), get("default_transaction_read_only"), "1",
                           get("can_list_prepared"), ""});
    return result;
  }
  void* begin_work() override { return nullptr; }
  sql::error_info describe_error(const std::exception&) const override { return {}; }
  std::int64_t session_id() const override { return 1; }

 private:
  const Text settings_;
};

TEST(Vectors, DatabaseSettings) {
  for_each_vector("postgres_settings", [](const Text& v) {
    ServerWithSettings server(child(v, "settings"));
    const error::details fields = error_of([&] { postgres::throw_if_unusable(postgres::check(server)); });
    expect_error(v, fields);
    EXPECT_EQ(fields.message, text(v, "message"));
  });
  for_each_vector("mysql_settings", [](const Text& v) {
    const mysql::settings settings = string_map(child(v, "settings"));
    const error::details fields = error_of([&] {
      mysql::throw_if_unusable(mysql::check_settings(settings, settings.at("version")), {},
                               text(v, "database"));
    });
    expect_error(v, fields);
    EXPECT_EQ(fields.message, text(v, "message"));
  });
}

TEST(Vectors, MysqlErrors) {
  for_each_vector("mysql_errors", [](const Text& v) {
    for (const Text& item : child(v, "numbers").elements()) {
      const auto number = static_cast<unsigned>(std::stoul(item.to_string()));
      const error failure = mysql::to_error({.sqlstate = {}, .code = number, .message = "text"}, "query");
      expect_error(v, failure.info());
      EXPECT_EQ(failure.info().message,
                "query failed: " + text(v, "cause") + " (" + item.to_string() + ": text)");
    }
  });
}

TEST(Specification, ShowsTheSdksTables) {
  const std::string page =
      std::regex_replace(read_file("docs/participant-sql.md"), std::regex(R"(\s+)"), " ");
  const auto expect_block = [&](const char* title, std::string_view sql::table_schema::* statements) {
    std::string block = std::string("```sql -- ") + title + ' ';
    for (const sql::table_schema* schema : sql::table_schemas) block.append(schema->*statements).append("; ");
    EXPECT_NE(page.find(block + "```"), std::string::npos) << block;
  };
  expect_block("PostgreSQL", &sql::table_schema::postgres);
  expect_block("MySQL and MariaDB", &sql::table_schema::mysql);
  expect_block("SQLite", &sql::table_schema::sqlite);
}

}  // namespace
}  // namespace vow::vectors
