// Runs the services of examples/order-payment as processes, with or without Vow.
#pragma once

#include <cstdint>
#include <memory>
#include <string>

#include "tests/demo/databases.h"
#include "tests/demo/held_answers.h"
#include "tests/demo/http.h"
#include "tests/demo/process.h"

namespace vow::demo {

class Shop {
 public:
  struct How {
    bool with_vow = true;
    std::string coordinators;
    std::string charges = "xa";
    int order_timeout_s = 3;
  };
  // Starts the services, waits until they are healthy, and stocks `quantity` units of tea at 3 cents each.
  Shop(const std::string& folder, const Databases& databases, const How& how, std::int64_t pieces);

  enum class Service : std::uint8_t { inventory, payments, orders, couriers };
  void kill(Service which) { process(which).kill(); }
  [[nodiscard]] bool is_running(Service which) { return process(which).is_running(); }
  // Starts the service and waits until it is healthy.
  void start(Service which);
  void restart(Service which) {
    kill(which);
    start(which);
  }
  [[nodiscard]] const std::string& log(Service which) { return process(which).log(); }
  // Stops all services gracefully.
  void stop();

  void open_account(const std::string& owner, std::int64_t coins) const;
  [[nodiscard]] std::int64_t coins_of(const std::string& owner) const;
  [[nodiscard]] http::Answer order(const std::string& id, const std::string& customer,
                                   std::int64_t pieces) const;
  [[nodiscard]] http::Answer order_to(const std::string& id, const std::string& customer,
                                      const std::string& address) const;
  // Returns the courier that the orders service has recorded, or an empty string.
  [[nodiscard]] std::string courier_of(const std::string& id) const;
  // Returns the email that was sent for the order, or an empty string.
  [[nodiscard]] std::string mail_about(const std::string& id) const;
  // Returns the courier that the couriers service has reserved, or an empty string.
  [[nodiscard]] std::string reserved_for(const std::string& id) const;
  // Returns the proxy between the orders and payments services.
  [[nodiscard]] HeldAnswers& payments_answers() { return held_; }
  [[nodiscard]] std::uint16_t orders_port() const { return ports_[2]; }

 private:
  [[nodiscard]] Process& process(Service which) { return *processes_[static_cast<std::size_t>(which)]; }

  const std::vector<std::uint16_t> ports_;
  HeldAnswers held_;
  std::unique_ptr<Process> processes_[4];
};

}  // namespace vow::demo
