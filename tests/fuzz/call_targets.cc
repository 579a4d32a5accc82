// Targets for the calls of the client API. In the text formats, a call is its name, a space and a JSON object.
#include <algorithm>
#include <map>

#include "common/base/strings.h"
#include "common/json/json.h"
#include "common/net/message.h"
#include "coordinator/api/calls/call.h"
#include "tests/fuzz/sample_calls.h"
#include "tests/fuzz/target.h"
#include "tests/service/single_node.h"

namespace vow::fuzz {
namespace {

using CallPtr = std::shared_ptr<api::Call>;

// Returns null if the name is unknown or the JSON is malformed.
CallPtr parse_call(std::string_view line) {
  const std::size_t space = std::min(line.find(' '), line.size());
  const auto entry = api::all_calls().find(line.substr(0, space));
  if (entry == api::all_calls().end()) return nullptr;
  const auto object = json::Text::parse_body(line.substr(space));
  return object ? entry->second.from_json(*object, {}) : nullptr;
}

void write_response(const api::Call& call) {
  std::string bytes;
  net::MessageWriter().write(bytes, apache::thrift::protocol::T_REPLY, call.method.name, 1, call);
}

// Returns true if the call is valid. Then rejects it for lack of credentials, which describes it for the audit log.
bool reject_call(api::Call& call) {
  const bool is_valid = call.error() == nullptr;
  const auto check_line = [](const std::string& line) {
    VOW_CHECK(is_printable(line) && json::parse_object(line).ok(), "not one line of JSON: {}", line);
  };
  call.set_caller(api::Authenticator().authenticate({}, std::nullopt),
                  std::make_shared<api::AuditLog>(api::AuditLogOptions{.write = check_line}));
  if (call.is_complete()) write_response(call);
  return is_valid;
}

std::string replace_all(std::string text, std::string_view from, std::string_view to) {
  for (std::size_t i = 0; (i = text.find(from, i)) != std::string::npos; i += to.size())
    text.replace(i, from.size(), to);
  return text;
}

}  // namespace

bool run_thrift_request(std::string_view input) {
  net::MessageReader reader({});
  const auto header = reader.begin({reinterpret_cast<const std::uint8_t*>(input.data()), input.size()});
  const auto entry = header ? api::all_calls().find(header->name) : api::all_calls().end();
  if (entry == api::all_calls().end()) return false;
  api::CallDecoder incoming{entry->second, input.size()};
  return reader.read(incoming).empty() && reject_call(*incoming.call);
}

Inputs thrift_request_seeds() {
  Inputs seeds;
  for (const SampleCall& call : sample_calls()) seeds.push_back(call.thrift_message);
  return seeds;
}

bool run_json_request(std::string_view input) {
  const CallPtr call = parse_call(input);
  return call && reject_call(*call);
}

Inputs json_request_seeds() {
  Inputs seeds;
  for (const SampleCall& call : sample_calls()) seeds.push_back(call.name + " " + call.json);
  return seeds;
}

// Executes one call per line on a leader, and then restarts the node, which replays its log. An empty line advances
// the time. $xid, $session and $lease stand for the latest values in responses.
bool run_call_sequence(std::string_view input) {
  constexpr std::size_t max_lines = 30;
  const std::vector<std::string_view> lines = split_at(input, '\n');
  if (lines.size() > max_lines) return false;
  services::SingleNode node;
  node.drop_peer_messages();
  node.run_until_leader();
  std::map<std::string, std::string> variables;
  const auto remember = [&](const api::Call& call) {
    write_response(call);
    const auto response = json::parse_object(call.error() ? "" : call.response_json());
    for (const std::string name : {"xid", "session", "lease"})
      if (response && (*response)->has(name)) variables["$" + name] = json::print((*response)->get(name));
  };
  for (const std::string_view line : lines) {
    if (line.empty()) {
      node.advance(1'000);
      continue;
    }
    std::string text(line);
    for (const auto& [name, value] : variables) text = replace_all(text, name, value);
    const CallPtr call = parse_call(text);
    if (!call || call->error()) return false;
    call->set_caller(api::Identity::anonymous({}), std::make_shared<api::AuditLog>());
    if (call->is_complete()) continue;
    const auto is_done = std::make_shared<bool>(false);
    call->execute(node.coordinator(), [is_done] { *is_done = true; });
    node.turn();
    if (*is_done) remember(*call);
  }
  node.restart();
  node.advance(100);
  return true;
}

Inputs call_sequence_seeds() {
  const std::string prelude =
      R"(open_session {"process":"p","resources":[{"resource":"db"}],"steps":["hotels/book"],"sagas":["s"]}
open_lease {"process":"p","ttl_ms":1000}
begin_transaction {"timeout_s":2}
)";
  Inputs seeds{
      prelude +
          R"(vote {"xid":$xid,"branch":"a","nonce":1,"resource":"db","vote_kind":"prepared","session":$session}
commit {"xid":$xid,"preparations":[{"branch":"a","nonce":1}]}
poll {"session":$session,"wait_ms":0}
report {"session":$session,"reports":[{"xid":$xid,"preparation":{"branch":"a","nonce":1},"action":"commit","completed":true}]}

show_transaction {"xid":$xid})",
      prelude + R"(commit {"xid":$xid,"preparations":[],"sagas":[{"saga":)" + std::string(sample_saga) +
          R"(}]}
poll {"session":$session,"wait_ms":0}
report {"session":$session,"reports":[{"xid":$xid,"preparation":{"branch":"-0_0","nonce":4},"action":"execute_step","completed":true,"output":{"price":1}}]}
manage_saga {"saga":$xid,"action":"abort","operator_name":"o","reason":"r"}
show_saga {"saga":$xid})",
      prelude + R"(commit {"xid":$xid,"preparations":[],"sagas":[{"saga":{"name":"s"}}]}
add_step {"saga":$xid,"index":0,"step":{"name":"a","value":1},"wait_ms":100}
add_step {"saga":$xid,"index":0,"step":{"name":"a","call":"hotels/book"},"wait_ms":100}
end_saga {"saga":$xid,"steps":1,"result":7}
)",
      R"(open_session {"process":"p","participant":{"application":"a","connection_id":"1","resources":["db"]}}
begin_registered {"timeout_ms":2000,"application":"a"}
register_branch {"xid":$xid,"branch_id":"1","protocol":"at","resource":"db","application":"a","rows":"0123456789abcdef"}
register_branch {"xid":$xid,"branch_id":"2","protocol":"xa","resource":"db","application":"a"}
update_branch {"xid":$xid,"branch_id":"2","phase_one":"failed"}
vote {"xid":$xid,"branch":"a","nonce":1,"resource":"db","vote_kind":"prepared"}
conclude {"xid":$xid,"commit":false}
poll {"session":$session,"wait_ms":0}
report {"session":$session,"reports":[{"xid":$xid,"preparation":{"branch":"-r_0","nonce":1},"action":"rollback","completed":false,"failure":"permanent"}]}
force_branch {"xid":$xid,"branch":"1","committed":false,"operator_name":"o","reason":"r"}

show_transaction {"xid":$xid})",
      prelude + R"(acquire_lock {"lease":$lease,"number":1,"name":"a","shared":true,"xid":$xid}
acquire_lock {"lease":$lease,"number":2,"name":"b"}
acquire_lock {"lease":$lease,"number":3,"name":"a","holding":[2]}
revoke_lock {"name":"b","operator_name":"o","reason":"r"}

list_locks {})"};
  for (const SampleCall& call : sample_calls()) {
    std::string request = replace_all(call.json, fmt::format("\"{}\"", sample_xid), "$xid");
    request = replace_all(request, R"("session":"1")", R"("session":$session)");
    seeds.push_back(prelude + call.name + " " + replace_all(request, R"("lease":1)", R"("lease":$lease)"));
  }
  return seeds;
}

}  // namespace vow::fuzz
