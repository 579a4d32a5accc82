// Uses the application's own fmt, Thrift and libevent. shop.cc calls it between its uses of the SDK.
#include <cstdlib>
#include <memory>
#include <string>

#include <Payments.h>
#include <event2/event.h>
#include <fmt/format.h>
#include <thrift/protocol/TBinaryProtocol.h>
#include <vow/client.h>
#include <vow/thrift.h>

namespace {

using apache::thrift::TApplicationException;
using apache::thrift::protocol::TBinaryProtocol;
using namespace apache::thrift::transport;

void require(bool condition, const char* description) {
  if (condition) return;
  fmt::print(stderr, "own libraries: assertion failed: {}\n", description);
  std::exit(1);
}

// The SDK has its own TApplicationException::read(), which was compiled for another layout of TProtocol's vtable.
void use_thrift() {
  TBinaryProtocol protocol(std::make_shared<TMemoryBuffer>());
  protocol.writeFieldBegin("unknown", apache::thrift::protocol::T_STRING, 9);
  protocol.writeString(std::string("skipped"));
  TApplicationException("sent").write(&protocol);
  TApplicationException received;
  received.read(&protocol);
  require(std::string(received.what()) == "sent", "Thrift reads its own message");
}

void use_thrift_module() {
  const auto unreachable = std::make_shared<TBufferedTransport>(std::make_shared<TSocket>("127.0.0.1", 1));
  PaymentsClient payments(std::make_shared<TBinaryProtocol>(unreachable));
  apache::thrift::GlobalOutput.setOutputFunction([](const char*) {});
  vow::client client;
  const auto result = client.try_run("never", {.retry = vow::retry::never()}, [&](vow::tx& tx) {
    vow::thrift::call(tx, payments, &PaymentsClient::pay, PayRequest());
  });
  require(!result && result.error().code() == "VOW-5021",
          "vow/thrift.h catches the application's Thrift exceptions");
}

void use_libevent() {
  event_base* const base = event_base_new();
  require(base != nullptr && event_base_dispatch(base) == 1, "libevent runs an empty loop");
  event_base_free(base);
}

}  // namespace

void use_own_libraries() {
  require(fmt::format("{:>5.1f}", 1.25) == "  1.2", "fmt formats");
  use_thrift();
  use_thrift_module();
  use_libevent();
}
