// TLS between a real server and channels.
#include <atomic>
#include <deque>
#include <future>

#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <openssl/ssl.h>

#include "common/net/dialer.h"
#include "coordinator/api/http/loop_executor.h"
#include "tests/common/rpc/raw_socket.h"
#include "tests/common/rpc/served.h"
#include "tests/support/certificates.h"

namespace vow::rpc {
namespace {

using testing::Authority;
using ::testing::Contains;
using ::testing::HasSubstr;
using testing::load_tls;

class TlsTest : public ::testing::Test {
 protected:
  void start() {
    if (!options_.tls) options_.tls = server_tls_;
    options_.on_handshake_failure = [this](const std::string&, const std::string& reason) {
      failures_.add(reason);
    };
    served_.emplace(options_);
    served_->coordinator.on_vote = [](const txn::Vote& vote) {
      return txn::Response{txn::Verdict::accepted, txn::Reason::none, vote.xid.sequence};
    };
    served_->start();
  }

  // Returns the error of a ping over a new connection, or an empty string.
  std::string ping(std::shared_ptr<const tls::Context> context, ChannelOptions options = {}) {
    options.port = served_->port;
    options.tls = std::move(context);
    Channel channel(served_->io_loop, options);
    const auto result = Client(channel).ping({}, 20s);
    return result ? "" : result.error().message();
  }

  [[nodiscard]] bool server_reports(const std::string& text) const {
    return eventually([&] { return ::testing::Matches(Contains(HasSubstr(text)))(failures_.all()); });
  }

  Authority authority_;
  const tls::Options node_ = authority_.node();
  const std::shared_ptr<tls::Context> server_tls_ = load_tls(node_);
  const std::shared_ptr<tls::Context> client_tls_ = load_tls(authority_.client("orders"));
  net::ServerOptions options_;
  LogLines failures_;
  std::optional<TestServer> served_;
};

TEST_F(TlsTest, CarriesLargePipelinedCalls) {
  start();
  Channel channel(served_->io_loop, {.port = served_->port, .tls = client_tls_});
  std::vector<wire::Vote> votes;
  for (std::uint32_t i = 0; i < 2'000; ++i) votes.push_back(sample_vote(i));
  constexpr int calls = 20;
  std::atomic<int> completed = 0, correct = 0;
  for (int i = 0; i < calls; ++i) {
    Client(channel).votes(votes, 120s, [&](const auto& result) {
      if (result && result->size() == votes.size() && result->back().unfinished == 1'999) ++correct;
      ++completed;
    });
  }
  while (completed < calls) std::this_thread::yield();
  EXPECT_EQ(correct, calls);
}

TEST_F(TlsTest, ClientVerifiesAuthorityAndHost) {
  options_.tls = load_tls(
      authority_.issue({.kind = Authority::Kind::node, .name = "127.0.0.1", .hosts = {"localhost"}}));
  start();
  EXPECT_EQ(ping(client_tls_, {.host = "localhost"}), "");
  EXPECT_THAT(ping(client_tls_), HasSubstr("unsent: TLS handshake with 127.0.0.1"));
  EXPECT_THAT(ping(client_tls_), HasSubstr("does not contain this host"));
  EXPECT_THAT(ping(load_tls(Authority().client("orders")), {.host = "localhost"}),
              HasSubstr("the server's certificate is not valid: unable to get local issuer"));
}

TEST_F(TlsTest, ClientRejectsACertificateForAnotherName) {
  options_.tls = load_tls(
      authority_.issue({.kind = Authority::Kind::node, .name = "localhost", .hosts = {"127.0.0.1"}}));
  start();
  EXPECT_EQ(ping(client_tls_), "");
  EXPECT_THAT(ping(client_tls_, {.host = "localhost"}), HasSubstr("does not contain this host"));
}

TEST_F(TlsTest, ServerRejectsForeignAndExpiredCertificates) {
  start();
  EXPECT_EQ(ping(load_tls({.ca_file = authority_.ca_file()})), "")
      << "a client with a token has no certificate";

  Authority other;
  tls::Options foreign = other.client("orders");
  foreign.ca_file = authority_.ca_file();
  EXPECT_THAT(ping(load_tls(foreign)),
              HasSubstr("does not trust the authority of this process's certificate"));
  EXPECT_TRUE(server_reports("the client's certificate is not valid: unable to get local issuer"));

  EXPECT_THAT(ping(authority_.expired_client("old")), HasSubstr("this process's certificate has expired"));
  EXPECT_TRUE(server_reports("certificate has expired"));
  EXPECT_EQ(failures_.all().size(), 2u);
}

TEST_F(TlsTest, PeerPortAcceptsOnlyNodes) {
  options_.requires_node = true;
  start();
  EXPECT_EQ(ping(load_tls(authority_.node()), {.requires_node = true}), "");
  EXPECT_NE(ping(load_tls({.ca_file = authority_.ca_file()})), "");
  EXPECT_NE(ping(load_tls(authority_.client(tls::default_node_name))), "")
      << "a client certificate with a node's name";
  const auto other_server =
      load_tls(authority_.issue({.kind = Authority::Kind::node, .name = "mail", .hosts = {"127.0.0.1"}}));
  EXPECT_NE(ping(other_server), "");
  EXPECT_TRUE(server_reports("the certificate \"mail\" does not belong to a node"));
  EXPECT_THAT(ping(other_server, {.requires_node = true}),
              HasSubstr("\"vow-node\" does not belong to a node"));
  EXPECT_EQ(served_->server->stats().calls, 1u);
}

TEST_F(TlsTest, CallsAreForwardedOnlyToNodes) {
  const auto is_sent_to = [&](const std::string& name) {
    options_.tls =
        load_tls(authority_.issue({.kind = Authority::Kind::node, .name = name, .hosts = {"127.0.0.1"}}));
    start();
    http::Client relay({.tls = server_tls_}, http::on_loop(served_->loop));
    const auto sent = std::make_shared<std::promise<bool>>();
    // The Thrift server closes the connection without a response.
    relay.send({.method = "GET",
                .url = fmt::format("https://127.0.0.1:{}/", served_->port),
                .headers = {},
                .body = {},
                .timeout = 20s},
               [sent](const auto& result) { sent->set_value(result.error().may_have_arrived); });
    return sent->get_future().get();
  };
  EXPECT_TRUE(is_sent_to(tls::default_node_name));
  EXPECT_FALSE(is_sent_to("mail"));
}

TEST_F(TlsTest, ExplainsThatOnlyOneSideUsesTls) {
  start();
  EXPECT_THAT(ping(nullptr), HasSubstr("may require TLS"));
  EXPECT_TRUE(server_reports("the client does not use TLS"));
  RawSocket browser = RawSocket::connect(served_->port);
  browser.send("GET / HTTP/1.1\r\n\r\n");
  EXPECT_THAT(browser.receive().value_or(""), HasSubstr("This port requires TLS: use https://.\r\n"));

  served_.emplace();
  served_->start();
  EXPECT_THAT(ping(client_tls_), HasSubstr("check that it uses TLS"));
}

TEST_F(TlsTest, RejectsOldProtocolsAndWeakCiphers) {
  start();
  SSL_CTX* const settings = client_tls_->current()->settings.get();
  SSL_CTX_set_max_proto_version(settings, TLS1_2_VERSION);
  EXPECT_EQ(ping(client_tls_), "");
  SSL_CTX_set_cipher_list(settings, "ECDHE-ECDSA-AES128-SHA:@SECLEVEL=0");
  EXPECT_NE(ping(client_tls_), "");
  EXPECT_TRUE(server_reports("no shared cipher"));
  SSL_CTX_set_min_proto_version(settings, TLS1_VERSION);
  SSL_CTX_set_max_proto_version(settings, TLS1_1_VERSION);
  EXPECT_NE(ping(client_tls_), "");
  EXPECT_TRUE(server_reports("unsupported protocol"));
}

TEST_F(TlsTest, ClosesSilentConnections) {
  options_.handshake_timeout_ms = 50;
  start();
  EXPECT_TRUE(RawSocket::connect(served_->port).is_closed_within(10s));
  EXPECT_TRUE(server_reports("timed out after 50 ms"));
}

TEST_F(TlsTest, StalledHandshakesDoNotKeepOthersOut) {
  options_.handshake_timeout_ms = 600'000;
  options_.max_strangers = 4;
  options_.max_connections = 1;
  start();
  std::deque<RawSocket> stalled;
  for (int i = 0; i < 10; ++i) stalled.push_back(RawSocket::connect(served_->port));
  EXPECT_TRUE(stalled[5].is_closed_within(10s));
  EXPECT_EQ(ping(client_tls_), "");
  EXPECT_FALSE(stalled.back().is_closed_within(1ms));
}

TEST_F(TlsTest, ShedsConnectionsThatWaitedTooLong) {
  std::promise<void> blocked, released;
  options_.handshake_timeout_ms = 600'000;
  options_.admits = [&, is_first = true](const net::Peer&) mutable {
    if (std::exchange(is_first, false)) {
      blocked.set_value();
      released.get_future().wait();
    }
    return true;
  };
  start();

  // Block the acceptor's thread while connections queue. Only the kernel's clock measures their wait.
  auto first = std::async(std::launch::async, [&] { return ping(client_tls_); });
  blocked.get_future().wait();
  std::deque<RawSocket> queued;
  for (int i = 0; i < 20; ++i) queued.push_back(RawSocket::connect(served_->port));
  EXPECT_FALSE(queued.back().is_closed_within(1'200ms));
  released.set_value();

  EXPECT_TRUE(queued.back().is_closed_within(10s));
  EXPECT_FALSE(queued.front().is_closed_within(1ms));
  EXPECT_EQ(first.get(), "");
  EXPECT_EQ(ping(client_tls_), "");
}

TEST_F(TlsTest, ReplacesTheAuthorityWithoutDroppingConnections) {
  start();
  Channel open(served_->io_loop, {.port = served_->port, .tls = client_tls_});
  ASSERT_TRUE(Client(open).ping({}, 20s).ok());
  Authority next;
  const auto trust = [&](const std::string& authorities) {
    Authority::write(authority_.ca_file(), authorities);
    Authority::write(next.ca_file(), authorities);
    ASSERT_TRUE(server_tls_->reload().ok() && client_tls_->reload().ok());
  };
  trust(next.pair().certificate + authority_.pair().certificate);
  const auto new_client = load_tls(next.client("orders"));
  EXPECT_EQ(ping(client_tls_), "");
  EXPECT_EQ(ping(new_client), "");

  next.replace(node_, Authority::node_request());
  trust(next.pair().certificate);
  EXPECT_NE(ping(client_tls_), "");
  EXPECT_EQ(ping(new_client), "");
  EXPECT_TRUE(Client(open).ping({}, 20s).ok());
  EXPECT_EQ(open.stats().connects, 1u);
}

// The server may have executed a call whose record OpenSSL has only begun to send, so it must not be reported as unsent.
TEST_F(TlsTest, CountsAPendingRecordAsSent) {
  std::promise<std::shared_ptr<net::Transport>> accepted;
  options_.tls = server_tls_;
  net::Socket listening = *net::listen_tcp("127.0.0.1", 0);
  const std::uint16_t port = net::local_port(listening);
  const net::Acceptor acceptor(options_, std::move(listening),
                               {.on_accept = [&](const auto& transport) { accepted.set_value(transport); }});

  struct Ignore : net::Stream::Handler {
    void on_data(net::Bytes) override {}
    void on_end(const std::string&) override {}
  } handler;
  net::EventLoop loop;
  std::optional<net::Dialer> dialer;
  std::promise<std::uint64_t> pending;
  loop.post([&] {
    dialer.emplace(loop, net::DialOptions{.endpoint = {"127.0.0.1", port}, .tls = client_tls_},
                   [&](auto dialed) {
                     net::Stream stream(loop, *std::move(dialed), handler);
                     stream.output().assign(32u << 20, 'x');
                     stream.flush();
                     pending.set_value(stream.total_sent() + stream.unsent() - (32u << 20));
                   });
  });
  EXPECT_EQ(pending.get_future().get(), 16u << 10);
  accepted.get_future().wait();
  loop.stop();
}

}  // namespace
}  // namespace vow::rpc
