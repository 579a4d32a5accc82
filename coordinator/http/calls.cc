// From a request to a call of the interface, and from its answer to a response.
#include <fmt/format.h>

#include "coordinator/base/text.h"
#include "coordinator/calls/json.h"
#include "coordinator/http/route.h"
#include "coordinator/http/sender.h"
#include "coordinator/json/json.h"

namespace vow::http {
namespace {

using Code = dispatch::Problem::Code;
using Call = std::shared_ptr<calls::Call>;

// The fields of the body, together with those in the path and the query. The error is a sentence.
Result<Poco::JSON::Object::Ptr, std::string> fields_of(const RequestContext& context) {
  auto parsed = json::parse_object(context.request.body);
  if (!parsed) return parsed;
  for (const auto& [name, text] : context.parameters) {
    if ((*parsed)->has(name)) return Failure{fmt::format("{}: expected it once, got it twice", quoted(name))};
    const calls::Field* field = context.route.call->method.takes->find(name);
    const bool is_in_path = context.route.pattern.find("{" + name + "}") != std::string::npos;
    if (field != nullptr && !is_in_path && context.route.verb != "GET")
      return Failure{fmt::format("{}: expected it in the body, got it in the query", quoted(name))};
    (*parsed)->set(name, field == nullptr ? Poco::Dynamic::Var(text) : calls::value_in_address(*field, text));
  }
  return parsed;
}

Result<Call, std::string> read(const RequestContext& context) {
  const auto fields = fields_of(context);
  if (!fields) return Failure{fields.error()};
  const calls::Entry& entry = *context.route.call;
  calls::JsonReader reader(*entry.method.takes, *fields);
  try {
    return entry.read(entry.method, reader, calls::Form::alone);
  } catch (const apache::thrift::TException& wrong) {
    return Failure{std::string(wrong.what())};
  }
}

std::chrono::milliseconds patience(const RequestContext& context, const calls::Call& call) {
  const bool is_act = !call.act().empty();
  return std::chrono::milliseconds(is_act ? context.options.act_ms_max : context.options.answer_ms_max) +
         call.wait();
}

Response refuse_no_answer(NoAnswer reason, bool is_harmless_again) {
  const std::string why =
      reason == NoAnswer::stopping ? "this node is being stopped" : "this node did not answer in time";
  if (is_harmless_again) return refuse(Code::not_ready, why + ": try again, or ask another node");
  return refuse(Code::unknown,
                why + "; it may yet carry the request out, or may have done so: ask again what became of it");
}

Response response_to(const calls::Call& call) {
  if (const auto problem = call.problem()) return refuse(*problem);
  Response response;
  calls::JsonWriter writer(*call.method().answers, response.body);
  call.write_answer(writer);
  response.body += "\n";
  return response;
}

// A call that names another member in the header Vow-Member, by its id or as "leader", is passed on to it. So a browser
// that reaches one node, through a tunnel or a container's port, can ask all of them.
struct Relay {
  // Called on the loop. False: this node is meant, or knows of no leader, and answers by itself.
  static bool pass_on(const std::shared_ptr<Relay>& relay, const dispatch::Coordinator& from,
                      const std::function<void()>& done) {
    const NodeId to = relay->member == "leader" ? from.node().raft().leadership().leader
                                                : NodeId(*parse_number(relay->member));
    if (to.is_zero() || to == from.node().self()) return false;
    const auto members = from.members();
    const auto known = members.find(to);
    const auto own = members.find(from.node().self());
    if (known == members.end() || !is_plain_address(known->second.http) ||
        (own != members.end() && own->second.http == known->second.http)) {
      relay->response =
          refuse(Code::not_ready, fmt::format("this node knows no HTTP address of node {}: each member needs "
                                              "an http.advertise at which the others reach it",
                                              to_string(to)));
      done();
      return true;
    }
    relay->request.url.insert(0, "http://" + known->second.http);
    relay->sender->send(relay->request, [relay, done](Result<Sender::Received, std::string> received) {
      relay->take(std::move(received));
      done();
    });
    return true;
  }
  void take(Result<Sender::Received, std::string> received) {
    if (!received) {
      const bool only_reads = request.method == "GET";
      response = refuse(only_reads ? Code::not_ready : Code::unknown,
                        fmt::format("the member did not answer{}: {}",
                                    only_reads ? "" : ", and may or may not have done it", received.error()));
    } else if (received->body.empty()) {
      response = refuse(Code::invalid,
                        "the member's answer is too long to be passed on: ask for less, or ask it directly");
    } else {
      response.emplace();
      response->status = received->status;
      response->body = std::move(received->body);
    }
  }

  Sender* sender = nullptr;
  std::string member;
  Sender::Outgoing request;
  std::optional<Response> response{};
};

// Null: the request names no member. The error is a sentence.
Result<std::shared_ptr<Relay>, std::string> relay_for(const RequestContext& context,
                                                      std::chrono::milliseconds wait) {
  const Request& request = context.request;
  if (request.member.empty()) return std::shared_ptr<Relay>();
  if (request.member != "leader" && parse_number(request.member).value_or(0) == 0)
    return Failure{
        fmt::format("Vow-Member: expected a node's id or \"leader\", got {}", quoted(request.member))};
  if (context.route.call->method.role != "operator" || context.options.to_members == nullptr)
    return Failure{
        std::string("Vow-Member: only the calls of operators are passed on; ask that member directly")};
  return std::make_shared<Relay>(
      Relay{.sender = context.options.to_members,
            .member = request.member,
            .request = {.method = context.route.verb,
                        .url = request.target,
                        .headers = {{"content-type", "application/json"}},
                        .body = request.body,
                        .timeout = wait,
                        .response_bytes_max = 8u << 20,
                        // Those who only look leave room for those who act.
                        .at_once_max = context.route.verb == "GET" ? 128u : 160u}});
}

}  // namespace

Answer carry_out(const RequestContext& context) {
  const auto read_call = read(context);
  if (!read_call) return refuse(Code::invalid, read_call.error());
  const Call call = *read_call;
  if (call->is_answered()) return response_to(*call);
  // Once the call is posted, it belongs to the loop. So what is needed from it is read before.
  const std::string act = call->act();
  const std::chrono::milliseconds wait = patience(context, *call);
  const auto named = relay_for(context, wait);
  if (!named) return refuse(Code::invalid, named.error());
  const std::shared_ptr<Relay>& relay = *named;
  const bool is_taken =
      context.loop.post([call, relay, done = context.done](dispatch::Coordinator& coordinator) {
        if (!relay || !Relay::pass_on(relay, coordinator, done)) call->carry_out(coordinator, done);
      });
  if (!is_taken) {
    return refuse(Code::overloaded,
                  "too many requests wait for this node; this one was not carried out: try again later");
  }
  const auto note = [&log = context.options.on_operator_act, act](const std::string& came_to) {
    if (!act.empty()) log(act + ": " + came_to);
  };
  return DeferredResponse{.patience = wait,
                          .answer =
                              [call, relay, note] {
                                if (relay && relay->response) return *std::move(relay->response);
                                note(came_to(*call));
                                return response_to(*call);
                              },
                          .otherwise =
                              [&method = call->method(), note](NoAnswer why) {
                                note("no answer in time");
                                return refuse_no_answer(why, method.is_harmless_again);
                              }};
}

}  // namespace vow::http
