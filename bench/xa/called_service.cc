#include "bench/xa/called_service.h"

#include <array>
#include <functional>
#include <mutex>
#include <thread>
#include <utility>
#include <vector>

#include <sys/socket.h>
#include <unistd.h>

namespace vow::bench {
namespace {

// A request or a response.
struct ServiceMessage {
  enum class Kind : std::uint8_t { work, commit, commit_alone };

  Kind kind = Kind::work;
  Work work{};
  std::array<char, 500> header{};     // Vow's context or branches
  std::array<char, 200> resources{};  // the header vow-resources
  std::array<char, 20> calls{};       // the header vow-calls of a request

  // `name` is that of `header`.
  void set_headers(std::string_view name, const headers& all) {
    all.at(std::string(name)).copy(header.data(), header.size() - 1);
    all.at(std::string(resources_header)).copy(resources.data(), resources.size() - 1);
    if (const auto mode = all.find(std::string(calls_header)); mode != all.end())
      mode->second.copy(calls.data(), calls.size() - 1);
  }
  [[nodiscard]] headers get_headers(std::string_view name) const {
    return {{std::string(name), header.data()},
            {std::string(resources_header), resources.data()},
            {std::string(calls_header), calls.data()}};
  }
};

// A connection to a service, and the thread that serves it.
class ServiceConnection {
 public:
  ServiceConnection(const Network& network, std::function<ServiceMessage(const ServiceMessage&)> handler) {
    if (::socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0, sockets_.data()) != 0)
      fatal("cannot create a socket");
    server_ = std::thread([this, &network, handler = std::move(handler)] {
      try {
        for (ServiceMessage request; read_from(sockets_[1], request);) {
          const ServiceMessage response = handler(request);
          std::this_thread::sleep_for(network.round_trip());
          write_to(sockets_[1], response);
        }
      } catch (const std::exception& cause) {
        fatal(std::string("a service failed: ") + cause.what());
      }
    });
  }
  ~ServiceConnection() {
    ::close(sockets_[0]);
    server_.join();
    ::close(sockets_[1]);
  }

  void send(const ServiceMessage& request) { write_to(sockets_[0], request); }
  ServiceMessage receive() {
    ServiceMessage response;
    if (!read_from(sockets_[0], response)) fatal("a service did not respond");
    return response;
  }

 private:
  static bool read_from(int socket, ServiceMessage& message) {
    return ::read(socket, &message, sizeof message) > 0;
  }
  static void write_to(int socket, const ServiceMessage& message) {
    if (::write(socket, &message, sizeof message) < 0) fatal("cannot write to a socket");
  }

  std::array<int, 2> sockets_{};
  std::thread server_;
};

class BareBehindService final : public BareBranch {
 public:
  BareBehindService(std::unique_ptr<BareBranch> branch, const Network& network)
      : branch_(std::move(branch)), connection_(network, std::bind_front(&BareBehindService::handle, this)) {}

  void commit_alone(const Work& updates) override {
    connection_.send({ServiceMessage::Kind::commit_alone, updates});
    connection_.receive();
  }
  void work(const Work& updates) override {
    connection_.send({ServiceMessage::Kind::work, updates});
    connection_.receive();
  }
  void send_prepare() override {}
  void send_commit() override {
    connection_.send({ServiceMessage::Kind::commit});
    is_pending_ = true;
  }
  void wait() override {
    if (std::exchange(is_pending_, false)) connection_.receive();
  }

 private:
  ServiceMessage handle(const ServiceMessage& request) {
    if (request.kind == ServiceMessage::Kind::commit_alone) {
      branch_->commit_alone(request.work);
    } else if (request.kind == ServiceMessage::Kind::commit) {
      branch_->send_commit();
    } else {
      branch_->work(request.work);
      branch_->send_prepare();
    }
    branch_->wait();
    return {};
  }

  const std::unique_ptr<BareBranch> branch_;
  ServiceConnection connection_;
  bool is_pending_ = false;
};

class AccountsBehindService final : public Accounts {
 public:
  AccountsBehindService(Accounts& accounts, const client_options& options, const Network& network)
      : accounts_(accounts), network_(network), client_(options) {}

  std::unique_ptr<BareBranch> connect() override {
    return std::make_unique<BareBehindService>(accounts_.connect(), network_);
  }
  void serve(client&, const std::string& name) override { accounts_.serve(client_, name); }
  void leave() override { accounts_.leave(); }

  void work(tx& txn, const Work& updates) override {
    vow::call call = txn.call();
    ServiceMessage request{ServiceMessage::Kind::work, updates};
    request.set_headers(context_header, call.headers());

    std::unique_ptr<ServiceConnection> connection = acquire();
    connection->send(request);
    call.complete(connection->receive().get_headers(branches_header));

    const std::lock_guard lock(mutex_);
    idle_.push_back(std::move(connection));
  }

  DatabaseUsage usage() override { return accounts_.usage(); }
  std::int64_t sum() override { return accounts_.sum(); }
  std::size_t prepared() override { return accounts_.prepared(); }

 private:
  std::unique_ptr<ServiceConnection> acquire() {
    const std::lock_guard lock(mutex_);
    if (idle_.empty())
      return std::make_unique<ServiceConnection>(network_,
                                                 std::bind_front(&AccountsBehindService::handle, this));

    std::unique_ptr<ServiceConnection> connection = std::move(idle_.back());
    idle_.pop_back();
    return connection;
  }

  ServiceMessage handle(const ServiceMessage& request) {
    const reply result = client_.serve("move", request.get_headers(context_header),
                                       [&](tx& txn) { accounts_.work(txn, request.work); });
    ServiceMessage response;
    response.set_headers(branches_header, result.headers);
    return response;
  }

  Accounts& accounts_;
  const Network& network_;
  client client_;
  std::mutex mutex_;  // guards idle_
  std::vector<std::unique_ptr<ServiceConnection>> idle_;
};

}  // namespace

std::unique_ptr<Accounts> behind_service(Accounts& accounts, const client_options& options,
                                         const Network& network) {
  return std::make_unique<AccountsBehindService>(accounts, options, network);
}

}  // namespace vow::bench
