// The conformance program of the C++ SDK. README.md specifies its behavior.
#include <csignal>
#include <cstdlib>
#include <filesystem>
#include <iostream>
#include <limits>
#include <map>
#include <mutex>
#include <optional>
#include <sstream>

#include <Poco/Environment.h>
#include <Poco/JSON/Parser.h>
#include <Poco/JSON/Stringifier.h>
#include <Poco/Net/HTTPRequestHandler.h>
#include <Poco/Net/HTTPRequestHandlerFactory.h>
#include <Poco/Net/HTTPServer.h>
#include <Poco/Net/ServerSocket.h>
#include <Poco/String.h>
#include <Poco/ThreadPool.h>
#include <Poco/URI.h>

#include "tests/clients/conformance/tracer.h"

#include "vow/mysql.h"
#include "vow/poco.h"
#include "vow/postgres.h"
#include "vow/sqlite.h"

namespace bank {
namespace {

using Poco::Environment;
using Poco::Dynamic::Var;
using Poco::JSON::Array;
using Poco::JSON::Object;
using Poco::Net::HTTPServerRequest;
using Poco::Net::HTTPServerResponse;
using std::chrono::milliseconds;

Var parse(const std::string& text) { return Poco::JSON::Parser().parse(text); }
Object::Ptr parse_object(const std::string& text) { return parse(text).extract<Object::Ptr>(); }
std::string to_json(const Var& value) {
  std::ostringstream text;
  Poco::JSON::Stringifier::condense(value, text);
  return text.str();
}
std::string to_json(std::initializer_list<std::pair<std::string, Var>> members) {
  Object object;
  for (const auto& [name, value] : members) object.set(name, value);
  return to_json(object);
}
std::string text(const Object& object, const std::string& key) { return object.getValue<std::string>(key); }

std::string error_response(const std::exception& cause) {
  constexpr const char* outcomes[] = {"committed", "rolled_back", "unknown"};
  const auto* const known = dynamic_cast<const vow::error*>(&cause);
  const vow::error::details details = known != nullptr ? known->info() : vow::error::details{};
  return to_json({{"outcome", outcomes[static_cast<int>(details.outcome)]},
                  {"code", details.code},
                  {"remedy", details.remedy},
                  {"message", cause.what()},
                  {"retryable", details.retryable}});
}

void execute(pqxx::dbtransaction& db, const std::string& sql) { db.exec(sql); }
void execute(MYSQL* db, const std::string& sql) { vow::mysql::run(db, sql); }
void execute(sqlite3* db, const std::string& sql) { vow::sqlite::run(db, sql); }

Var first_value(const vow::sql::query_result& result) {
  if (result.rows.empty() || !result.rows[0].at(0)) return {};
  return *result.rows[0][0];
}
Var query(pqxx::dbtransaction& db, const std::string& sql) {
  const pqxx::result result = db.exec(sql);
  if (result.empty() || result[0][0].is_null()) return {};
  return std::string(result[0][0].c_str());
}
Var query(MYSQL* db, const std::string& sql) { return first_value(vow::mysql::connection::execute(db, sql)); }
Var query(sqlite3* db, const std::string& sql) { return first_value(vow::sqlite::execute(db, sql)); }

vow::postgres::connect_function connect_to_postgres(const std::string& address) {
  return [address] { return std::make_shared<pqxx::connection>(address); };
}

vow::mysql::connect_function connect_to_mysql(const Poco::URI& url) {
  const std::string& login = url.getUserInfo();
  const std::size_t colon = login.find(':');

  vow::mysql::parameters server;
  server.port = url.getPort();
  server.user = login.substr(0, colon);
  if (colon != std::string::npos) server.password = login.substr(colon + 1);
  server.database = url.getPath().substr(1);
  return vow::mysql::connect_to(server);
}

// A reader of any kind of database.
struct AnyReader {
  template <class Reader>
  explicit AnyReader(const std::shared_ptr<Reader>& opened)
      : reader(opened), select([opened](vow::snapshot& view, const std::string& sql) {
          return query(opened->read(view), sql);
        }) {}

  std::shared_ptr<const vow::reader> reader;
  std::function<Var(vow::snapshot&, const std::string&)> select;
};

AnyReader open_reader(const Object& description) {
  std::vector<std::string> names;
  const Array::Ptr resources = description.getArray("resources");
  for (const Var& name : *resources) names.push_back(name.toString());

  const std::string address = text(description, "database");
  const Poco::URI url(address);
  if (url.getScheme() == "sqlite")
    return AnyReader(std::make_shared<vow::sqlite::reader>(names, url.getPath()));
  if (url.getScheme() == "postgresql") {
    return AnyReader(std::make_shared<vow::postgres::reader>(names, connect_to_postgres(address)));
  }
  return AnyReader(std::make_shared<vow::mysql::reader>(names, connect_to_mysql(url)));
}

std::string from_hex(const std::string& digits) {
  std::string bytes;
  for (std::size_t i = 0; i < digits.size(); i += 2) {
    bytes += static_cast<char>(std::stoi(digits.substr(i, 2), nullptr, 16));
  }
  return bytes;
}

std::string publish(vow::resource& target, vow::row_scope scope, const Object& message) {
  vow::message_headers headers;
  if (const auto given = message.getObject("headers")) {
    for (const auto& [name, value] : *given) headers.emplace_back(name, value.toString());
  }
  const std::string payload =
      message.has("payload_hex") ? from_hex(text(message, "payload_hex")) : text(message, "payload");
  return target.publish(scope, text(message, "topic"), text(message, "key"), payload, headers,
                        {.lock_key = message.optValue("lock_key", false)});
}

// `db` is the handle of `target` in `scope`.
void execute_all(vow::resource& target, vow::row_scope scope, auto&& db, const Var& statements) {
  std::string message_id;
  for (const Var& statement : *statements.extract<Array::Ptr>()) {
    std::string sql = statement.toString();
    Poco::replaceInPlace(sql, std::string("{trace}"), trace_id(current_context));
    Poco::replaceInPlace(sql, std::string("{message}"), message_id);
    const bool is_publish = sql.starts_with("-- publish");
    const bool is_once = sql.starts_with("-- once");
    const Object::Ptr arguments = parse_object(is_publish || is_once ? sql.substr(sql.find('{')) : "{}");

    try {
      if (is_publish) {
        message_id = publish(target, scope, *arguments);
      } else if (is_once) {
        if (!target.once(scope, text(*arguments, "consumer"), text(*arguments, "id"))) return;
      } else {
        execute(db, sql);
      }
    } catch (const std::exception&) {
      if (!sql.starts_with("-- ignore") && !arguments->optValue("ignore", false)) throw;
    }
  }
}

std::string run_saga(vow::saga& saga, const std::string& input) {
  std::string outputs;
  const auto elements = parse(input).extract<Array::Ptr>();
  for (const Var& element : *elements) {
    const Object& step = *element.extract<Object::Ptr>();
    const std::string name = text(step, "name");
    if (!outputs.empty()) outputs += ',';
    if (step.has("record")) outputs += saga.record(name, [] { return to_json(random_hex(16)); });
    if (step.has("wait")) {
      const milliseconds timeout(step.optValue("timeout_ms", 0));
      outputs += saga.wait_for(name, timeout, timeout.count() > 0 ? R"({ "is late": true })" : "");
    }
    if (step.has("call"))
      outputs += saga.step(name, {.call = text(step, "call"), .input = to_json(step.get("input"))});
    if (step.has("bug") && std::filesystem::exists(text(step, "bug"))) throw std::out_of_range("no discount");
    if (step.has("refuse")) throw vow::refused("not approved");
  }
  return '[' + outputs + ']';
}

// The connections of one transaction or request, by host and port.
using Sessions = std::map<std::string, Poco::Net::HTTPClientSession>;

vow::call_mode parse_call_mode(const std::string& name) {
  if (name == "shared") return vow::call_mode::shared;
  return name == "separate" ? vow::call_mode::separate : vow::call_mode::single;
}

void call_service(vow::tx& tx, const Object& call, Sessions& sessions) {
  const Poco::URI url(text(call, "url"));
  auto& session = sessions.try_emplace(url.getAuthority(), url.getHost(), url.getPort()).first->second;

  vow::poco::send_options options;
  options.seata = call.optValue("seata", false) || url.getHost() == "127.0.0.3";
  if (url.getHost() == "127.0.0.2") options.mode = vow::call_mode::shared;
  if (url.getHost() == "127.0.0.4") options.mode = vow::call_mode::separate;
  if (const auto expected = call.getArray("expect")) {
    for (const Var& status : *expected) options.expect.push_back(status.convert<int>());
  }

  const auto method = call.optValue<std::string>("method", "POST");
  Poco::Net::HTTPRequest request(method, url.getPath(), Poco::Net::HTTPMessage::HTTP_1_1);
  const std::string body = call.has("work") ? to_json(call.get("work")) : "";
  if (call.optValue("outside", false)) {
    request.setContentLength(static_cast<std::streamsize>(body.size()));
    session.sendRequest(request) << body;

    Poco::Net::HTTPResponse response;
    session.receiveResponse(response).ignore(std::numeric_limits<std::streamsize>::max());
    return;
  }

  try {
    vow::poco::send(tx, session, request, body, options);
  } catch (const vow::error&) {
    if (!call.optValue("ignore", false)) throw;
  }
}

class Bank {
 public:
  template <class Resource>
  Bank(vow::client& client, std::unique_ptr<Resource> opened)
      : client_(client), run_in_branch_([&db = *opened](vow::tx& tx, const Var& sql) {
          execute_all(db, tx, db.enlist(tx), sql);
        }) {
    if (!Environment::has("BANK_XA_ONLY")) register_callbacks(*opened);
    resource_ = std::move(opened);
    saga_ = client.define_saga(resource_->name(), run_saga);
  }

  template <class Resource>
  void register_callbacks(Resource& opened) {
    transfer_.emplace(opened.tcc("transfer", Callback{opened, "try"}, Callback{opened, "confirm"},
                                 Callback{opened, "cancel"}));

    vow::resource& target = opened;
    opened.saga_step(
        "apply",
        [&target](auto&& db, const vow::branch_info& info, std::string& output) {
          const auto input = parse_object(info.input);
          execute_all(target, info, db, input->get("execute"));
          if (input->optValue("refuse", false)) throw vow::refused("the account is closed");
          output = to_json(input->get("compensate"));
        },
        [&target](auto&& db, const vow::branch_info& info, std::string& output) {
          execute_all(target, info, db, parse(output));
        });
  }

  void serve(HTTPServerRequest& request, HTTPServerResponse& response, const Object& work) {
    const auto handler = [&](vow::tx& tx) {
      const int status = work.optValue("status", 200);
      try {
        Sessions sessions;
        perform(tx, work, sessions);
      } catch (const std::exception& cause) {
        if (work.optValue("catch", false)) throw vow::poco::http_error(status, cause.what());
        throw;
      }
      response.setStatusAndReason(static_cast<HTTPServerResponse::HTTPStatus>(status));
      if (status / 100 == 3) response.set("Location", "/serve");
    };

    const std::string& path = request.getURI();
    vow::run_options options{.allow_unused = path == "/serve/unused"};
    if (path == "/serve/shared") options.share = true;
    if (path == "/serve/unshared") options.share = false;
    vow::poco::serve(client_, "transfer", request, response, handler, options);
  }

  // Returns the response to any request other than those to /serve.
  std::string handle(const std::string& path, const Object& request) {
    if (path == "/run") return run(request);
    if (path == "/lock") return lock(request);
    if (path == "/unlock") return unlock(request);
    if (path == "/fenced") return write_fenced(request);
    if (path == "/local") return write_local(request);
    if (path == "/snapshot") return snapshot(request);
    if (path == "/start") return start(request);
    if (path == "/signal") return signal(request);
    if (path == "/wait") return wait(request);
    throw std::invalid_argument("unknown path " + path);
  }

 private:
  struct Callback {
    void operator()(auto&& db, const vow::branch_info& info, std::string& payload) const {
      execute_all(target, info, db, parse_object(payload)->get(list));
    }
    vow::resource& target;
    const char* list;
  };

  void perform(vow::tx& tx, const Object& work, Sessions& sessions) {
    if (const auto locked = work.getObject("locked")) {
      const vow::lock held = client_.lock(text(*locked, "name"));
      if (locked->optValue("fence", false)) resource_->fence(tx, held);
      perform(tx, *locked->getObject("work"), sessions);
    }

    try {
      if (work.has("xa")) run_in_branch_(tx, work.get("xa"));
    } catch (const std::exception&) {
      if (!work.optValue("ignore", false)) throw;
    }

    if (work.has("tcc")) transfer_.value()(tx, to_json(work.get("tcc")));
    if (const auto saga = work.getObject("saga"))
      tx.start_saga(to_json(saga->get("saga")), to_json(saga->get("input")));

    try {
      if (const auto request = work.getObject("signal")) signal(*request);
    } catch (const vow::error&) {  // The SDK must prevent the commit by itself.
    }

    if (const auto call = work.getObject("call")) call_service(tx, *call, sessions);
    if (const auto next = work.getObject("then")) perform(tx, *next, sessions);
    if (work.optValue("fail", false)) throw std::runtime_error("the work failed as requested");
  }

  std::string run(const Object& request) {
    const milliseconds timeout(request.getValue<int>("timeout_ms"));
    vow::run_options options{
        .timeout = timeout, .outcome_timeout = timeout, .registered = request.optValue("registered", false)};
    if (request.has("attempts")) options.retry.max_attempts = request.getValue<std::uint32_t>("attempts");
    if (request.has("calls")) options.calls = parse_call_mode(text(request, "calls"));

    const auto work = request.getObject("work");
    const bool is_single_branch = work->size() == 1 && work->has("xa");

    std::string xid;
    bool is_visible = false;
    client_.run("transfer", options, [&](vow::tx& tx) {
      tx.after_commit([&] { is_visible = tx.visible(); });
      if (!is_single_branch) xid = tx.xid();  // Asking for the xid rules out a one-phase commit.
      Sessions sessions;
      perform(tx, *work, sessions);
    });
    return to_json({{"outcome", "committed"}, {"xid", xid}, {"visible", is_visible}});
  }

  std::string lock(const Object& request) {
    const auto held = std::make_shared<vow::lock>(
        client_.lock(text(request, "name"), {.wait = milliseconds(request.getValue<int>("wait_ms"))}));
    const std::lock_guard guard(mutex_);
    locks_[held->name()] = held;
    return to_json({{"token", std::to_string(held->token())}});
  }

  std::shared_ptr<vow::lock> find_lock(const Object& request) {
    const std::lock_guard guard(mutex_);
    return locks_.at(text(request, "name"));
  }

  std::string unlock(const Object& request) {
    find_lock(request)->release();
    return "{}";
  }

  std::string write_fenced(const Object& request) {
    client_.run("fenced", [&](vow::tx& tx) {
      if (request.has("token")) {
        resource_->fence(tx, text(request, "name"), std::stoull(text(request, "token")));
      } else {
        resource_->fence(tx, *find_lock(request));
      }
      run_in_branch_(tx, request.get("sql"));
    });
    return to_json({{"outcome", "committed"}});
  }

  std::string write_local(const Object& request) {
    if (request.optValue("plain", false)) return write_without_sdk(request);

    // A function that cannot run again would wait until an outage is certain, because it might need the coordinator.
    const vow::run_options options{.retry = {.max_attempts = 2}};
    client_.run("local", options, [&](vow::tx& tx) { run_in_branch_(tx, request.get("sql")); });
    return to_json({{"outcome", "committed"}});
  }

  std::string write_without_sdk(const Object& request) {
    const std::lock_guard guard(mutex_);
    if (!plain_connection_) plain_connection_.emplace(Environment::get("BANK_DATABASE"));

    pqxx::work db(*plain_connection_);
    const Array::Ptr statements = request.getArray("sql");
    for (const Var& sql : *statements) execute(db, sql.toString());
    db.commit();
    return to_json({{"outcome", "committed"}});
  }

  const AnyReader& find_reader(const Object& description) {
    const std::string key = to_json(description.get("resources")) + text(description, "database");
    const std::lock_guard guard(mutex_);
    if (!readers_.contains(key)) readers_.emplace(key, open_reader(description));
    return readers_.at(key);
  }

  Array::Ptr read_values(vow::snapshot& view, const Object& description) {
    const AnyReader& source = find_reader(description);
    const Array::Ptr statements = description.getArray("sql");
    Array::Ptr values = new Array;
    for (const Var& sql : *statements) values->add(source.select(view, sql.toString()));
    return values;
  }

  std::string snapshot(const Object& request) {
    const Array::Ptr descriptions = request.getArray("readers");
    vow::reader_list readers;
    for (const Var& item : *descriptions)
      readers.emplace_back(*find_reader(*item.extract<Object::Ptr>()).reader);

    vow::snapshot_options options{.timeout = milliseconds(request.getValue<int>("timeout_ms")),
                                  .allow_unknown = request.optValue("allow_unknown", false)};
    if (request.has("limit_ms")) options.pause_limit = milliseconds(request.getValue<int>("limit_ms"));

    return client_.snapshot(readers, options, [&](vow::snapshot& view) {
      Array::Ptr values = new Array;
      for (const Var& item : *descriptions) values->add(read_values(view, *item.extract<Object::Ptr>()));
      return to_json({{"values", values}});
    });
  }

  std::string start(const Object& request) {
    const Var saga = request.get("saga");
    const vow::saga_status status =
        client_.start_saga(saga.isString() ? saga.toString() : to_json(saga), to_json(request.get("input")),
                           {.key = text(request, "key")});
    return to_json({{"id", status.id}});
  }

  std::string signal(const Object& request) {
    constexpr const char* results[] = {"accepted", "duplicate", "timed_out", "saga_finished"};
    const vow::signal_result result =
        client_.signal_saga(text(request, "id"), text(request, "signal"), to_json(request.get("body")));
    return to_json({{"result", results[static_cast<int>(result)]}});
  }

  std::string wait(const Object& request) {
    constexpr const char* states[] = {"running", "compensating", "completed", "compensated", "forced"};
    const vow::saga_status status =
        client_.wait_for_saga(text(request, "id"), milliseconds(request.getValue<int>("timeout_ms")));
    return to_json({{"state", states[static_cast<int>(status.state)]},
                    {"result", status.result.empty() ? Var() : parse(status.result)}});
  }

  vow::client& client_;
  std::unique_ptr<vow::resource> resource_;
  const std::function<void(vow::tx&, const Var&)> run_in_branch_;
  std::optional<vow::action> transfer_;
  vow::saga_registration saga_;
  std::mutex mutex_;
  std::map<std::string, std::shared_ptr<vow::lock>> locks_;  // guarded by mutex_
  std::map<std::string, AnyReader> readers_;                 // guarded by mutex_
  std::optional<pqxx::connection> plain_connection_;         // guarded by mutex_
};

vow::client_options client_options() {
  vow::client_options options;
  options.recovery_interval = milliseconds(std::stoi(Environment::get("BANK_RECOVERY_MS")));
  options.recovery_age = options.recovery_interval;
  options.lease_ttl = milliseconds(std::stoi(Environment::get("BANK_LEASE_MS")));
  if (Environment::has("BANK_COORDINATOR_TIMEOUT_MS"))
    options.coordinator_timeout = milliseconds(std::stoi(Environment::get("BANK_COORDINATOR_TIMEOUT_MS")));
  options.tracer = std::make_shared<Tracer>();
  options.log = [](vow::log_level, std::string_view message) { std::cerr << std::string(message) + '\n'; };
  return options;
}

template <class Options>
Options database_options() {
  Options options;
  if (Environment::has("BANK_RETENTION_MS"))
    options.retention = milliseconds(std::stoi(Environment::get("BANK_RETENTION_MS")));
  return options;
}

std::unique_ptr<Bank> open_bank(vow::client& client) {
  const std::string name = Environment::get("BANK_NAME");
  const std::string address = Environment::get("BANK_DATABASE");
  const std::string control = Environment::get("BANK_CONTROL_DATABASE", "");
  const Poco::URI url(address);
  if (url.getScheme() == "sqlite") {
    const auto options = database_options<vow::sqlite::options>();
    return std::make_unique<Bank>(
        client, std::make_unique<vow::sqlite::resource>(client, name, url.getPath(), options));
  }
  if (url.getScheme() == "postgresql") {
    auto options = database_options<vow::postgres::options>();
    if (!control.empty()) options.phase_two_connect = connect_to_postgres(control);
    return std::make_unique<Bank>(client, std::make_unique<vow::postgres::resource>(
                                              client, name, connect_to_postgres(address), options));
  }
  auto options = database_options<vow::mysql::options>();
  if (!control.empty()) options.phase_two_connect = connect_to_mysql(Poco::URI(control));
  return std::make_unique<Bank>(
      client, std::make_unique<vow::mysql::resource>(client, name, connect_to_mysql(url), options));
}

struct Application {
  vow::client client{client_options()};
  std::unique_ptr<Bank> bank;  // null after an error at startup
  std::string startup_error;
};

class Handler final : public Poco::Net::HTTPRequestHandler {
 public:
  explicit Handler(Application& application) : application_(application) {}

  void handleRequest(HTTPServerRequest& request, HTTPServerResponse& response) override {
    if (vow::poco::forward(application_.client, request, response)) return;

    const auto body = Poco::JSON::Parser().parse(request.stream()).extract<Object::Ptr>();
    Bank* const bank = application_.bank.get();
    if (bank != nullptr && request.getURI().starts_with("/serve"))
      return bank->serve(request, response, *body);

    // Seata's client would take the status 200 for completed work.
    if (request.getURI().starts_with("/serve"))
      response.setStatusAndReason(HTTPServerResponse::HTTP_SERVICE_UNAVAILABLE);

    std::string result = application_.startup_error;
    try {
      const auto scope = enter_context(request.get("traceparent", ""));
      if (bank != nullptr) result = bank->handle(request.getURI(), *body);
    } catch (const std::exception& cause) {
      result = error_response(cause);
    }
    response.sendBuffer(result.data(), result.size());
  }

 private:
  Application& application_;
};

class HandlerFactory final : public Poco::Net::HTTPRequestHandlerFactory {
 public:
  explicit HandlerFactory(Application& application) : application_(application) {}
  Handler* createRequestHandler(const HTTPServerRequest&) override { return new Handler(application_); }

 private:
  Application& application_;
};

}  // namespace
}  // namespace bank

int main() {
  std::signal(SIGPIPE, SIG_IGN);

  // All threads inherit this mask, so only sigwait() receives the signal.
  sigset_t termination;
  sigemptyset(&termination);
  sigaddset(&termination, SIGTERM);
  pthread_sigmask(SIG_BLOCK, &termination, nullptr);

  bank::Application application;
  try {
    application.bank = bank::open_bank(application.client);
  } catch (const vow::error& cause) {
    application.startup_error = bank::error_response(cause);
    std::cerr << "cannot open the bank: " << cause.what() << '\n';
  }
  Poco::Net::ServerSocket socket;
  socket.bind(Poco::Net::SocketAddress("127.0.0.1:" + Poco::Environment::get("BANK_PORT")), true, false);
  socket.listen();
  Poco::Net::HTTPServer server(new bank::HandlerFactory(application), socket,
                               new Poco::Net::HTTPServerParams);
  server.start();

  int signal = 0;
  sigwait(&termination, &signal);
  server.stopAll(/*abortCurrent=*/true);
  Poco::ThreadPool::defaultPool().joinAll();
}
