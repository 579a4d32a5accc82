// Runs the services of examples/order-payment as processes, with or without Vow.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "examples/order-payment/demo/databases.h"
#include "examples/order-payment/demo/http.h"
#include "examples/order-payment/demo/process.h"
#include "examples/order-payment/demo/response_gate.h"

namespace vow::demo {

class Shop {
 public:
  struct Options {
    bool with_vow = true;
    std::string coordinators;
    std::string charges = "xa";
    int order_timeout_s = 3;
    std::map<std::string, std::string> programs;  // executables that replace C++ services, by service name
    std::string billing_jar;                      // empty for a shop without the billing service
    std::string loyalty_script;                   // set together with billing_jar
    std::string seata_coordinators;
    bool agent_serves_payments = false;  // the agent also finishes the branches of the payments service
  };
  // Starts the services, waits until they are healthy, and stocks `quantity` units of tea at 3 cents each.
  Shop(const std::string& dir, const Databases& databases, const Options& options, std::int64_t quantity);

  enum class Service : std::uint8_t { inventory, payments, orders, couriers, billing, loyalty };
  static constexpr const char* names[] = {"inventory", "payments", "orders",
                                          "couriers",  "billing",  "loyalty"};
  // Returns the number of services that this shop has. They are the first ones of `Service`.
  [[nodiscard]] std::size_t size() const { return processes_.size(); }
  void kill(Service service) { process(service).kill(); }
  [[nodiscard]] bool is_running(Service service) { return process(service).is_running(); }
  // Starts the service and waits until it is healthy.
  void start(Service service);
  void restart(Service service) {
    kill(service);
    start(service);
  }
  [[nodiscard]] const std::string& log(Service service) { return process(service).log(); }
  // Stops all services gracefully.
  void stop();

  void open_account(const std::string& owner, std::int64_t balance) const;
  [[nodiscard]] std::int64_t get_balance(const std::string& owner) const;
  [[nodiscard]] http::Response order(const std::string& id, const std::string& customer,
                                     std::int64_t quantity) const;
  [[nodiscard]] http::Response order_with_delivery(const std::string& id, const std::string& customer,
                                                   const std::string& address,
                                                   bool needs_approval = false) const;
  // Returns the courier that the orders service has recorded, or an empty string.
  [[nodiscard]] std::string assigned_courier(const std::string& id) const;
  // Returns the email that was sent for the order, or an empty string.
  [[nodiscard]] std::string sent_mail(const std::string& id) const;
  // Returns the courier that the couriers service has reserved, or an empty string.
  [[nodiscard]] std::string reserved_courier(const std::string& id) const;
  // Returns the sum of the receipts that the couriers service has issued, for each customer.
  [[nodiscard]] std::map<std::string, std::int64_t> receipts() const;
  // Returns the proxy in front of the payments service.
  [[nodiscard]] ResponseGate& payments_gate() { return gate_; }
  [[nodiscard]] std::uint16_t orders_port() const { return ports_[2]; }

 private:
  [[nodiscard]] Process& process(Service service) {
    return *processes_.at(static_cast<std::size_t>(service));
  }
  // Adds the next service, and starts it.
  void add(Process::Command command);
  // Starts `vow agent` for the databases of the payments and loyalty services.
  void start_agent(const std::string& dir, const Databases& databases, const Options& options);

  const std::vector<std::uint16_t> ports_;
  ResponseGate gate_;
  std::vector<std::unique_ptr<Process>> processes_;
  std::optional<Process> agent_;  // unset if the payments service is its own relay
};

}  // namespace vow::demo
