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

#include "coordinator/common/base/check.h"
#include "coordinator/common/rpc/channel.h"
#include "coordinator/common/rpc/client.h"
#include "coordinator/common/types/xid.h"
#include "tests/support/postgres_server.h"

namespace vow {
namespace {

using namespace std::chrono_literals;

const std::string change = "UPDATE item SET quantity = quantity + 1 WHERE id = ";

postgres::connect_function connect_to(const std::string& dsn) {
  return [dsn] { return std::make_shared<pqxx::connection>(dsn); };
}

void run_sql(const std::string& dsn, const std::string& sql) {
  pqxx::connection on(dsn);
  pqxx::nontransaction(on).exec(sql);
}

// Creates single-branch transactions without a database, in batches of 1,000.
void flood(std::uint16_t port, std::uint32_t count, bool commits) {
  rpc::Reactor reactor("flood");
  rpc::Channel channel(reactor, {.port = port});
  rpc::Client leader(channel);
  wire::Begin begin;
  begin.timeout_s = commits ? 60 : 3'600;
  static std::uint32_t sequence = 1'000'000;  // above the numbers that the leader assigns
  for (; count > 0; count -= 1'000) {
    txn::Xid xid = *txn::parse_xid(leader.begin_transaction(begin, 60s)->xid);
    std::vector<wire::Vote> votes(1'000);
    std::vector<wire::Commit> ends;
    wire::Reports done;
    for (wire::Vote& vote : votes) {
      xid.sequence = ++sequence;
      wire::Commit& end = ends.emplace_back();
      wire::Report& report = done.reports.emplace_back();
      vote.xid = end.xid = report.xid = to_string(xid);
      vote.branch = report.preparation.branch = "a";
      vote.nonce = report.preparation.nonce = 1;
      vote.resource = "stock-db";
      vote.ballot = wire::Ballot::prepared;
      end.preparations = {report.preparation};
      end.__set_name("purchase");
      report.action = wire::Action::commit;
      report.done = true;
    }
    VOW_CHECK(leader.votes(votes, 60s)->back().verdict == wire::Verdict::taken, "a vote was rejected");
    if (!commits) continue;
    VOW_CHECK(leader.commits(ends, 60s)->back().verdict == wire::Verdict::committed, "a commit was rejected");
    VOW_CHECK(leader.report(done, 60s).ok(), "a report was rejected");
  }
}

class Shop {
 public:
  std::string carry_out(const std::string& verb, const std::string& rest) {
    if (verb == "database") return database(rest);
    if (verb == "begin") return begin(rest);
    if (verb == "commit") commit(rest);
    if (verb == "sql") run_sql(server_.dsn(), rest);
    if (verb == "customers") sell(rest);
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
    orders_.enlist(*open_).exec(change + row);
    stock_.enlist(*open_).exec(change + row);
    call_ = open_->call();
    return open_->xid() + " " + call_->headers().begin()->second;
  }
  void commit(const std::string& answer_of_bank) {
    call_->answered({{std::string(branches_header), answer_of_bank}});
    client_.commit(*open_);
  }

  // Workloads: "calm" uses disjoint rows, "hot" one shared row, and "crossed" two databases in opposite
  // order.
  void sell(const std::string& how) {
    for (std::jthread& each : customers_) each.request_stop();
    customers_.clear();
    const int count = how == "none" ? 0 : how == "hot" ? 8 : 2;
    for (int nth = 0; nth < count; ++nth) {
      const auto purchase = [this, how, nth](tx& in) {
        const bool is_reversed = how == "crossed" && nth == 1;
        postgres::resource& second = is_reversed ? orders_ : stock_;
        const int wanted = how == "calm" ? nth : 42;
        (is_reversed ? stock_ : orders_)
            .enlist(in)
            .exec(change + std::to_string(how == "crossed" ? wanted : nth));
        if (how == "crossed") std::this_thread::sleep_for(30ms);
        (void)second.lock(in, "item", {{"id", wanted}});
        second.enlist(in).exec(change + std::to_string(wanted));
        std::this_thread::sleep_for(30ms);
      };
      customers_.emplace_back([this, purchase](const std::stop_token& stop) {
        while (!stop.stop_requested()) (void)client_.try_run("purchase", {.stop = stop}, purchase);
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
void be_the_bank(const std::string& dsn) {
  client bank;
  postgres::resource accounts(bank, "bank-db", connect_to(dsn));
  for (std::string row, context; std::getline(std::cin >> row >> std::ws, context);) {
    const reply served = bank.serve("charge", {{std::string(context_header), context}},
                                    [&](tx& in) { accounts.enlist(in).exec(change + row); });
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
    vow::be_the_bank(arguments[1]);
  } else {
    vow::Shop shop;
    for (std::string verb, rest; std::getline(std::cin >> verb >> std::ws, rest);)
      std::cout << shop.carry_out(verb, rest) << std::endl;
  }
}
