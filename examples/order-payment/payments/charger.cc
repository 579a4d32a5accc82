#include "payments/charger.h"

#include <functional>
#include <stdexcept>

#include <vow/poco.h>

#include "http/server.h"

namespace shop {
namespace {

void throw_insufficient_funds(const std::string& owner, std::int64_t amount) {
  throw vow::poco::http_error(
      Poco::Net::HTTPResponse::HTTP_PAYMENT_REQUIRED,
      owner + " has insufficient funds for a charge of " + std::to_string(amount) + " cents");
}

std::string payment_json(const std::string& owner, std::int64_t amount) {
  Poco::JSON::Object payment;
  payment.set("owner", owner);
  payment.set("amount", amount);
  return to_json(payment);
}

class XaCharger final : public Charger {
 public:
  explicit XaCharger(Database& accounts) : accounts_(accounts) {}
  void charge(vow::tx& tx, const std::string& owner, std::int64_t amount) override {
    const std::size_t charged = accounts_.enlist(tx)->execute(
        "UPDATE account SET balance = balance - ? WHERE owner = ? AND balance >= ?", {amount, owner, amount});
    if (charged == 0) throw_insufficient_funds(owner, amount);

    // The message is delivered only if the order commits.
    accounts_.resource().publish(tx, payment_topic, owner, payment_json(owner, amount));
  }

 private:
  Database& accounts_;
};

// The payload that the try step passes to confirm or cancel, serialized as "<amount> <owner>".
struct Reservation {
  std::int64_t amount;
  std::string owner;

  [[nodiscard]] std::string serialize() const { return std::to_string(amount) + ' ' + owner; }
  [[nodiscard]] static Reservation parse(const std::string& payload) {
    const auto space = payload.find(' ');
    return {std::stoll(payload.substr(0, space)), payload.substr(space + 1)};
  }
};

void reserve(Connection& db, const vow::branch_info&, std::string& payload) {
  const auto [amount, owner] = Reservation::parse(payload);
  const std::size_t reserved = db.execute(
      "UPDATE account SET balance = balance - ?, reserved = reserved + ? WHERE owner = ? AND balance >= ?",
      {amount, amount, owner, amount});
  if (reserved == 0) throw_insufficient_funds(owner, amount);
}

void capture(Database& accounts, Connection& db, const vow::branch_info& branch, std::string& payload) {
  const auto [amount, owner] = Reservation::parse(payload);
  db.execute("UPDATE account SET reserved = reserved - ? WHERE owner = ?", {amount, owner});
  accounts.resource().publish(branch, payment_topic, owner, payment_json(owner, amount));
}

void release(Connection& db, const vow::branch_info&, std::string& payload) {
  const auto [amount, owner] = Reservation::parse(payload);
  db.execute("UPDATE account SET balance = balance + ?, reserved = reserved - ? WHERE owner = ?",
             {amount, amount, owner});
}

class TccCharger final : public Charger {
 public:
  explicit TccCharger(Database& accounts)
      : reserve_(accounts.tcc("charge", reserve, std::bind_front(capture, std::ref(accounts)), release)) {}
  void charge(vow::tx& tx, const std::string& owner, std::int64_t amount) override {
    reserve_(tx, Reservation{amount, owner}.serialize());
  }

 private:
  const vow::action reserve_;
};

}  // namespace

std::unique_ptr<Charger> make_charger(const std::string& mode, Database& accounts) {
  if (mode == "xa") return std::make_unique<XaCharger>(accounts);
  if (mode == "reservations") return std::make_unique<TccCharger>(accounts);
  throw std::invalid_argument("invalid CHARGES '" + mode + "': expected xa or reservations");
}

}  // namespace shop
