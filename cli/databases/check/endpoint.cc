// vow check endpoint
#include <algorithm>
#include <cerrno>
#include <chrono>
#include <map>
#include <memory>
#include <set>
#include <system_error>
#include <thread>

#include <Poco/String.h>
#include <fmt/format.h>

#include "cli/client/progress_line.h"
#include "cli/commands/commands.h"
#include "cli/commands/flags.h"
#include "cli/databases/check/check_report.h"
#include "cli/databases/check/service_call.h"
#include "cli/databases/check/table_checksums.h"
#include "cli/databases/database_flags.h"
#include "common/base/strings.h"
#include "common/errors/codes.h"
#include "common/json/text.h"

namespace vow::cli {
namespace {

struct EndpointFlags {
  std::string url;
  std::string method = "POST";
  std::string data;
  std::vector<std::string> headers;
  tls::Options tls_files;
  DatabaseFlags databases;
  std::vector<std::string> ignored_tables;
  int expected_status = 0;  // 0 accepts any 2xx
  bool commit = false;
  bool seata = false;
  std::string wait = "3s";
  std::string timeout = "30s";

  [[nodiscard]] bool expects_refusal() const { return expected_status >= 300; }
};

// The usual causes of changed tables, with their remedies.
constexpr const char* cause_not_joined = "The service has committed by itself, because it has not joined.";
constexpr const char* cause_early_write =
    "The service has written through a connection that is not enlisted, or on another thread. Enlist every "
    "connection, and pass the transaction to each thread.";
constexpr const char* cause_late_write =
    "A thread, task or job has written after the response. Start it only after the commit. If the table also "
    "changes without requests, add --ignore-table.";
constexpr const char* cause_not_restored =
    "The write has bypassed the transaction, or the cancel of a TCC action has not undone its try. If the "
    "cancel leaves a record on purpose, add --ignore-table.";
constexpr const char* cause_storage_engine =
    "The table's storage engine, such as MyISAM, has no transactions. Run ALTER TABLE ... ENGINE=InnoDB.";
constexpr const char* cause_message =
    "A message was published outside the transaction, or in the try of a TCC action, and will be delivered.";

bool is_success_status(int status) { return status / 100 == 2; }

CommandFailed invalid_check_flag(const char* flag, const std::string& cause) {
  return CommandFailed(
      {"invalid argument", flag, cause, "See `vow check endpoint --help`.", codes::invalid_arguments});
}

// Returns the contents of the file that a flag names, or an empty string if the flag is not set.
std::string read_flag_file(const char* flag, const std::string& path) {
  if (path.empty()) return {};
  if (auto contents = read_input(path)) return *std::move(contents);
  throw invalid_check_flag(flag,
                           fmt::format("cannot read {}: {}", path, std::generic_category().message(errno)));
}

ServiceRequest make_service_request(const EndpointFlags& flags) {
  const bool is_http = flags.url.starts_with("http://") || flags.url.starts_with("https://");
  if (!is_http || http::parse_host_and_port(flags.url).first.empty()) {
    throw invalid_check_flag("URL",
                             "expected http://HOST:PORT/PATH or https://HOST:PORT/PATH, without a user");
  }

  ServiceRequest request;
  request.url = flags.url;
  request.method = flags.method;
  request.body = flags.data.starts_with('@') ? read_flag_file("--data", flags.data.substr(1)) : flags.data;
  if (request.method == "GET" && !request.body.empty())
    throw invalid_check_flag("--data", "a GET has no body");

  // The error omits the header, which may be a secret.
  bool has_content_type = false;
  for (const std::string& header : flags.headers) {
    const std::size_t colon = header.find(':');
    if (colon == 0 || colon == std::string::npos || !is_printable(header)) {
      throw invalid_check_flag("--header", "expected 'Name: value'");
    }
    const std::string name = header.substr(0, colon);
    request.headers.emplace_back(name, trim_blanks(std::string_view(header).substr(colon + 1)));
    has_content_type |= Poco::icompare(name, "content-type") == 0;
  }
  if (!has_content_type && json::Text::parse(request.body, json::max_document_depth)) {
    request.headers.emplace_back("Content-Type", "application/json");
  }

  request.timeout = parse_duration_flag("--timeout", flags.timeout);
  if (request.timeout.count() == 0 || request.timeout > std::chrono::hours(1)) {
    throw invalid_check_flag("--timeout", "expected a duration from 1ms to 1h");
  }
  request.max_response_bytes = 64u << 20;
  request.certificates =
      std::make_shared<tls::Pem>(tls::Pem{read_flag_file("--service-ca-file", flags.tls_files.ca_file),
                                          read_flag_file("--service-cert-file", flags.tls_files.cert_file),
                                          read_flag_file("--service-key-file", flags.tls_files.key_file)});
  return request;
}

// Returns the problem document with which an SDK reports an error of its own, or null.
json::Object find_sdk_error(const ServiceResponse& response) {
  if (is_success_status(response.status)) return {};

  const json::Object problem = parse_json(response.body);
  if (!problem || !problem->has("remedy") || !problem->get("code").isString()) return {};
  return problem->getValue<std::string>("code").starts_with("VOW-") ? problem : json::Object();
}

// Returns the message and the remedy for a status that the user has not expected.
std::pair<std::string, std::string> explain_status(const ServiceResponse& response, int expected) {
  if (response.status == 0) {
    return {
        "the service has not responded: " + response.body,
        "If it is slow, raise --timeout. If it hangs, a connection outside the transaction may be waiting "
        "for a row that the transaction has locked."};
  }

  if (response.is_marked_as_failed) {
    return {fmt::format("the service responded with {}, and marked the request as failed: {}",
                        response.status, response.body.substr(0, 300)),
            fmt::format("Check --data, --header and the service's log. To check this refusal, pass --expect "
                        "{} without --commit.",
                        response.status)};
  }

  const std::string message =
      response.status == expected
          ? fmt::format("the service responded with {}, but because of an error of Vow", response.status)
          : fmt::format("the service responded with {} instead of {}", response.status,
                        expected == 0 ? "2xx" : std::to_string(expected));
  if (is_success_status(response.status) && !is_success_status(expected)) {
    return {
        message,
        "Its caller would commit. Either the request was not refused, or a middleware or error handler has "
        "turned the refusal into a success. Vow's middleware must see the final status, or recognize the "
        "failure in the body."};
  }

  if (const json::Object problem = find_sdk_error(response)) {
    const auto field = [&](const char* name) { return problem->optValue<std::string>(name, ""); };
    return {fmt::format("{}: {} ({})", message, field("detail"), field("code")), field("remedy")};
  }

  const bool is_readable = !response.body.empty() && !response.body.starts_with('<');  // not HTML
  return {
      is_readable ? fmt::format("{}: {}", message, response.body.substr(0, 300)) : message,
      response.status / 100 == 3
          ? "A call in a transaction does not follow redirects. Check the URL's scheme and trailing slash."
          : "Check the URL, --data, --header and the service's log. To check a refusal, add --expect."};
}

// Returns the prepared branches of a transaction that belong to this database.
std::vector<PreparedBranch> branches_in(ParticipantDatabase& database, const std::string& xid,
                                        bool is_seata) {
  std::vector<PreparedBranch> branches = database.prepared();
  std::erase_if(branches, [&](const PreparedBranch& branch) { return branch.id.xid != xid; });
  if (database.kind() != DatabaseUrl::Kind::mysql || is_seata) return branches;

  // MySQL lists the xa branches of the whole server. Only a branch's uncommitted marker reveals its database.
  database.execute("SET SESSION TRANSACTION ISOLATION LEVEL READ UNCOMMITTED");
  std::erase_if(branches, [&](const PreparedBranch& branch) {
    const std::string marker =
        fmt::format("SELECT 1 FROM vow_xa WHERE xid = '{}' AND nonce = {}", xid, branch.id.nonce);
    return !branch.is_record && database.query(marker).rows.empty();
  });
  return branches;
}

class EndpointCheck {
 public:
  EndpointCheck(const Context& context, const EndpointFlags& flags)
      : context_(context),
        flags_(flags),
        request_(make_service_request(flags)),
        wait_(parse_duration_flag("--wait", flags.wait)),
        databases_(open_databases(context, flags.databases)),
        ignored_(flags.ignored_tables),
        report_(context) {
    if (flags.seata) ignored_.insert(ignored_.end(), {"undo_log", "tcc_fence_log"});
  }

  Exit run() {
    throw_if_interrupted();
    initial_ = read_checksums(databases_, ignored_);
    if (!check_quiet()) return report_.finish();

    const ServiceResponse response = check_rollback();
    if (report_.has_failed()) return report_.finish();

    // The C++ SDK and those of 0.2.0 prepare a branch that has only read, so a prepared branch does not prove a write.
    if (flags_.commit) {
      check_commit();
    } else if (flags_.expects_refusal() || response.is_marked_as_failed) {
      report_.note(
          "\nA refusal prepares nothing, so it also gets this far if the service could not commit, for "
          "example "
          "without its agent. Check a successful request too.");
    } else {
      report_.note(
          "\nA request that writes nothing also gets this far. To see what it writes, add --commit.");
    }
    return report_.finish();
  }

 private:
  // The branches of a transaction that the databases have.
  struct FoundBranches {
    std::set<std::string> names;
    bool has_local_commit = false;  // a TCC try or an AT branch, whose writes are visible until the rollback
  };

  // Returns true if no table changes without a request. Otherwise an escape would look like any other write.
  bool check_quiet() {
    const TableChanges changes = compare_checksums(initial_, read_after_wait("other writers"));
    if (changes.empty()) {
      report_.pass("quiet", fmt::format("no table changed in {} without a request", flags_.wait));
    } else {
      report_.warn("quiet", "tables changed without a request, so the service was not called",
                   "Stop the other writers, or add --ignore-table.", changes);
    }
    return changes.empty();
  }

  // Returns the service's response.
  ServiceResponse check_rollback() {
    ServiceCall call(context_, request_, flags_.seata);
    ServiceResponse response = send(call);
    const FoundBranches found = await_branches(call.xid(), response);
    const bool is_outside = check_status(response) && !check_joined(response, found);

    const Checksums pending = read_checksums(databases_, ignored_, /*if_locked=*/initial_);
    const TableChanges early = compare_checksums(initial_, pending);
    if (early.empty()) {
      report_.pass("before_rollback", "no table changed before the rollback");
    } else if (found.has_local_commit) {
      report_.pass("before_rollback", "a TCC or AT branch changed tables, which the rollback must restore",
                   early);
    } else {
      fail_by_cause("before_rollback", "tables changed before the rollback", early,
                    is_outside ? cause_not_joined : cause_early_write);
    }

    if (!check_confirmed("rollback", call, call.roll_back())) return response;

    const Checksums& expected = found.has_local_commit ? initial_ : pending;
    const TableChanges late = compare_checksums(expected, read_after_wait("late writes"));
    if (late.empty()) {
      report_.pass("after_rollback",
                   found.has_local_commit
                       ? "the rollback restored all tables"
                       : fmt::format("no table changed in {} after the rollback", flags_.wait));
    } else if (found.has_local_commit) {
      fail_by_cause("after_rollback", "the rollback has not restored these tables", late, cause_not_restored);
    } else {
      fail_by_cause("after_rollback", "tables changed after the rollback", late, cause_late_write);
    }
    return response;
  }

  // Shows that the rolled-back request had something to undo in the tables that were compared.
  void check_commit() {
    report_.note("\nThe same request, with a commit:");

    ServiceCall call(context_, request_, flags_.seata);
    const ServiceResponse response = send(call);
    if (!check_status(response) || !check_joined(response, await_branches(call.xid(), response))) return;
    if (!check_confirmed("commit", call, call.commit(response))) return;

    const TableChanges changes = compare_checksums(initial_, read_checksums(databases_, ignored_));
    if (changes.empty()) {
      report_.warn("after_commit", "the commit changed no table, so the rollback has shown nothing",
                   "Send a request that changes a row, and check --db and --ignore-table.");
    } else {
      report_.pass("after_commit", "the commit changed tables", changes);
    }
  }

  bool check_status(const ServiceResponse& response) {
    const int expected = flags_.expected_status;

    // An SDK's error, such as that of a missing agent, replaces the handler's response. Its status matches only by chance.
    const bool has_status = expected == 0 ? is_success_status(response.status)
                                          : response.status == expected && !find_sdk_error(response);

    // A failure with a 2xx is a refusal, which the user must expect, and which cannot commit.
    const bool may_be_marked = expected != 0 && !flags_.commit;
    if (has_status && (may_be_marked || !response.is_marked_as_failed)) {
      const char* const mark = response.is_marked_as_failed ? ", and marked the request as failed" : "";
      report_.pass("status", fmt::format("the service responded with {}{}", response.status, mark));
      return true;
    }

    const auto [message, remedy] = explain_status(response, expected);
    report_.fail("status", message, remedy);
    return false;
  }

  // Returns false if the service is known to have worked outside the transaction.
  bool check_joined(const ServiceResponse& response, const FoundBranches& found) {
    // Only Vow's middleware adds this mark.
    if (response.is_marked_as_failed) {
      report_.pass("joined", "the service joined the transaction");
      return true;
    }

    if (!response.branches && found.names.empty()) return report_no_sign_of_joining(response.status);

    // Seata's clients list no branches.
    const auto listed = response.branches.value_or(std::vector<wire::Preparation>());
    const bool has_unknown_branch = lists_unknown_branch(response, found);
    const bool is_success = is_success_status(response.status);

    if (is_success && !response.branches && !flags_.seata) {
      report_.fail("joined", "the service joined, but its response has no valid header vow-branches",
                   "Its caller could not commit. Let proxies and other middleware pass on that header.");
    } else if (is_success && listed.empty() && found.names.empty()) {
      report_.warn("joined", "the service joined, but wrote nothing in the transaction",
                   "Send a request that changes a row.");
    } else if (has_unknown_branch) {
      report_.warn("joined", "the service joined, but wrote to a database that is not compared",
                   "Add --db for each database of the service, and of the services that it calls. If none is "
                   "missing, look for a failed prepare in the service's log.");
    } else {
      report_.pass("joined", "the service joined the transaction");
    }
    return true;
  }

  bool report_no_sign_of_joining(int status) {
    if (is_success_status(status)) {
      report_.fail("joined", "the service has not joined the transaction",
                   flags_.seata
                       ? "No database has a branch. Check --db, and that the service binds the header "
                         "TX_XID, and has Seata's data source proxy or TCC fence."
                       : "Add Vow's middleware to this route, and let proxies pass on the headers "
                         "whose names start with vow-. For a service with Seata's client, add --seata.");
      return false;
    }

    // An SDK confirms only these refusals.
    if (status / 100 == 4 && status != 429 && !flags_.seata) {
      report_.warn(
          "joined", "the refusal does not show that the service has joined",
          "Vow's middleware is missing, the request was refused before it, or the handler has called "
          "another service. Check a successful request too.");
    }
    return true;
  }

  bool check_confirmed(const char* outcome, const ServiceCall& call, int unfinished) {
    if (unfinished == 0) return true;

    report_.fail(outcome, fmt::format("the service has not confirmed the {}", outcome),
                 fmt::format("See `vow tx show {}`.", call.xid()));
    return false;
  }

  // Reports one failure for each cause. A table's kind can explain its change better than `usual_cause`.
  void fail_by_cause(const char* check, const char* message, const TableChanges& changes,
                     const char* usual_cause) {
    std::map<std::string, TableChanges> by_cause;
    for (const TableChange& change : changes) {
      const char* cause = usual_cause;
      if (change.kind == TableKind::without_transactions) cause = cause_storage_engine;
      if (change.kind == TableKind::outbox) cause = cause_message;
      by_cause[cause].push_back(change);
    }
    for (const auto& [cause, tables] : by_cause) report_.fail(check, message, cause, tables);
  }

  // A shared branch has the nonce 0, and is not prepared before the commit.
  [[nodiscard]] static bool lists_unknown_branch(const ServiceResponse& response,
                                                 const FoundBranches& found) {
    return response.branches && std::ranges::any_of(*response.branches, [&](const wire::Preparation& branch) {
             return branch.nonce != 0 && !found.names.contains(branch.branch);
           });
  }

  // The services that this one has called may prepare their branches only after their responses.
  [[nodiscard]] FoundBranches await_branches(const std::string& xid, const ServiceResponse& response) const {
    const auto until = std::chrono::steady_clock::now() + std::chrono::seconds(2);

    FoundBranches found = find_branches(xid);
    while (lists_unknown_branch(response, found) && std::chrono::steady_clock::now() < until) {
      std::this_thread::sleep_for(std::chrono::milliseconds(50));
      found = find_branches(xid);
    }
    return found;
  }

  [[nodiscard]] FoundBranches find_branches(const std::string& xid) const {
    FoundBranches found;
    for (const auto& database : databases_) {
      const auto own = with_database("list the prepared branches", *database,
                                     [&] { return branches_in(*database, xid, flags_.seata); });
      for (const PreparedBranch& branch : own) {
        found.names.insert(branch.id.branch);
        found.has_local_commit |= branch.is_record;
      }
    }
    return found;
  }

  [[nodiscard]] ServiceResponse send(const ServiceCall& call) const {
    ProgressLine progress(context_);
    if (context_.is_interactive) progress.show("Waiting for the service to respond");
    return call.send();
  }

  [[nodiscard]] Checksums read_after_wait(const char* subject) const {
    ProgressLine progress(context_);
    if (context_.is_interactive) progress.show(fmt::format("Waiting {} for {}", flags_.wait, subject));

    const auto end = std::chrono::steady_clock::now() + wait_;
    while (std::chrono::steady_clock::now() < end) {
      throw_if_interrupted();
      std::this_thread::sleep_for(std::chrono::milliseconds(20));
    }
    return read_checksums(databases_, ignored_);
  }

  const Context& context_;
  const EndpointFlags& flags_;
  const ServiceRequest request_;
  const std::chrono::milliseconds wait_;
  const Databases databases_;
  std::vector<std::string> ignored_;
  CheckReport report_;
  Checksums initial_;
};

Exit check_endpoint(const Context& context, const EndpointFlags& flags) {
  if (flags.commit && flags.expects_refusal()) {
    throw invalid_check_flag("--commit", "a request that is refused cannot commit");
  }
  return EndpointCheck(context, flags).run();
}

void add_service_request_flags(CLI::App& app, EndpointFlags& flags) {
  app.add_option("url", flags.url, "The service's endpoint")->required()->option_text("URL");
  app.add_option("-X,--method", flags.method, "GET, POST, PUT, PATCH or DELETE (default: POST)")
      ->transform(CLI::IsMember({"GET", "POST", "PUT", "PATCH", "DELETE"}, CLI::ignore_case))
      ->option_text("METHOD");
  app.add_option("-d,--data", flags.data,
                 "Request body, @FILE, or @- for standard input; its default type is JSON or else a form")
      ->option_text("BODY");
  app.add_option("-H,--header", flags.headers, "Request header as 'Name: value'; repeatable")
      ->allow_extra_args(false)
      ->option_text("HEADER");
  app.add_option("--timeout", flags.timeout, "Time limit for the response (default: 30s)")
      ->option_text("DURATION");

  app.add_option("--service-ca-file", flags.tls_files.ca_file,
                 "Authorities that issued the service's certificate (default: those of the system)")
      ->option_text("FILE");
  CLI::Option* certificate =
      app.add_option("--service-cert-file", flags.tls_files.cert_file, "Client certificate for the service")
          ->option_text("FILE");
  app.add_option("--service-key-file", flags.tls_files.key_file, "Key of that certificate")
      ->needs(certificate)
      ->option_text("FILE");
}

}  // namespace

void add_check(CLI::App& app, Context& context) {
  const auto flags = std::make_shared<EndpointFlags>();
  CLI::App* group = add_group(app, "check", "Test a service for work that escapes its transactions");
  CLI::App* subcommand = add_subcommand(
      *group, context, "endpoint",
      "Call an HTTP endpoint in a transaction, roll back, and check that no table has changed (exit 1 if the "
      "check fails, 2 if it is inconclusive). Use a test database, because work that escapes really commits",
      "vow check endpoint http://localhost:8000/charges --data '{\"amount\": 60}' "
      "--header 'X-Service-Token: test' --db postgresql:///payments",
      [&context, flags] { return check_endpoint(context, *flags); });

  add_service_request_flags(*subcommand, *flags);
  add_database_flags(*subcommand, flags->databases);
  subcommand
      ->add_option("--ignore-table", flags->ignored_tables,
                   "Table that may change, as NAME or SCHEMA.NAME, with * for any text; repeatable")
      ->allow_extra_args(false)
      ->option_text("PATTERN");
  subcommand
      ->add_option("--wait", flags->wait,
                   "Time to watch the tables before the request, and after the rollback (default: 3s)")
      ->option_text("DURATION");
  subcommand
      ->add_option("--expect", flags->expected_status,
                   "Required status, such as 402 for a request that must be refused (default: any 2xx)")
      ->check(CLI::Range(200, 599))
      ->option_text("STATUS");
  subcommand->add_flag("--commit", flags->commit,
                       "Unless the check fails, call again, commit, and list the tables that have changed");
  subcommand->add_flag("--seata", flags->seata,
                       "Begin a registered transaction, for a service that uses Seata's client");
}

}  // namespace vow::cli
