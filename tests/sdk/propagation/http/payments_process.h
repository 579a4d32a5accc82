// Runs another instance of the payment service in a child process (payments_process.cc).
#pragma once

#include <cstdint>
#include <stdexcept>
#include <string>

#include <fcntl.h>
#include <sys/wait.h>
#include <unistd.h>

#include "tests/sdk/propagation/http/payments_db.h"

namespace vow::poco {

class PaymentsProcess {
 public:
  PaymentsProcess(const char* program, const std::string& coordinator, const DbLocation& location) {
    int input[2] = {-1, -1};
    int output[2] = {-1, -1};
    if (::pipe2(input, O_CLOEXEC) != 0 || ::pipe2(output, O_CLOEXEC) != 0)
      throw std::runtime_error("cannot create a pipe");
    pid_ = ::fork();
    if (pid_ == 0) {
      ::dup2(input[0], 0);
      ::dup2(output[1], 1);
      ::execl(program, program, coordinator.c_str(), location.kind.c_str(), location.address.c_str(),
              location.database.c_str(), nullptr);
      ::_exit(127);
    }
    ::close(input[0]);
    ::close(output[1]);
    input_ = input[1];
    std::string line;
    for (char c = 0; ::read(output[0], &c, 1) == 1 && c != '\n';) line += c;
    ::close(output[0]);
    port_ = static_cast<std::uint16_t>(std::stoi(line));
  }
  ~PaymentsProcess() {
    ::close(input_);
    ::waitpid(pid_, nullptr, 0);
  }
  PaymentsProcess(const PaymentsProcess&) = delete;
  PaymentsProcess& operator=(const PaymentsProcess&) = delete;
  [[nodiscard]] std::uint16_t port() const { return port_; }

 private:
  ::pid_t pid_ = 0;
  int input_ = -1;
  std::uint16_t port_ = 0;
};

}  // namespace vow::poco
