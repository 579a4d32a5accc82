// Checks the SDK against participant-sdk/vectors.json, which the SDKs of other languages also use, and the tables in
// the specification against the SDK's own.
#include <functional>
#include <map>
#include <regex>
#include <set>

#include <gtest/gtest.h>

#include "common/base/endpoint.h"
#include "common/json/text.h"
#include "common/types/xid.h"
#include "participant-sdk/cpp/databases/mysql/check.h"
#include "participant-sdk/cpp/databases/mysql/error_mapping.h"
#include "participant-sdk/cpp/databases/mysql/names.h"
#include "participant-sdk/cpp/databases/postgres/check.h"
#include "participant-sdk/cpp/databases/sql/branch_table.h"
#include "participant-sdk/cpp/databases/sql/schema.h"
#include "participant-sdk/cpp/messages/validation.h"
#include "participant-sdk/cpp/propagation/context.h"
#include "participant-sdk/cpp/saga/step_json.h"
#include "participant-sdk/cpp/support/errors.h"
#include "tests/support/read_file.h"
#include "thrift/gen/client/client_types.h"

#include "vow/record.h"

namespace vow::vectors {
namespace {

using json::Text;
using std::chrono::milliseconds;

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

TEST(Vectors, Markers) {
  for_each_vector("markers", [](const Text& v) {
    EXPECT_EQ(sql::marker_key(text(v, "resource"), {text(v, "xid"), text(v, "branch"), 1}), text(v, "key"));
  });
}

TEST(Vectors, MysqlNames) {
  for_each_vector("mysql_branches", [](const Text& v) {
    EXPECT_EQ(mysql::xa_name({text(v, "xid"), text(v, "branch"), u64(v, "nonce")}), text(v, "xa"));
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

void expect_error(const Text& v, const error::details& fields) {
  EXPECT_EQ(fields.code, text(v, "code"));
  EXPECT_EQ(fields.remedy, text(v, "remedy"));
  EXPECT_EQ(fields.retryable, flag(v, "retryable"));
}

std::string outcome_name(outcome value) {
  return value == outcome::rolled_back ? "rolled_back" : std::string(name(value));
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

TEST(Vectors, CoordinatorMarksAnUnknownReasonAsRetryable) {
  wire::TransactionResponse response;
  response.verdict = wire::Verdict::rolled_back;
  response.reason = static_cast<wire::Reason::type>(63);
  EXPECT_FALSE(sdk::rollback_error(response, "x", "pay").retryable());

  response.__set_retryable(true);
  EXPECT_TRUE(sdk::rollback_error(response, "x", "pay").retryable());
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
  int socket() const override { return -1; }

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
    const mysql::Settings settings = string_map(child(v, "settings"));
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

message_headers headers_of(const Text& entry) {
  message_headers given;
  for (const auto& [name, value] : child(entry, "headers").members())
    given.emplace_back(name, value.to_string());
  return given;
}

TEST(Vectors, Messages) {
  for_each_vector("messages", [](const Text& v) {
    EXPECT_EQ(sdk::check_message(text(v, "topic"), text(v, "key"), "", headers_of(v)), "");
  });
  for_each_vector("invalid_messages", [](const Text& v) {
    const std::string reason = sdk::check_message(text(v, "topic"), text(v, "key"), "", headers_of(v));
    EXPECT_NE(reason.find(text(v, "fault")), std::string::npos) << reason;
  });
}

void expect_tables_on_page(const std::string& path, const std::vector<const sql::TableSchema*>& schemas) {
  const std::string page = std::regex_replace(read_file(path), std::regex(R"(\s+)"), " ");
  const auto expect_block = [&](const char* title, std::string_view sql::TableSchema::* statements) {
    std::string block = std::string("```sql -- ") + title + ' ';
    for (const sql::TableSchema* schema : schemas) {
      if (!(schema->*statements).empty()) block.append(schema->*statements).append("; ");
    }
    EXPECT_NE(page.find(block + "```"), std::string::npos) << block;
  };
  expect_block("PostgreSQL", &sql::TableSchema::postgres);
  expect_block("MySQL and MariaDB", &sql::TableSchema::mysql);
  expect_block("SQLite", &sql::TableSchema::sqlite);
}

TEST(Specification, ShowsTheSdksTables) {
  expect_tables_on_page("docs/internals/participant-sql.md",
                        {&sql::branch_schema, &sql::fence_schema, &sql::marker_schema, &sql::expiry_schema});
  expect_tables_on_page("docs/internals/participant-messages.md", {&sql::outbox_schema, &sql::inbox_schema});
}

}  // namespace
}  // namespace vow::vectors
