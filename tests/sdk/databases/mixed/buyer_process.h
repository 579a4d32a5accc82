// A child process that runs a workload until it is killed.
#pragma once

#include <csignal>
#include <stdexcept>

#include <fcntl.h>
#include <sys/wait.h>
#include <unistd.h>

#include "tests/sdk/databases/mixed/shop.h"

namespace vow::sdk {

// The program prints one character for each purchase.
class Buyer {
 public:
  explicit Buyer(const ShopAddresses& places, const char* program = VOW_BUYER, const char* mode = nullptr) {
    int ends[2] = {-1, -1};
    if (::pipe2(ends, O_CLOEXEC) != 0) throw std::runtime_error("no pipe");
    process_ = ::fork();
    if (process_ == 0) {
      ::dup2(ends[1], 1);
      ::execl(program, program, places.coordinators.c_str(), places.orders.c_str(),
              places.money_socket.c_str(), places.money_database.c_str(), places.stock.c_str(), mode,
              nullptr);
      ::_exit(127);
    }
    ::close(ends[1]);
    output_fd_ = ends[0];
  }
  ~Buyer() { kill(); }
  Buyer(const Buyer&) = delete;
  Buyer& operator=(const Buyer&) = delete;

  // Waits for `more` further purchases. Returns false if the process ends first.
  bool wait_for(int more) {
    for (char byte = 0; more > 0 && ::read(output_fd_, &byte, 1) == 1; --more) ++bought_;
    return more == 0;
  }
  // Sends SIGKILL. Returns the number of acknowledged purchases.
  int kill() {
    if (process_ > 0) {
      ::kill(process_, SIGKILL);
      ::waitpid(process_, nullptr, 0);
      process_ = 0;
      for (char byte = 0; ::read(output_fd_, &byte, 1) == 1;) ++bought_;
      ::close(output_fd_);
    }
    return bought_;
  }

 private:
  ::pid_t process_ = 0;
  int output_fd_ = -1;
  int bought_ = 0;
};

}  // namespace vow::sdk
