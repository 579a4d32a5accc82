#include "examples/order-payment/demo/scenario.h"

#include <algorithm>
#include <chrono>
#include <csignal>

#include <fmt/format.h>
#include <fmt/ranges.h>

namespace vow::demo {
namespace {

using namespace std::chrono_literals;
using Clock = std::chrono::steady_clock;
using Service = Shop::Service;

constexpr std::int64_t initial_stock = 1'000'000;

bool is_placed(int status) { return status == 200 || status == 201; }
bool is_rejected(int status) { return status == 402 || status == 409; }

// Creates Vow's table on the database servers. In SQLite the first branch creates it.
void prepare_databases(const Databases& databases) {
  std::vector<std::string> args{VOW_BINARY, "doctor", "--fix"};
  for (const std::string& url : databases.urls()) {
    if (url.starts_with("sqlite:")) continue;
    args.insert(args.end(), {"--db", url});
  }
  if (args.size() > 3) (void)run(args);
}

}  // namespace

Scenario::Scenario(const Config& config, Reporter& reporter)
    : config_(config),
      reporter_(reporter),
      random_(config.seed),
      databases_(make_databases(config.database, config.dir, config.has_billing())) {
  if (config_.with_vow) {
    prepare_databases(*databases_);
    cluster_.emplace(config_.dir, std::vector<std::string>(), /*with_seata=*/config_.has_billing());
  }

  shop_.emplace(config_.dir, *databases_,
                Shop::Options{.with_vow = config_.with_vow,
                              .coordinators = cluster_ ? cluster_->endpoints() : "",
                              .charges = config_.charges,
                              .programs = config_.programs,
                              .billing_jar = config_.billing_jar,
                              .loyalty_script = config_.loyalty_script,
                              .seata_coordinators = cluster_ ? cluster_->seata_metadata_addresses() : "",
                              .agent_serves_payments = config_.agent_serves_payments()},
                initial_stock);
}

Scenario::~Scenario() { shop_.reset(); }

Outcome Scenario::run_all() {
  if (cluster_) reporter_.print("follow along in the console: " + cluster_->console(0));
  place_orders();
  reject_invalid_orders();
  kill_participant();
  // A reservation locks no row, and only its service can confirm it.
  if (config_.agent_serves_payments() && config_.charges == "xa") leave_participant_down();
  if (cluster_) kill_leader();
  delay_response();
  kill_initiator();
  if (config_.has_billing()) kill_billing();
  if (config_.has_billing()) kill_under_load(Service::billing);
  if (config_.has_billing()) kill_under_load(Service::loyalty);
  if (cluster_) publish_payments();
  if (cluster_) deliver_orders();
  if (cluster_) approve_order();
  if (cluster_) pause_lock_holder();
  kill_at_random();
  verify_databases();
  return outcome_;
}

void Scenario::print_endpoints() {
  reporter_.section("Leaving everything running; press Ctrl-C to stop");
  reporter_.print(fmt::format("orders: curl http://127.0.0.1:{}/orders/ID", shop_->orders_port()));
  if (!cluster_) return;
  reporter_.print("console: " + cluster_->console(0));
  reporter_.print(
      fmt::format("coordinators: {} cluster status --endpoints {}", VOW_BINARY, cluster_->http_addresses()));
  for (const std::string& url : databases_->urls()) reporter_.print("database: " + url);
  if (config_.has_billing()) reporter_.print("database: " + databases_->billing());
  reporter_.print("logs: " + config_.dir);
}

void Scenario::place_orders() {
  reporter_.section("Place orders");
  reporter_.print(
      "Each order deducts one unit of tea from the inventory, charges the customer 3 cents and is");
  reporter_.print(fmt::format("recorded, across {0} services and {0} databases ({1}).",
                              config_.has_billing() ? "five" : "three", config_.database));
  if (config_.has_billing()) {
    reporter_.print("Orders (Go) calls inventory (C++), billing (Java, with Seata's client) and loyalty");
    reporter_.print(
        "(TypeScript) in one transaction. Billing writes an invoice and calls payments (Python).");
  }

  if (cluster_) {
    reporter_.print(
        fmt::format("Meanwhile, a report adds up the {} in consistent snapshots of the databases.",
                    config_.has_money_in_snapshots() ? "stock and the money" : "stock"));
  }

  run_traffic("early", 4s, [](const Traffic&) {});
  if (cluster_) reporter_.suggest(vow_command("tx list"));
}

void Scenario::reject_invalid_orders() {
  reporter_.section("Reject orders: insufficient funds, insufficient stock");
  open_account("fred", 2);
  const int no_funds_status = order_until_known("fred-1", "fred", 1);
  reporter_.expect(no_funds_status == 402 && shop_->get_balance("fred") == 2,
                   "an order with insufficient funds is rejected, and the balance is unchanged",
                   fmt::format("got HTTP status {}", no_funds_status));

  open_account("gina", 10);
  const int no_stock_status = order_until_known("gina-1", "gina", 2 * initial_stock);
  reporter_.expect(no_stock_status == 409 && shop_->get_balance("gina") == 10,
                   "an order that exceeds the stock is rejected, and the customer is not charged",
                   fmt::format("got HTTP status {}", no_stock_status));
}

void Scenario::kill_participant() {
  reporter_.section(config_.with_vow
                        ? "Kill the payments service after it votes, before it commits"
                        : "Kill the payments service after it charges, before its response arrives");
  open_account("ada", 10);

  shop_->payments_gate().hold();
  int status = 0;
  {
    const auto order = order_async("ada-1", "ada", status);
    const bool was_processed = shop_->payments_gate().wait_for_response();
    shop_->kill(Service::payments);
    shop_->payments_gate().release();
    reporter_.print("payments killed (SIGKILL) with its response in flight");
    reporter_.expect(was_processed, "payments had processed the charge before it was killed");
    std::this_thread::sleep_for(random_delay(100, 800));
    shop_->start(Service::payments);
  }

  if (cluster_) wait_until_finished();
  const std::int64_t balance = shop_->get_balance("ada");
  reporter_.expect(balance == (is_placed(status) ? 7 : 10),
                   "ada is charged if and only if her order is placed",
                   fmt::format("balance {}, HTTP status {}", balance, status));
  if (cluster_) reporter_.suggest(vow_command("participants"));
}

void Scenario::leave_participant_down() {
  reporter_.section("Kill the payments service after it votes, and leave it down");
  open_account("jana", 10);
  wait_until_finished();  // so that only the order locks the account

  shop_->payments_gate().hold();
  int status = 0;
  {
    const auto order = order_async("jana-1", "jana", status);
    const bool has_voted = shop_->payments_gate().wait_for_response();
    shop_->kill(Service::payments);
    const auto killed_at = Clock::now();

    // Check the lock before the response continues, because the transaction cannot finish without it.
    const bool was_locked = databases_->is_account_locked("jana");
    shop_->payments_gate().release();
    reporter_.expect(has_voted && was_locked,
                     "payments is killed (SIGKILL), and its prepared branch keeps jana's account locked");

    const bool is_released = eventually([&] { return !databases_->is_account_locked("jana"); });
    const auto elapsed = std::chrono::duration_cast<std::chrono::milliseconds>(Clock::now() - killed_at);
    reporter_.expect(is_released, "`vow agent` finishes the branch while payments is still down");
    reporter_.print(fmt::format("the row stayed locked for {} ms after the kill", elapsed.count()));
    shop_->start(Service::payments);
  }

  wait_until_finished();
  const std::int64_t balance = shop_->get_balance("jana");
  reporter_.expect(is_placed(status) && balance == 7,
                   "jana's order is placed, and she is charged exactly once",
                   fmt::format("balance {}, HTTP status {}", balance, status));
}

void Scenario::kill_leader() {
  reporter_.section("Kill the cluster leader under load");
  run_traffic("steady", 6s, [&](const Traffic&) {
    std::this_thread::sleep_for(random_delay(500, 1500));
    const std::size_t leader = cluster_->leader();
    cluster_->kill(leader);

    const auto start_time = Clock::now();
    const std::size_t next = cluster_->leader();
    const auto elapsed = std::chrono::duration_cast<std::chrono::milliseconds>(Clock::now() - start_time);
    reporter_.print(fmt::format("node-{} killed (SIGKILL); node-{} took over after {} ms", leader + 1,
                                next + 1, elapsed.count()));
    cluster_->start(leader);
  });
  reporter_.suggest(vow_command("cluster status"));
}

void Scenario::delay_response() {
  reporter_.section("Delay a response until the transaction times out");
  open_account("bert", 10);

  shop_->payments_gate().hold();
  const auto response = shop_->order("bert-1", "bert", 1);  // times out
  shop_->payments_gate().release();
  reporter_.expect(!is_placed(response.status), "the order fails without the response from payments",
                   fmt::format("got HTTP status {}", response.status));

  const int status = order_until_known("bert-1", "bert", 1);
  if (cluster_) wait_until_finished();
  const std::int64_t balance = shop_->get_balance("bert");
  reporter_.expect(balance == (is_placed(status) ? 7 : 10), "bert retries and is charged exactly once",
                   fmt::format("balance {}", balance));
}

void Scenario::kill_initiator() {
  reporter_.section("Kill the orders service in the middle of its transaction");
  open_account("cleo", 10);

  shop_->payments_gate().hold();
  int status = 0;
  {
    const auto order = order_async("cleo-1", "cleo", status);
    const bool was_processed = shop_->payments_gate().wait_for_response();
    shop_->kill(Service::orders);
    shop_->payments_gate().release();
    reporter_.print("orders killed (SIGKILL) before it could commit");
    reporter_.expect(was_processed, "payments had already processed the charge");
    std::this_thread::sleep_for(random_delay(100, 800));
    shop_->start(Service::orders);
  }

  if (cluster_) wait_until_finished();
  const std::int64_t balance = shop_->get_balance("cleo");
  reporter_.expect(balance == (is_placed(status) ? 7 : 10),
                   "the abandoned order is rolled back; cleo retries and is charged exactly once",
                   fmt::format("balance {}, HTTP status {}", balance, status));
}

void Scenario::kill_billing() {
  reporter_.section("Kill the billing service after it writes an invoice, before it responds");
  open_account("hugo", 10);
  const auto has_invoice = [&] { return databases_->totals().invoices.contains("hugo-1"); };

  shop_->payments_gate().hold();
  int status = 0;
  {
    const std::jthread order([&] { status = shop_->order("hugo-1", "hugo", 1).status; });
    const bool was_processed = shop_->payments_gate().wait_for_response();
    shop_->kill(Service::billing);
    shop_->payments_gate().release();
    reporter_.print("billing killed (SIGKILL) while it waits for payments");
    reporter_.expect(was_processed, "payments had already processed the charge");
  }

  const auto is_refunded = [&] {
    return databases_->prepared_on_postgres() == 0 && shop_->get_balance("hugo") == 10;
  };
  reporter_.expect(!is_placed(status) && eventually(is_refunded),
                   "the order fails, and the stock and the charge roll back without waiting for billing",
                   fmt::format("HTTP status {}", status));
  reporter_.expect(has_invoice(),
                   "the invoice is still visible, because only Seata's client can undo an AT write");

  shop_->start(Service::billing);
  reporter_.expect(eventually([&] { return !has_invoice(); }), "a new billing process undoes the invoice");

  status = order_until_known("hugo-1", "hugo", 1);
  wait_until_finished();
  const std::int64_t balance = shop_->get_balance("hugo");
  reporter_.expect(is_placed(status) && balance == 7, "hugo retries and is charged exactly once",
                   fmt::format("balance {}, HTTP status {}", balance, status));
}

// This is separate from the random kills, because the startup of a JVM would take most of their time.
void Scenario::kill_under_load(Service service) {
  const std::string name = Shop::names[static_cast<std::size_t>(service)];
  reporter_.section(fmt::format("Kill the {} service under load", name));

  const auto restart = [&](const Traffic&) {
    std::this_thread::sleep_for(random_delay(1000, 2000));
    shop_->restart(service);
    reporter_.print(name + " killed (SIGKILL) and restarted");
  };
  run_traffic("busy-" + name, 3s, restart, {.timeout = 200s});
}

void Scenario::publish_payments() {
  reporter_.section("Publish a message with each charge, and kill the payments service before it is sent");
  reporter_.print("The couriers service issues a receipt for each message that it receives.");
  open_account("ida", 10);
  wait_until_delivered();

  shop_->kill(Service::couriers);
  const int status = order_until_known("ida-1", "ida", 1);
  wait_until_finished();
  reporter_.expect(is_placed(status) && databases_->undelivered_messages() == 1,
                   "ida orders while couriers is down, and her message waits in the payments database",
                   fmt::format("HTTP status {}", status));

  shop_->payments_gate().hold();
  {
    const std::jthread order([&] { (void)shop_->order("ida-2", "ida", 2); });
    const bool was_processed = shop_->payments_gate().wait_for_response();
    shop_->kill(Service::orders);
    shop_->kill(Service::payments);
    shop_->payments_gate().release();
    reporter_.print("payments and orders killed (SIGKILL) during her second order");
    reporter_.expect(was_processed, "payments had already processed the charge");
  }

  for (const Service service : {Service::couriers, Service::payments, Service::orders}) shop_->start(service);
  wait_until_finished();
  wait_until_delivered();
  const std::int64_t receipts = shop_->receipts()["ida"];
  reporter_.expect(receipts == 3, "ida receives a receipt for the first order, and none for the failed one",
                   fmt::format("receipts for {} cents", receipts));
}

void Scenario::deliver_orders() {
  reporter_.section("Deliver orders with a saga that starts when the order commits");
  open_account("dora", 10);

  const int status =
      order_until_known("dora-1", [&] { return shop_->order_with_delivery("dora-1", "dora", "Oslo"); });
  shop_->kill(Service::couriers);
  reporter_.print("couriers, a plain HTTP service without the SDK, killed (SIGKILL) as the saga starts");
  std::this_thread::sleep_for(random_delay(100, 800));
  shop_->start(Service::couriers);
  const auto is_mail_sent = [&] { return shop_->sent_mail("dora-1") == "dora: Kari is on the way"; };
  const bool is_delivered =
      is_placed(status) && eventually(is_mail_sent) && shop_->assigned_courier("dora-1") == "Kari";
  reporter_.expect(is_delivered,
                   "the saga still completes: a courier is assigned and dora receives an email");

  const int second =
      order_until_known("dora-2", [&] { return shop_->order_with_delivery("dora-2", "dora", "nowhere"); });
  reporter_.print("a second order has an invalid address, which is detected after a courier is reserved");
  const bool is_compensated = eventually([&] {
    const CommandResult listed = run(
        {VOW_BINARY, "saga", "list", "--state", "compensated", "--endpoints", cluster_->http_addresses()});
    return listed.output.find("delivery") != std::string::npos;
  });
  reporter_.expect(is_placed(second) && is_compensated && shop_->reserved_courier("dora-2").empty() &&
                       shop_->assigned_courier("dora-2").empty() && shop_->sent_mail("dora-2").empty(),
                   "the saga is compensated: the courier is released and the order remains for pickup",
                   fmt::format("reserved courier: '{}'", shop_->reserved_courier("dora-2")));
  reporter_.suggest(vow_command("saga list"));
}

void Scenario::approve_order() {
  reporter_.section("Kill the orders service and the leader while an order waits for approval");
  const auto cli = [&](std::vector<std::string> args) {
    args.insert(args.begin(), VOW_BINARY);
    args.insert(args.end(), {"--endpoints", cluster_->http_addresses()});
    return run(args);
  };
  std::string saga;
  // Waits until a member of the order's saga has the value.
  const auto saga_has = [&](const char* member, const std::string& value) {
    return eventually([&] {
      const auto response =
          http::get(cluster_->http_port(cluster_->leader()), "/v1/sagas?label=order%3Dfinn-1");
      const auto found = response.json().getArray("sagas");
      if (!found || found->size() != 1) return false;
      saga = found->getObject(0)->getValue<std::string>("saga");
      return found->getObject(0)->getValue<std::string>(member) == value;
    });
  };

  open_account("finn", 10);
  const int status = order_until_known("finn-1", [&] {
    return shop_->order_with_delivery("finn-1", "finn", "Bergen", /*needs_approval=*/true);
  });
  reporter_.expect(is_placed(status) && saga_has("activity", "awaiting_signal") &&
                       shop_->reserved_courier("finn-1") == "Olav",
                   "a function in the orders service reserves a courier and waits for approval");

  shop_->kill(Service::orders);
  const std::size_t leader = cluster_->leader();
  cluster_->kill(leader);
  reporter_.print(fmt::format("orders and node-{} killed (SIGKILL); node-{} took over", leader + 1,
                              cluster_->leader() + 1));
  const CommandResult approval = cli({"saga", "signal", saga, "approval", "--body", R"({"approved": true})"});
  reporter_.expect(
      approval.exit_code == 0 && saga_has("state", "running") && shop_->sent_mail("finn-1").empty(),
      "the new leader accepts the approval, and the saga waits for the orders service", approval.output);

  cluster_->start(leader);
  shop_->start(Service::orders);
  reporter_.expect(saga_has("state", "completed") && shop_->assigned_courier("finn-1") == "Olav" &&
                       shop_->sent_mail("finn-1") == "finn: Olav is on the way",
                   "a new orders process resumes the function after the wait, and finn receives an email");
  reporter_.suggest(vow_command("search order=finn-1"));
}

void Scenario::pause_lock_holder() {
  reporter_.section("Run two instances of the settlement job and pause the lock holder");
  const auto settlement = [&](const std::string& name) {
    return Process({.args = {SHOP_DIR "/shop-settlement"},
                    .environment = {{"DATABASE", databases_->orders()},
                                    {"LEASE_MS", "5000"},
                                    {"VOW_ENDPOINTS", cluster_->addresses()},
                                    {"VOW_PROCESS", name}},
                    .log = fmt::format("{}/{}.log", config_.dir, name)});
  };

  Process first = settlement("settlement-1");
  Process second = settlement("settlement-2");
  first.start();
  reporter_.expect(eventually([&] { return first.has_logged("settled "); }),
                   "the first instance acquires the lock and settles all orders so far");

  open_account("emil", 10);
  (void)order_until_known("emil-1", "emil", 1);
  wait_until_finished();
  second.start();
  (void)eventually([&] { return second.has_logged("waiting"); });
  first.signal(SIGSTOP);
  reporter_.print("emil orders; the second instance waits for the lock; the first is paused (SIGSTOP)");
  reporter_.expect(eventually([&] { return second.has_logged("settled "); }),
                   "the lease expires, and the second instance settles emil's order");

  first.signal(SIGCONT);
  reporter_.expect(eventually([&] { return first.has_logged("VOW-5043"); }),
                   "the first instance resumes (SIGCONT) and is fenced off");

  const std::int64_t excess = databases_->settled_amount() - databases_->totals().revenue;
  reporter_.expect(excess == 0, "every order is settled exactly once",
                   fmt::format("settlements exceed revenue by {} cents", excess));
  reporter_.suggest(shell_command(databases_->orders(), "SELECT * FROM settlement"));
}

void Scenario::kill_at_random() {
  reporter_.section("Kill services and coordinators at random");
  run_traffic("late", 8s, [&](const Traffic&) {
    const auto deadline = Clock::now() + 7s;
    int kills = 0;
    while (Clock::now() < deadline) {
      std::this_thread::sleep_for(random_delay(100, 900));

      // The values 0 to 2 select a service, and 3 the leader.
      const auto victim = std::uniform_int_distribution<int>(0, cluster_ ? 3 : 2)(random_);
      ++kills;
      if (victim < 3) {
        shop_->restart(static_cast<Service>(victim));
      } else {
        const std::size_t leader = cluster_->leader();
        cluster_->kill(leader);
        (void)cluster_->leader();
        cluster_->start(leader);
      }
    }
    reporter_.print(fmt::format("killed and restarted {} processes", kills));
  });
}

void Scenario::verify_databases() {
  reporter_.section("Verify the databases");
  if (cluster_) wait_until_finished();

  outcome_.totals = databases_->totals();
  const Totals& now = outcome_.totals;
  outcome_.initial_stock = initial_stock;
  outcome_.initial_balance = initial_balance_;
  outcome_.missing_stock = initial_stock - now.stock - now.sold;
  outcome_.missing_cents = initial_balance_ - now.balance - now.revenue;
  outcome_.lost_orders = static_cast<std::uint64_t>(std::count_if(
      placed_.begin(), placed_.end(), [&](const std::string& id) { return !now.orders.contains(id); }));
  outcome_.phantom_orders = static_cast<std::uint64_t>(std::count_if(
      rejected_.begin(), rejected_.end(), [&](const std::string& id) { return now.orders.contains(id); }));

  const auto missing = [](std::int64_t count) { return fmt::format("{} missing", count); };
  reporter_.expect(outcome_.missing_stock == 0,
                   "stock is conserved: every unit is in the inventory or in an order",
                   missing(outcome_.missing_stock));
  reporter_.expect(outcome_.missing_cents == 0,
                   "money is conserved: every cent is in an account or paid for an order",
                   missing(outcome_.missing_cents));
  reporter_.expect(outcome_.lost_orders == 0, "every confirmed order is recorded",
                   missing(static_cast<std::int64_t>(outcome_.lost_orders)));
  reporter_.expect(outcome_.phantom_orders == 0, "no rejected order is recorded");
  reporter_.suggest(shell_command(databases_->payments(), "SELECT SUM(balance) FROM account"));

  if (cluster_) verify_snapshots();
  if (config_.has_billing()) verify_invoices();
  if (cluster_) verify_receipts();
  if (cluster_) audit_databases();
}

// Snapshots do not cover the invoices, because an AT branch is visible before its transaction commits.
void Scenario::verify_snapshots() {
  const char* const checked = config_.has_money_in_snapshots() ? "stock and money were" : "stock was";
  reporter_.expect(
      outcome_.snapshots > 0 && outcome_.wrong_snapshots == 0,
      fmt::format("{} also conserved in all {} snapshots of running orders", checked, outcome_.snapshots),
      fmt::format("{} had wrong totals", outcome_.wrong_snapshots));
}

void Scenario::verify_invoices() {
  const Totals& now = outcome_.totals;
  reporter_.expect(now.invoices == now.orders && now.invoiced == now.revenue,
                   "every order has its invoice, and every invoice its order",
                   fmt::format("{} invoices for {} cents, {} orders for {} cents", now.invoices.size(),
                               now.invoiced, now.orders.size(), now.revenue));
  reporter_.expect(now.points == now.revenue, "every cent of an order has earned one loyalty point",
                   fmt::format("{} points for {} cents", now.points, now.revenue));

  // Seata's client confirms a commit before it deletes the undo record, so a killed client leaves such records.
  const std::uint16_t port = cluster_->http_port(cluster_->leader());
  std::vector<std::string> xids = databases_->xids_in_undo_log();
  std::erase_if(xids, [&](const std::string& xid) {
    const auto response = http::get(port, fmt::format("/v1/transactions/{}/outcome", xid));
    return response.json().optValue<std::string>("verdict", "") == "committed";
  });
  reporter_.expect(xids.empty(), "Seata's undo_log has no write that remains to be undone",
                   fmt::format("xids {}", fmt::join(xids, ", ")));
  reporter_.suggest(shell_command(databases_->billing(), "SELECT SUM(amount) FROM invoice"));
}

void Scenario::verify_receipts() {
  wait_until_delivered();

  std::int64_t total = 0;
  for (const auto& [owner, amount] : shop_->receipts()) total += amount;
  reporter_.expect(total == outcome_.totals.revenue,
                   "every payment has one receipt, and every receipt its payment",
                   fmt::format("receipts for {} cents, orders for {} cents", total, outcome_.totals.revenue));
}

void Scenario::audit_databases() {
  std::vector<std::string> args{VOW_BINARY,       "audit", "--endpoints", cluster_->addresses(),
                                "--grace-period", "30s",   "-o",          "json"};
  std::string command = fmt::format("{} audit --endpoints {}", VOW_BINARY, cluster_->addresses());
  for (const std::string& url : databases_->urls()) {
    args.insert(args.end(), {"--db", url});
    command += " --db " + url;
  }

  const CommandResult result = run(args);
  const auto audit = http::Response{.status = result.exit_code, .body = result.output}.json();
  const auto checked = audit.getObject("checked");
  const auto faults = audit.getArray("violations");
  outcome_.audit_passed = result.exit_code == 0;
  const std::uint64_t prepared = checked ? checked->optValue<std::uint64_t>("prepared", 0) : 0;
  const std::uint64_t transactions = checked ? checked->optValue<std::uint64_t>("transactions", 0) : 0;
  outcome_.leftovers = prepared + (faults ? faults->size() : 0);

  reporter_.expect(
      outcome_.audit_passed && outcome_.leftovers == 0,
      fmt::format("`vow audit` finds no inconsistent or unfinished branch ({} transactions)", transactions),
      result.output);
  reporter_.suggest(command);
}

void Scenario::open_account(const std::string& owner, std::int64_t balance) {
  shop_->open_account(owner, balance);
  initial_balance_ += balance;
}

bool Scenario::eventually(const std::function<bool()>& condition) {
  const auto deadline = Clock::now() + 20s;
  while (Clock::now() < deadline) {
    if (condition()) return true;
    std::this_thread::sleep_for(50ms);
  }
  return false;
}

int Scenario::order_until_known(const std::string& id, const std::string& customer, std::int64_t quantity) {
  return order_until_known(id, [&] { return shop_->order(id, customer, quantity); });
}

int Scenario::order_until_known(const std::string& id, const std::function<http::Response()>& order) {
  const auto deadline = Clock::now() + 20s;
  int status = 0;
  do {
    status = order().status;
    if (is_placed(status) || is_rejected(status)) break;
    std::this_thread::sleep_for(50ms);
  } while (Clock::now() < deadline);

  ++outcome_.orders;
  if (is_placed(status)) {
    ++outcome_.committed;
    placed_.insert(id);
  } else if (is_rejected(status)) {
    ++outcome_.rolled_back;
    rejected_.insert(id);
  } else {
    ++outcome_.unknown;
  }
  return status;
}

std::jthread Scenario::order_async(const std::string& id, const std::string& customer, int& status) {
  return std::jthread([this, id, customer, &status] { status = order_until_known(id, customer, 1); });
}

void Scenario::run_traffic(const std::string& name, std::chrono::milliseconds duration,
                           const std::function<void(const Traffic&)>& action, const TrafficOptions& options) {
  for (std::size_t i = 0; i < options.customers; ++i) {
    open_account(fmt::format("{}-{}", name, i + 1), 1'000'000);
  }

  Traffic traffic(*shop_, name, options);
  if (cluster_) start_live_totals();
  const auto start_time = Clock::now();
  {
    const std::jthread progress([&](const std::stop_token& stop) {
      while (!stop.stop_requested()) {
        std::this_thread::sleep_for(200ms);
        const auto count = traffic.stats();
        reporter_.progress(fmt::format("{} orders placed, {} retries", count.placed, count.retries));
      }
    });
    action(traffic);  // must run on this thread: a child process dies with the thread that started it
    std::this_thread::sleep_until(start_time + duration);
    // A loaded machine may need longer for the first snapshot.
    if (cluster_ && outcome_.snapshots == 0)
      (void)eventually([&] { return live_totals_->stats().snapshots > 0; });
    traffic.stop();
  }

  const auto count = traffic.stats();
  reporter_.print(fmt::format("{} customers: {} orders placed, {} retries, {} unknown; longest stall {} ms",
                              options.customers, count.placed, count.retries, count.unknown,
                              traffic.longest_stall_ms()));
  if (cluster_) finish_live_totals();

  outcome_.orders += count.orders;
  outcome_.committed += count.placed;
  outcome_.rolled_back += count.rejected;
  outcome_.unknown += count.unknown;
  placed_.merge(traffic.placed());
  rejected_.merge(traffic.rejected());
}

void Scenario::start_live_totals() {
  LiveTotals::Expected expected{.stock = initial_stock};
  if (config_.has_money_in_snapshots()) expected.cents = initial_balance_;
  live_totals_.emplace(cluster_->addresses(), *databases_, expected);
}

void Scenario::finish_live_totals() {
  const LiveTotals::Stats stats = live_totals_->stats();
  live_totals_.reset();
  outcome_.snapshots += stats.snapshots;
  outcome_.wrong_snapshots += stats.wrong_snapshots;

  if (stats.snapshots == 0) {
    reporter_.print("no snapshot could be opened meanwhile. " + stats.error);
    return;
  }

  // The plain reads are not a check, because they are wrong only by chance.
  reporter_.print(fmt::format("wrong totals: {} of {} snapshots (longest pause {} ms), {} of {} plain reads",
                              stats.wrong_snapshots, stats.snapshots, stats.longest_pause.count(),
                              stats.wrong_plain_reads, stats.plain_reads));
}

void Scenario::wait_until_finished() {
  const auto deadline = Clock::now() + 20s;
  std::size_t remaining = cluster_->unfinished();
  while (remaining > 0 && Clock::now() < deadline) {
    reporter_.progress(fmt::format("waiting for {} transactions to finish", remaining));
    std::this_thread::sleep_for(100ms);
    remaining = cluster_->unfinished();
  }
  if (remaining > 0) {
    reporter_.expect(false, "all transactions finish", fmt::format("{} unfinished", remaining));
  }
}

void Scenario::wait_until_delivered() {
  std::int64_t remaining = databases_->undelivered_messages();
  const auto has_shrunk = [&] { return databases_->undelivered_messages() < remaining; };
  while (remaining > 0 && eventually(has_shrunk)) {
    remaining = databases_->undelivered_messages();
    reporter_.progress(fmt::format("waiting for {} messages to be delivered", remaining));
  }
  if (remaining > 0) {
    reporter_.expect(false, "all messages are delivered", fmt::format("{} undelivered", remaining));
  }
}

std::chrono::milliseconds Scenario::random_delay(int min_ms, int max_ms) {
  return std::chrono::milliseconds(std::uniform_int_distribution<int>(min_ms, max_ms)(random_));
}

std::string Scenario::vow_command(const std::string& args) const {
  return fmt::format("{} {} --endpoints {}", VOW_BINARY, args, cluster_->http_addresses());
}

}  // namespace vow::demo
