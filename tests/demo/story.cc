#include "tests/demo/story.h"

#include <algorithm>
#include <chrono>
#include <csignal>

#include <fmt/format.h>

namespace vow::demo {
namespace {

using namespace std::chrono_literals;
using Clock = std::chrono::steady_clock;
using Service = Shop::Service;

constexpr std::int64_t pieces_at_first = 1'000'000;

bool is_booked(int status) { return status == 200 || status == 201; }

// Creates Vow's table on the database servers. In SQLite the first branch creates it.
void prepare_databases(const Databases& databases) {
  std::vector<std::string> words{VOW_BINARY, "doctor", "--fix"};
  for (const std::string& url : databases.urls()) {
    if (url.starts_with("sqlite:")) continue;
    words.insert(words.end(), {"--db", url});
  }
  if (words.size() > 3) (void)run(words);
}

}  // namespace

Story::Story(const Plan& plan, Teller& teller)
    : plan_(plan),
      teller_(teller),
      random_(plan.seed),
      databases_(make_databases(plan.database, plan.folder)) {
  if (plan_.with_vow) {
    prepare_databases(*databases_);
    cluster_.emplace(plan_.folder);
  }
  shop_.emplace(plan_.folder, *databases_,
                Shop::How{.with_vow = plan_.with_vow,
                          .coordinators = cluster_ ? cluster_->addresses() : "",
                          .charges = plan_.charges},
                pieces_at_first);
}

Story::~Story() { shop_.reset(); }

Outcome Story::tell() {
  if (cluster_) teller_.say("follow along in the console: " + cluster_->console(0));
  orders_are_placed();
  orders_that_cannot_be();
  a_service_dies_after_its_vow();
  if (cluster_) the_leader_dies();
  an_answer_comes_too_late();
  the_orders_die_in_the_middle();
  if (cluster_) orders_are_delivered();
  if (cluster_) the_settlement_stands_still();
  everything_dies();
  the_books_are_read();
  return outcome_;
}

void Story::say_where_it_is() {
  teller_.chapter("Leaving everything running; press Ctrl-C to stop");
  teller_.say(fmt::format("orders: curl http://127.0.0.1:{}/orders/ID", shop_->orders_port()));
  if (!cluster_) return;
  teller_.say("console: " + cluster_->console(0));
  teller_.say(
      fmt::format("coordinators: {} cluster status --endpoints {}", VOW_BINARY, cluster_->http_addresses()));
  for (const std::string& url : databases_->urls()) teller_.say("database: " + url);
  teller_.say("logs: " + plan_.folder);
}

void Story::orders_are_placed() {
  teller_.chapter("Place orders");
  teller_.say(
      "Each order deducts one unit of tea from the inventory, charges the customer 3 cents and is");
  teller_.say(fmt::format("recorded, across three services and three databases ({}).", plan_.database));
  run_traffic("early", 4s, [](const Traffic&) {});
  if (cluster_) teller_.more(vow_with("tx list"));
}

void Story::orders_that_cannot_be() {
  teller_.chapter("Reject orders: insufficient funds, insufficient stock");
  open_account("fred", 2);
  const int without_coins = order_until_known("fred-1", "fred", 1);
  teller_.expect(without_coins == 402 && shop_->coins_of("fred") == 2,
                 "an order with insufficient funds is rejected, and the balance is unchanged",
                 fmt::format("got HTTP status {}", without_coins));
  open_account("gina", 10);
  const int without_pieces = order_until_known("gina-1", "gina", 2 * pieces_at_first);
  teller_.expect(without_pieces == 409 && shop_->coins_of("gina") == 10,
                 "an order that exceeds the stock is rejected, and the customer is not charged",
                 fmt::format("got HTTP status {}", without_pieces));
}

void Story::a_service_dies_after_its_vow() {
  teller_.chapter(plan_.with_vow ? "Kill the payments service after it votes, before it commits"
                                 : "Kill the payments service after it charges, before its response arrives");
  open_account("ada", 10);
  shop_->payments_answers().hold();
  int status = 0;
  {
    const auto order = order_meanwhile("ada-1", "ada", status);
    const bool has_vowed = shop_->payments_answers().wait_for_one();
    shop_->kill(Service::payments);
    shop_->payments_answers().release();
    teller_.say("payments killed (SIGKILL) with its response in flight");
    teller_.expect(has_vowed, "payments had processed the charge before it was killed");
    std::this_thread::sleep_for(some_time(100, 800));
    shop_->start(Service::payments);
  }
  if (cluster_) wait_until_finished();
  const std::int64_t coins = shop_->coins_of("ada");
  teller_.expect(coins == (is_booked(status) ? 7 : 10), "ada is charged if and only if her order is placed",
                 fmt::format("balance {}, HTTP status {}", coins, status));
  if (cluster_) teller_.more(vow_with("participants"));
}

void Story::the_leader_dies() {
  teller_.chapter("Kill the cluster leader under load");
  run_traffic("steady", 6s, [&](const Traffic&) {
    std::this_thread::sleep_for(some_time(500, 1500));
    const std::size_t leader = cluster_->leader();
    cluster_->kill(leader);
    const auto begun = Clock::now();
    const std::size_t next = cluster_->leader();
    const auto took = std::chrono::duration_cast<std::chrono::milliseconds>(Clock::now() - begun);
    teller_.say(fmt::format("node-{} killed (SIGKILL); node-{} took over after {} ms", leader + 1, next + 1,
                            took.count()));
    cluster_->start(leader);
  });
  teller_.more(vow_with("cluster status"));
}

void Story::an_answer_comes_too_late() {
  teller_.chapter("Delay a response until the transaction times out");
  open_account("bert", 10);
  shop_->payments_answers().hold();
  const auto answer = shop_->order("bert-1", "bert", 1);  // times out
  shop_->payments_answers().release();
  teller_.expect(!is_booked(answer.status), "the order fails without the response from payments",
                 fmt::format("got HTTP status {}", answer.status));
  const int status = order_until_known("bert-1", "bert", 1);
  if (cluster_) wait_until_finished();
  const std::int64_t coins = shop_->coins_of("bert");
  teller_.expect(coins == (is_booked(status) ? 7 : 10), "bert retries and is charged exactly once",
                 fmt::format("balance {}", coins));
}

void Story::the_orders_die_in_the_middle() {
  teller_.chapter("Kill the orders service in the middle of its transaction");
  open_account("cleo", 10);
  shop_->payments_answers().hold();
  int status = 0;
  {
    const auto order = order_meanwhile("cleo-1", "cleo", status);
    const bool has_vowed = shop_->payments_answers().wait_for_one();
    shop_->kill(Service::orders);
    shop_->payments_answers().release();
    teller_.say("orders killed (SIGKILL) before it could commit");
    teller_.expect(has_vowed, "payments had already processed the charge");
    std::this_thread::sleep_for(some_time(100, 800));
    shop_->start(Service::orders);
  }
  if (cluster_) wait_until_finished();
  const std::int64_t coins = shop_->coins_of("cleo");
  teller_.expect(coins == (is_booked(status) ? 7 : 10),
                 "the abandoned order is rolled back; cleo retries and is charged exactly once",
                 fmt::format("balance {}, HTTP status {}", coins, status));
}

void Story::orders_are_delivered() {
  teller_.chapter("Deliver orders with a saga that starts when the order commits");
  open_account("dora", 10);
  const int status = order_until_known("dora-1", [&] { return shop_->order_to("dora-1", "dora", "Oslo"); });
  shop_->kill(Service::couriers);
  teller_.say("couriers, a plain HTTP service without the SDK, killed (SIGKILL) as the saga starts");
  std::this_thread::sleep_for(some_time(100, 800));
  shop_->start(Service::couriers);
  teller_.expect(is_booked(status) &&
                     comes_true([&] { return shop_->mail_about("dora-1") == "dora: Kari is on the way"; }) &&
                     shop_->courier_of("dora-1") == "Kari",
                 "the saga still completes: a courier is assigned and dora receives an email");

  const int second =
      order_until_known("dora-2", [&] { return shop_->order_to("dora-2", "dora", "nowhere"); });
  teller_.say("a second order has an invalid address, which is detected after a courier is reserved");
  const bool is_undone = comes_true([&] {
    return run({VOW_BINARY, "saga", "list", "--state", "compensated", "--endpoints",
                cluster_->http_addresses()})
               .text.find("delivery") != std::string::npos;
  });
  teller_.expect(is_booked(second) && is_undone && shop_->reserved_for("dora-2").empty() &&
                     shop_->courier_of("dora-2").empty() && shop_->mail_about("dora-2").empty(),
                 "the saga is compensated: the courier is released and the order remains for pickup",
                 fmt::format("reserved courier: '{}'", shop_->reserved_for("dora-2")));
  teller_.more(vow_with("saga list"));
}

void Story::the_settlement_stands_still() {
  teller_.chapter("Run two instances of the settlement job and pause the lock holder");
  const auto settlement = [&](const std::string& name) {
    return Process({.words = {SHOP_FOLDER "/shop-settlement"},
                    .environment = {{"DATABASE", databases_->orders()},
                                    {"LEASE_MS", "5000"},
                                    {"VOW_ENDPOINTS", cluster_->addresses()},
                                    {"VOW_PROCESS", name}},
                    .log = fmt::format("{}/{}.log", plan_.folder, name)});
  };
  Process first = settlement("settlement-1");
  Process second = settlement("settlement-2");
  first.start();
  teller_.expect(comes_true([&] { return first.has_logged("settled "); }),
                 "the first instance acquires the lock and settles all orders so far");
  open_account("emil", 10);
  (void)order_until_known("emil-1", "emil", 1);
  wait_until_finished();
  second.start();
  (void)comes_true([&] { return second.has_logged("waiting"); });
  first.signal(SIGSTOP);
  teller_.say("emil orders; the second instance waits for the lock; the first is paused (SIGSTOP)");
  teller_.expect(comes_true([&] { return second.has_logged("settled "); }),
                 "the lease expires, and the second instance settles emil's order");
  first.signal(SIGCONT);
  teller_.expect(comes_true([&] { return first.has_logged("VOW-5043"); }),
                 "the first instance resumes (SIGCONT) and is fenced off");
  const std::int64_t too_many = databases_->coins_settled() - databases_->totals().coins_spent;
  teller_.expect(too_many == 0, "every order is settled exactly once",
                 fmt::format("settlements exceed revenue by {} cents", too_many));
  teller_.more(shell_command(databases_->orders(), "SELECT * FROM settlement"));
}

void Story::everything_dies() {
  teller_.chapter("Kill services and coordinators at random");
  run_traffic("late", 8s, [&](const Traffic&) {
    const auto until = Clock::now() + 7s;
    int deaths = 0;
    while (Clock::now() < until) {
      std::this_thread::sleep_for(some_time(100, 900));
      const auto which = std::uniform_int_distribution<int>(0, cluster_ ? 3 : 2)(random_);
      ++deaths;
      if (which < 3) {
        shop_->restart(static_cast<Service>(which));
      } else {
        const std::size_t leader = cluster_->leader();
        cluster_->kill(leader);
        (void)cluster_->leader();
        cluster_->start(leader);
      }
    }
    teller_.say(fmt::format("killed and restarted {} processes", deaths));
  });
}

void Story::the_books_are_read() {
  teller_.chapter("Verify the databases");
  if (cluster_) wait_until_finished();
  const Totals& now = outcome_.books = databases_->totals();
  outcome_.pieces_at_first = pieces_at_first;
  outcome_.coins_at_first = coins_at_first_;
  outcome_.pieces_missing = pieces_at_first - now.pieces - now.pieces_bought;
  outcome_.coins_missing = coins_at_first_ - now.coins - now.coins_spent;
  outcome_.promised_and_lost = static_cast<std::uint64_t>(std::count_if(
      booked_.begin(), booked_.end(), [&](const std::string& id) { return !now.orders.contains(id); }));
  outcome_.refused_and_booked = static_cast<std::uint64_t>(std::count_if(
      refused_.begin(), refused_.end(), [&](const std::string& id) { return now.orders.contains(id); }));
  const auto missing = [](std::int64_t count) { return fmt::format("{} missing", count); };
  teller_.expect(outcome_.pieces_missing == 0, "stock is conserved: every unit is in the inventory or in an order",
                 missing(outcome_.pieces_missing));
  teller_.expect(outcome_.coins_missing == 0, "money is conserved: every cent is in an account or paid for an order",
                 missing(outcome_.coins_missing));
  teller_.expect(outcome_.promised_and_lost == 0, "every confirmed order is recorded",
                 missing(static_cast<std::int64_t>(outcome_.promised_and_lost)));
  teller_.expect(outcome_.refused_and_booked == 0, "no rejected order is recorded");
  teller_.more(shell_command(databases_->payments(), "SELECT SUM(balance) FROM account"));
  if (!cluster_) return;
  std::vector<std::string> words{VOW_BINARY,       "audit", "--endpoints", cluster_->addresses(),
                                 "--grace-period", "30s",   "-o",          "json"};
  std::string command = fmt::format("{} audit --endpoints {}", VOW_BINARY, cluster_->addresses());
  for (const std::string& url : databases_->urls()) {
    words.insert(words.end(), {"--db", url});
    command += " --db " + url;
  }
  const Said said = run(words);
  const auto audit = http::Answer{.status = said.exit, .body = said.text}.json();
  const auto looked_at = audit.getObject("checked");
  const auto faults = audit.getArray("violations");
  outcome_.audit_holds = said.exit == 0;
  outcome_.leftovers =
      (looked_at ? looked_at->optValue<std::uint64_t>("prepared", 0) : 0) + (faults ? faults->size() : 0);
  teller_.expect(
      outcome_.audit_holds && outcome_.leftovers == 0,
      fmt::format("`vow audit` finds no inconsistent or unfinished branch "
                  "({} transactions)",
                  looked_at ? looked_at->optValue<std::uint64_t>("transactions", 0) : 0),
      said.text);
  teller_.more(command);
}

void Story::open_account(const std::string& owner, std::int64_t coins) {
  shop_->open_account(owner, coins);
  coins_at_first_ += coins;
}

bool Story::comes_true(const std::function<bool()>& holds) {
  for (const auto until = Clock::now() + 20s; Clock::now() < until; std::this_thread::sleep_for(50ms))
    if (holds()) return true;
  return false;
}

int Story::order_until_known(const std::string& id, const std::string& customer, std::int64_t pieces) {
  return order_until_known(id, [&] { return shop_->order(id, customer, pieces); });
}

int Story::order_until_known(const std::string& id, const std::function<http::Answer()>& order) {
  const auto until = Clock::now() + 20s;
  int status = 0;
  do {
    status = order().status;
    if (is_booked(status) || status == 402 || status == 409) break;
    std::this_thread::sleep_for(50ms);
  } while (Clock::now() < until);
  ++outcome_.orders;
  if (is_booked(status)) {
    ++outcome_.committed;
    booked_.insert(id);
  } else if (status == 402 || status == 409) {
    ++outcome_.rolled_back;
    refused_.insert(id);
  } else {
    ++outcome_.unknown;
  }
  return status;
}

std::jthread Story::order_meanwhile(const std::string& id, const std::string& customer, int& status) {
  return std::jthread([this, id, customer, &status] { status = order_until_known(id, customer, 1); });
}

void Story::run_traffic(const std::string& name, std::chrono::milliseconds time,
                        const std::function<void(const Traffic&)>& meanwhile, const Habits& habits) {
  for (std::size_t i = 0; i < habits.customers; ++i)
    open_account(fmt::format("{}-{}", name, i + 1), 1'000'000);
  Traffic traffic(*shop_, name, habits);
  const auto begun = Clock::now();
  {
    const std::jthread progress([&](const std::stop_token& stop) {
      while (!stop.stop_requested()) {
        std::this_thread::sleep_for(200ms);
        const auto count = traffic.count();
        teller_.going_on(fmt::format("{} orders placed, {} retries", count.booked, count.sent_again));
      }
    });
    meanwhile(traffic);  // must run on this thread: a child process dies with the thread that started it
    std::this_thread::sleep_until(begun + time);
    traffic.stop();
  }
  const auto count = traffic.count();
  teller_.say(fmt::format("{} customers: {} orders placed, {} retries, {} unknown; longest stall {} ms",
                          habits.customers, count.booked, count.sent_again, count.unknown,
                          traffic.longest_pause_ms()));
  outcome_.orders += count.orders;
  outcome_.committed += count.booked;
  outcome_.rolled_back += count.refused;
  outcome_.unknown += count.unknown;
  booked_.merge(traffic.booked());
  refused_.merge(traffic.refused());
}

void Story::wait_until_finished() {
  const auto until = Clock::now() + 20s;
  std::size_t left = cluster_->unfinished();
  while (left > 0 && Clock::now() < until) {
    teller_.going_on(fmt::format("waiting for {} transactions to finish", left));
    std::this_thread::sleep_for(100ms);
    left = cluster_->unfinished();
  }
  if (left > 0) teller_.expect(false, "all transactions finish", fmt::format("{} unfinished", left));
}

std::chrono::milliseconds Story::some_time(int from_ms, int to_ms) {
  return std::chrono::milliseconds(std::uniform_int_distribution<int>(from_ms, to_ms)(random_));
}

std::string Story::vow_with(const std::string& words) const {
  return fmt::format("{} {} --endpoints {}", VOW_BINARY, words, cluster_->http_addresses());
}

}  // namespace vow::demo
