// Targets for byte streams. The first byte of an input determines how the remainder is split into reads, which
// must not affect the result.
#include <algorithm>

#include <openssl/sha.h>

#include "common/base/random.h"
#include "common/json/json.h"
#include "common/net/frame_reader.h"
#include "coordinator/api/http/request_parser.h"
#include "coordinator/api/http/router.h"
#include "coordinator/api/seata/requests.h"
#include "tests/fuzz/sample_calls.h"
#include "tests/fuzz/target.h"
#include "tests/support/seata_frames.h"

namespace vow::fuzz {
namespace {

constexpr std::uint32_t max_message_bytes = 64u << 20;  // above the fuzzer's allocation limit

std::vector<std::string_view> split_reads(std::string_view input) {
  const auto seed = static_cast<std::uint8_t>(input.front());
  Random random(seed);
  std::vector<std::string_view> reads;
  for (input.remove_prefix(1); !input.empty(); input.remove_prefix(reads.back().size()))
    reads.push_back(input.substr(0, random.between(1, seed + 1u)));
  return reads;
}

struct Frames {
  Inputs messages;
  net::FrameReader::Status status = net::FrameReader::Status::ok;
  bool operator==(const Frames&) const = default;
};

Frames read_frames(const std::vector<std::string_view>& reads, bool pauses,
                   const net::FrameFormat& format = {}) {
  using Status = net::FrameReader::Status;
  net::FrameReader reader(max_message_bytes, format);
  Frames frames;
  const auto on_frame = [&](net::Bytes message) {
    frames.messages.emplace_back(message.begin(), message.end());
    return !pauses || message.front() % 2 == 0;
  };
  for (const std::string_view bytes : reads) {
    frames.status =
        reader.feed({reinterpret_cast<const std::uint8_t*>(bytes.data()), bytes.size()}, on_frame);
    while (frames.status == Status::stopped) frames.status = reader.feed({}, on_frame);
    if (frames.status != Status::ok) break;
  }
  return frames;
}

// Returns the requests of a connection. The last one is an error if the stream is malformed or truncated.
std::vector<http::ParseResult> read_requests(const std::vector<std::string_view>& reads) {
  http::RequestParser parser(max_message_bytes);
  std::vector<http::ParseResult> results;
  for (const std::string_view bytes : reads) {
    parser.feed(bytes);
    while (auto result = parser.next()) {
      results.push_back(*std::move(result));
      if (!results.back().keep_alive) return results;
    }
  }
  if (auto error = parser.on_eof()) results.push_back(*std::move(error));
  return results;
}

// A request with several errors may be rejected for any of them.
bool is_same_request(const http::ParseResult& a, const http::ParseResult& b) {
  if (!a.request || !b.request) return !a.request && !b.request;
  const auto fields = [](const http::ParseResult& r) {
    return std::tie(r.request->method, r.request->target, r.request->headers, r.request->body, r.version,
                    r.keep_alive);
  };
  return fields(a) == fields(b);
}

// Returns false if the frame or one of its requests is rejected.
bool translate_seata_frame(std::string_view bytes) {
  using seata::Type;
  const auto frame = seata::decode(bytes);
  if (!frame) return false;
  std::vector<seata::Response> rejections;
  for (const seata::Message& message : frame->messages) {
    if (message.type >= Type::register_initiator || message.type == Type::commit_branch_result ||
        message.type == Type::rollback_branch_result)
      continue;
    const auto request = seata::to_request(message, {.branch_id = 1, .max_rows = 100});
    if (request) continue;
    VOW_CHECK(message.type != Type::commit || request.error().status == seata::GlobalStatus::finished,
              "the client would take a rejected commit for a success");
    rejections.push_back(request.error());
  }
  if (rejections.empty()) return true;
  const std::string encoded = seata::encode_responses(frame->id, frame->batching, rejections);
  VOW_CHECK(seata::frame_size(reinterpret_cast<const std::uint8_t*>(encoded.data())) == encoded.size(),
            "the length of a response is wrong");
  return false;
}

const std::string sample_token = "vow_0123456789abcdef_secret";

// A router whose loop has a full queue, so that a valid call ends with status 503.
class BusyRouter final : private services::Loop {
 public:
  BusyRouter() {
    access::Roles roles = 0;
    for (const access::Role role : access::all_roles) roles |= bit(role);
    std::string hash(SHA256_DIGEST_LENGTH, '\0');
    SHA256(reinterpret_cast<const unsigned char*>(sample_token.data()), sample_token.size(),
           reinterpret_cast<unsigned char*>(hash.data()));
    const auto table = std::make_shared<access::AccessTable>();
    (void)table->apply(access::Token{sample_token.substr(4, 16), "token:a", hash});
    for (const char* principal : {"cert:a", "token:a"}) (void)table->apply(access::Grant{principal, roles});
    const auto authenticator = std::make_shared<api::Authenticator>();
    authenticator->publish(table);
    options_.authenticator = authenticator;
  }
  http::Response respond(http::Request request) {
    request.peer = {.address = "10.0.0.7:1", .certificate_name = "a", .is_node = true};
    http::RouteLabels labels;
    return std::get<http::Response>(router_.dispatch(request, router_.identify(request), {}, labels));
  }

 private:
  bool post(std::function<void(services::Coordinator&)>) override { return false; }
  void on_iteration_end(std::function<void()>) override {}

  http::Options options_;
  http::ConnectionCounts counts_{.open = 1, .in_progress = 1};
  http::Router router_{options_, *this, counts_};
};

std::string sample_http_request(const api::Method& method, const std::string& json_text) {
  json::Object fields = *json::parse_object(json_text);
  std::string path(method.path);
  for (const std::string& name : fields->getNames()) {
    const std::size_t position = path.find("{" + name + "}");
    if (position == std::string::npos) continue;
    path.replace(position, name.size() + 2, fields->get(name).toString());
    fields->remove(name);
  }
  const bool needs_post = std::ranges::any_of(method.request_fields, &api::Field::is_post_only);
  const std::string body = json::print(fields);
  return fmt::format("{} {} HTTP/1.1\r\nHost: localhost\r\nContent-Length: {}\r\n\r\n{}",
                     needs_post ? "POST" : method.verb, path, body.size(), body);
}

}  // namespace

bool run_frame(std::string_view input) {
  if (input.empty()) return false;
  const Frames frames = read_frames({input.substr(1)}, false);
  VOW_CHECK(frames == read_frames(split_reads(input), true), "the frames depend on the split");
  std::string written;
  for (const std::string& message : frames.messages) {
    const std::size_t begin = net::begin_frame(written);
    net::end_frame(written.append(message), begin);
  }
  VOW_CHECK(input.substr(1).starts_with(written), "the frames differ from the input");
  return written == input.substr(1);
}

Inputs frame_seeds() {
  std::string stream = "\x05";
  for (const char* message : {"a", "bc", "a longer message"}) {
    const std::size_t begin = net::begin_frame(stream);
    net::end_frame(stream.append(message), begin);
  }
  return {stream};
}

bool run_seata_stream(std::string_view input) {
  if (input.empty()) return false;
  const net::FrameFormat format{seata::frame_prefix_bytes, seata::frame_size};
  const Frames frames = read_frames({input.substr(1)}, false, format);
  VOW_CHECK(frames == read_frames(split_reads(input), true, format), "the frames depend on the split");
  bool is_accepted = !frames.messages.empty();
  for (const std::string& frame : frames.messages) is_accepted = translate_seata_frame(frame) && is_accepted;
  return is_accepted;
}

Inputs seata_stream_seeds() {
  namespace client = seata_client;
  namespace body = client::body;
  const std::string xid(txn::Xid::text_size, '1');
  const client::Branch branch{.rows = "account:1,2;stock:a_b", .data = "{}"};
  const std::vector<std::string> batch{body::register_branch(xid, branch), body::status(xid)};
  Inputs seeds{'\x05' + client::encode({.kind = client::Kind::heartbeat})};
  for (const std::string& message :
       {body::register_initiator("orders", "vgroup=default\n"), body::register_participant("orders", "a,b"),
        body::begin(), body::commit(xid), body::rollback(xid), body::lock_query("", branch),
        body::report(xid, 1, client::branch_status::failed, "{}"), body::batch(batch),
        body::batch(batch, {1, 2}),
        body::phase_two_result({.type = client::message_type::commit_branch, .xid = xid},
                               client::branch_status::committed)})
    seeds.push_back('\x09' + client::encode({.body = message}));
  return seeds;
}

// Covers the parser, the router, the headers for credentials and tracing, and the validation of the call.
bool run_http_request(std::string_view input) {
  if (input.empty()) return false;
  const std::vector<http::ParseResult> results = read_requests({input.substr(1)});
  VOW_CHECK(std::ranges::equal(results, read_requests(split_reads(input)), is_same_request),
            "the requests depend on the split");
  static BusyRouter router;
  bool is_accepted = !results.empty();
  for (const http::ParseResult& result : results) {
    const http::Response response = result.request ? router.respond(*result.request) : result.error;
    VOW_CHECK(response.status != 500, "{}", response.body);
    if (response.status != 200 && response.type == "application/json")
      VOW_CHECK(json::parse_object(response.body).ok(), "the error is not JSON: {}", response.body);
    is_accepted = is_accepted && (response.status == 200 || response.status == 503);
  }
  return is_accepted;
}

Inputs http_request_seeds() {
  Inputs seeds{
      // NOLINTNEXTLINE(bugprone-suspicious-missing-comma): one seed
      "\x03GET /v1/locks?prefix=a%2Fb+c&limit=5 HTTP/1.1\r\nHost: [::1]:7480\r\n"
      "traceparent: 00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01\r\ntracestate: a=b\r\n\r\n"
      "\r\nHEAD /console/main.js HTTP/1.0\r\nHost: 127.0.0.1\r\nConnection: keep-alive\r\n\r\n",
      "\x07POST /v1/transactions HTTP/1.1\r\nHost: localhost:1\r\nOrigin: https://localhost:1\r\n"
      "Expect: 100-continue\r\nTransfer-Encoding: chunked\r\n\r\n"
      "5;a=\"b\"\r\n{\"tim\r\nA\r\neout_s\":1}\r\n0\r\n\r\n",
      "\x10GET /v1/locks HTTP/1.1\r\nHost: localhost\r\nVow-Principal: cert:a\r\nVow-Token-Id:\r\n"
      "Vow-Client-Address: 10.0.0.8:1\r\n\r\n",
      "\x10GET /livez HTTP/1.1\r\nHost: a\r\n\r\n",
      "\x10POST /console/login HTTP/1.1\r\nHost: localhost\r\nAuthorization: Bearer " + sample_token +
          "\r\n\r\n",
      "\x10GET /metrics HTTP/1.1\r\nHost: localhost\r\nCookie: a=b; __Host-vow_token=" + sample_token +
          "\r\n\r\n"};
  for (const SampleCall& call : sample_calls()) {
    const api::Method& method = api::all_calls().at(call.name).method;
    if (!method.verb.empty()) seeds.push_back('\x20' + sample_http_request(method, call.json));
  }
  return seeds;
}

}  // namespace vow::fuzz
