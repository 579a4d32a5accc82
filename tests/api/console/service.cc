// SDK service driven by the console tests. Reads one command per line and writes one response per line.
//
//    console_service            starts PostgreSQL and serves stock-db and orders-db
//    console_service DSN        serves bank-db at DSN
//    console_service PORT N M   commits N transactions on the leader at PORT and leaves M open
#include <iostream>
#include <optional>
#include <thread>

#include <vow/client.h>
#include <vow/postgres.h>

#include "common/base/check.h"
#include "common/rpc/channel.h"
#include "common/rpc/client.h"
#include "common/types/xid.h"
#include "tests/support/postgres_server.h"

namespace vow {
namespace {

using namespace std::chrono_literals;

const std::string update_sql = "UPDATE item SET quantity = quantity + 1 WHERE id = ";

postgres::connect_function connect_to(const std::string& dsn) {
  return [dsn] { return std::make_shared<pqxx::connection>(dsn); };
}

void run_sql(const std::string& dsn, const std::string& sql) {
  pqxx::connection connection(dsn);
  pqxx::nontransaction(connection).exec(sql);
}

// Creates single-branch transactions without a database, in batches of 1,000.
void flood(std::uint16_t port, std::uint32_t count, bool commits) {
  net::EventLoop io_loop("flood");
  rpc::Channel channel(io_loop, {.port = port});
  rpc::Client leader(channel);
  wire::BeginRequest begin;
  begin.timeout_s = commits ? 60 : 3'600;
  static std::uint32_t sequence = 1'000'000;  // above the numbers that the leader assigns
  for (; count > 0; count -= 1'000) {
    txn::Xid xid = *txn::parse_xid(leader.begin_transaction(begin, 60s)->xid);
    std::vector<wire::Vote> votes(1'000);
    std::vector<wire::CommitRequest> requests;
    wire::ReportRequest reports;
    for (wire::Vote& vote : votes) {
      xid.sequence = ++sequence;
      wire::CommitRequest& request = requests.emplace_back();
      wire::Report& report = reports.reports.emplace_back();
      vote.xid = request.xid = report.xid = to_string(xid);
      vote.branch = report.preparation.branch = "a";
      vote.nonce = report.preparation.nonce = 1;
      vote.resource = "stock-db";
      vote.vote_kind = wire::VoteKind::prepared;
      request.preparations = {report.preparation};
      request.__set_name("purchase");
      report.action = wire::Action::commit;
      report.completed = true;
    }
    VOW_CHECK(leader.votes(votes, 60s)->back().verdict == wire::Verdict::accepted, "a vote was rejected");
    if (!commits) continue;
    VOW_CHECK(leader.commits(requests, 60s)->back().verdict == wire::Verdict::committed,
              "a commit was rejected");
    VOW_CHECK(leader.report(reports, 60s).ok(), "a report was rejected");
  }
}

class Shop {
 public:
  std::string execute(const std::string& command, const std::string& rest) {
    if (command == "database") return database(rest);
    if (command == "begin") return begin(rest);
    if (command == "commit") commit(rest);
    if (command == "sql") run_sql(server_.dsn(), rest);
    if (command == "customers") run_workload(rest);
    return "done";
  }

 private:
  std::string database(const std::string& name) {
    run_sql(server_.dsn(), "CREATE DATABASE " + name);
    run_sql(server_.dsn(name), "CREATE TABLE item AS SELECT generate_series(0, 99) AS id, 0 AS quantity");
    return server_.dsn(name);
  }

  // Returns the xid and the context header for a call to the bank.
  std::string begin(const std::string& row) {
    open_ = client_.begin("purchase", {.completion_timeout = 100ms});
    // Lock in the same order as the customers: this transaction is not retried if it becomes a deadlock
    // victim.
    orders_.enlist(*open_).exec(update_sql + row);
    stock_.enlist(*open_).exec(update_sql + row);
    call_ = open_->call();
    return open_->xid() + " " + call_->headers().at(std::string(context_header));
  }
  void commit(const std::string& bank_branches) {
    call_->complete({{std::string(branches_header), bank_branches}});
    client_.commit(*open_);
  }

  // Workloads: "calm" uses disjoint rows, "hot" one shared row, and "crossed" two databases in opposite
  // order.
  void run_workload(const std::string& workload) {
    for (std::jthread& customer : customers_) customer.request_stop();
    customers_.clear();
    const int count = workload == "none" ? 0 : workload == "hot" ? 8 : 2;
    for (int index = 0; index < count; ++index) {
      const auto purchase = [this, workload, index](tx& transaction) {
        const bool is_reversed = workload == "crossed" && index == 1;
        postgres::resource& second = is_reversed ? orders_ : stock_;
        const int wanted = workload == "calm" ? index : 42;
        (is_reversed ? stock_ : orders_)
            .enlist(transaction)
            .exec(update_sql + std::to_string(workload == "crossed" ? wanted : index));
        if (workload == "crossed") std::this_thread::sleep_for(30ms);
        (void)second.lock(transaction, "item", {{"id", wanted}});
        second.enlist(transaction).exec(update_sql + std::to_string(wanted));
        std::this_thread::sleep_for(30ms);
      };
      customers_.emplace_back([this, purchase](const std::stop_token& stop) {
        while (!stop.stop_requested())
          (void)client_.try_run("purchase", {.retry = {.max_attempts = 12}, .stop = stop}, purchase);
      });
    }
  }

  testing::PostgresServer server_;
  client client_;
  postgres::resource stock_{client_, "stock-db", connect_to(database("stock"))};
  postgres::resource orders_{client_, "orders-db", connect_to(database("orders"))};
  std::optional<tx> open_;
  std::optional<call> call_;
  std::vector<std::jthread> customers_;
};

// Reads a row ID and a context header per line, and responds once the branch is prepared.
void run_bank(const std::string& dsn) {
  client bank;
  postgres::resource accounts(bank, "bank-db", connect_to(dsn));
  for (std::string row, context; std::getline(std::cin >> row >> std::ws, context);) {
    const reply served = bank.serve("charge", {{std::string(context_header), context}}, [&](tx& transaction) {
      accounts.enlist(transaction).exec(update_sql + row);
    });
    std::cout << served.headers.at(std::string(branches_header)) << std::endl;
  }
}

}  // namespace
}  // namespace vow

int main(int count, char** arguments) {
  if (count == 4) {
    vow::flood(static_cast<std::uint16_t>(std::stoi(arguments[1])), std::stoul(arguments[2]), true);
    vow::flood(static_cast<std::uint16_t>(std::stoi(arguments[1])), std::stoul(arguments[3]), false);
  } else if (count == 2) {
    vow::run_bank(arguments[1]);
  } else {
    vow::Shop shop;
    for (std::string command, rest; std::getline(std::cin >> command >> std::ws, rest);)
      std::cout << shop.execute(command, rest) << std::endl;
  }
}
