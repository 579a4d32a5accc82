// Every call with an HTTP route is served and accepts all its fields.
#include <map>

#include <fmt/format.h>
#include <gtest/gtest.h>

#include "coordinator/api/calls/openapi.h"
#include "coordinator/api/http/route.h"
#include "tests/api/http/test_server.h"

namespace vow::http {
namespace {

const std::string some_preparation = R"({"branch":"a-1","nonce":1})";
const std::string audit_fields = R"("operator_name":"ann","reason":"disk lost")";

// A request that uses every field and parameter of an operation.
struct Example {
  std::string path;
  std::string body;
};
// NOLINTNEXTLINE(readability-function-size): a table with one entry for each operation
const std::map<std::string, Example>& examples() {
  const std::string x = "/v1/transactions/{xid}";
  const std::string xid = to_string(FakeCoordinator::some_xid());
  static const std::map<std::string, Example> all{
      {"GET /v1/transactions",
       {"/v1/transactions?state=open&resource=db&label=order%3D7&limit=5&unfinished=true&after=" + xid, ""}},
      {"POST /v1/transactions", {"/v1/transactions", R"({"timeout_s":30})"}},
      {"GET " + x, {transaction(), ""}},
      {"POST " + x + "/votes",
       {transaction("/votes"),
        R"({"branch":"a","nonce":1,"resource":"db","vote_kind":"prepared","session":2,"enlistment":3,)"
        R"("is_stateless":true,"table_id":7,"error":{"code":"VOW-5023","message":"m"}})"}},
      {"POST " + x + "/enlistments",
       {transaction("/enlistments"),
        R"({"branch":"a","resource":"db","session":2,"enlistment":3,"nonce":1})"}},
      {"POST " + x + "/commit",
       {transaction("/commit"),
        R"({"preparations":[)" + some_preparation +
            R"(],"wait_finished_ms":1,"sagas":[{"saga":{"name":"trip"})" +
            R"(,"input":7,"labels":["a=b"],"timeout_ms":9}],"name":"order","labels":["order=7"],"traceparent":"t","step":{"xid":")" +
            xid + R"(","branch":"-0_1","compensation":true,"output":{"room":7}},"votes":[{"xid":")" + xid +
            R"(","branch":"a","nonce":1,"resource":"db","vote_kind":"prepared","session":2,"enlistment":3}]})"}},
      {"POST " + x + "/rollback",
       {transaction("/rollback"),
        R"({"wait_finished_ms":1,"name":"order","reason":"w","labels":["order=7"],"traceparent":"t"})"}},
      {"GET " + x + "/outcome", {transaction("/outcome?branch=a&nonce=1"), ""}},
      {"POST /v1/completions", {"/v1/completions", R"({"xids":[")" + xid + R"("]})"}},
      {"POST " + x + "/retry", {transaction("/retry"), "{" + audit_fields + "}"}},
      {"POST " + x + "/branches/{branch}/force",
       {transaction("/branches/a/force"), R"({"committed":true,)" + audit_fields + "}"}},
      {"POST " + x + "/force-outcome",
       {transaction("/force-outcome"),
        R"({"committed":true,"preparations":[)" + some_preparation + "]," + audit_fields + "}"}},
      {"POST /v1/registered",
       {"/v1/registered", R"({"timeout_ms":1500,"name":"order","application":"shop"})"}},
      {"GET /v1/registered/{xid}", {"/v1/registered/" + xid, ""}},
      {"POST /v1/registered/{xid}/branches",
       {"/v1/registered/" + xid + "/branches",
        R"({"branch_id":"7","protocol":"at","resource":"db","application":"shop","connection_id":"3","data":"d",)"
        R"("rows":"0123456789abcdef","row_summary":"t:1","may_wait":false})"}},
      {"POST /v1/registered/{xid}/branches/{branch_id}",
       {"/v1/registered/" + xid + "/branches/7", R"({"data":"d","phase_one":"failed"})"}},
      {"POST /v1/registered/{xid}/conclude",
       {"/v1/registered/" + xid + "/conclude", R"({"commit":true,"wait_finished_ms":1})"}},
      {"POST /v1/rows/query",
       {"/v1/rows/query", R"({"resource":"db","rows":"0123456789abcdef","xid":")" + xid + "\"}"}},
      {"GET /v1/undo-retention", {"/v1/undo-retention", ""}},
      {"POST /v1/holds",
       {"/v1/holds", R"({"resources":["a","b"],"limit_ms":1500,"wait_ms":1,"allow_unknown":true})"}},
      {"DELETE /v1/holds/{hold}", {"/v1/holds/7.93f1c2d04b7e55a1", ""}},
      {"GET /v1/recovery", {"/v1/recovery", ""}},
      {"GET /v1/recovery/forced-outcomes", {"/v1/recovery/forced-outcomes?limit=3&after=" + xid, ""}},
      {"POST /v1/backup/record", {"/v1/backup/record", "{" + audit_fields + "}"}},
      {"POST /v1/recovery/finish",
       {"/v1/recovery/finish", R"({"holders_stopped":true,)" + audit_fields + "}"}},
      {"POST /v1/backup/snapshots", {"/v1/backup/snapshots", "{" + audit_fields + "}"}},
      {"GET /v1/backup/snapshots/{snapshot}", {"/v1/backup/snapshots/1-1?offset=1", ""}},
      {"GET /v1/sessions", {"/v1/sessions", ""}},
      {"POST /v1/sessions",
       {"/v1/sessions",
        R"({"process":"p","resources":[{"resource":"db","weight":2},{"resource":"b"}],"steps":["b/c"],"sagas":["t"],)"
        R"("participant":{"application":"shop","connection_id":"3","resources":["db"]},)"
        R"("is_agent":false,"is_optional":false,"is_stateless":false,"superseded_incarnations":[7],)"
        R"("known_epoch":{"incarnation":1,"term":1,"epoch":1}})"}},
      {"DELETE /v1/sessions/{session}", {"/v1/sessions/1", ""}},
      {"POST /v1/sessions/{session}/poll",
       {"/v1/sessions/1/poll", R"({"max_commands":1,"wait_ms":1,"drained":true})"}},
      {"POST /v1/sessions/{session}/reports",
       {"/v1/sessions/1/reports",
        R"({"reports":[{"xid":")" + xid + R"(","preparation":)" + some_preparation +
            R"(,"action":"commit","completed":false,"error":"e","reassign":true,"refused":true,"output":{"a":1}}]})"}},
      {"POST /v1/sessions/{session}/waits",
       {"/v1/sessions/1/waits",
        R"({"waits":[{"xid":")" + xid +
            R"(","start_time_ms":1,"held_resources":["a","b"],"awaited_resource":"c"}]})"}},
      {"POST /v1/reconcile",
       {"/v1/reconcile",
        R"({"resource":"r","process":"p","branches":[{"name":"n","state":"in_use","age_ms":1}],)"
        R"("page":1,"has_more":true,"error":"e","min_age_ms":1,"interval_ms":1,"write_error":"w","table_id":-1,)"
        R"("outbox_conflict":"c","is_stateless":false,)"
        R"("is_agent":true,"lacks_commits":true,"binlog":{"working_tables":"t","readers":"r"},)"
        R"("outbox":{"messages":2,"oldest_ms":1,"blocked":1,"blocked_id":"i","blocked_topic":"t","error":"e"}})"}},
      {"GET /v1/history",
       {"/v1/history?id=" + xid +
            "&kind=saga&name=n&state=completed&resource=db&text=t&label=order%3D7&key=k&since_ms=1&until_ms="
            "2&limit=3",
        ""}},
      {"GET /v1/sagas",
       {"/v1/sagas?state=completed&name=trip&label=order%3D7&key=k&limit=3&unfinished=true&after=" + xid,
        ""}},
      {"POST /v1/sagas",
       {"/v1/sagas",
        R"({"saga":"trip","input":7,"key":"k","wait_ms":1,"labels":["order=7"],"timeout_ms":9,"generated_key":true,)"
        R"("traceparent":"t"})"}},
      {"POST /v1/sagas/{saga}/signals/{signal}",
       {"/v1/sagas/" + xid + "/signals/approval", R"({"body":{"a":1}})"}},
      {"POST /v1/signals",
       {"/v1/signals",
        R"({"saga_name":"trip","key":"k","signal":"approval","body":7,"principal":"cert:a"})"}},
      {"POST /v1/sagas/{saga}/steps",
       {"/v1/sagas/" + xid + "/steps", R"({"index":0,"step":{"name":"a","value":7},"wait_ms":1})"}},
      {"POST /v1/sagas/{saga}/end",
       {"/v1/sagas/" + xid + "/end", R"({"steps":1,"result":7,"error":"w","retryable":true})"}},
      {"GET /v1/sagas/{saga}/end", {"/v1/sagas/" + xid + "/end?wait_ms=1", ""}},
      {"GET /v1/sagas/{saga}", {"/v1/sagas/" + xid + ".1", ""}},
      {"POST /v1/sagas/{saga}/actions",
       {"/v1/sagas/" + xid + "/actions",
        R"({"action":"skip","step":"a","output":{"b":null},"compensated":false,"pivot_not_committed":true,)" +
            audit_fields + "}"}},
      {"POST /v1/leases", {"/v1/leases", R"({"process":"p","ttl_ms":500})"}},
      {"POST /v1/leases/{lease}/renew", {"/v1/leases/1/renew", ""}},
      {"DELETE /v1/leases/{lease}", {"/v1/leases/1", ""}},
      {"POST /v1/leases/{lease}/locks/{number}",
       {"/v1/leases/1/locks/2",
        R"({"name":"a/b","shared":true,"queue":false,"wait_ms":1,"holding":[1],"xid":")" + xid +
            R"(","owner":"o","note":"n"})"}},
      {"DELETE /v1/leases/{lease}/locks/{number}", {"/v1/leases/1/locks/2", ""}},
      {"GET /v1/locks", {"/v1/locks?prefix=a&limit=3&after=ab", ""}},
      {"POST /v1/locks/revoke", {"/v1/locks/revoke", R"({"name":"a/b","token":7,)" + audit_fields + "}"}},
      {"GET /v1/status", {"/v1/status?after=1f&wait_ms=1", ""}},
      {"GET /v1/samples", {"/v1/samples?since_ms=1", ""}},
      {"GET /v1/resources", {"/v1/resources", ""}},
      {"POST /v1/resources/{resource}/retire",
       {"/v1/resources/eu%2Forders/retire", "{" + audit_fields + "}"}},
      {"POST /v1/resources/{resource}/adopt",
       {"/v1/resources/r/adopt",
        R"({"expected":{},"found":{"table_id":7,"position":1},"dry_run":true,)" + audit_fields + "}"}},
      {"POST /v1/resources/{resource}/acknowledge",
       {"/v1/resources/r/acknowledge", "{" + audit_fields + "}"}},
      {"POST /v1/check-database",
       {"/v1/check-database",
        R"({"resource":"r","process":"p","expected":{},"found":{"table_id":-1},"role":"a","is_superuser":true,)"
        R"("is_stateless":true,"is_agent":true,"stored":{},"was_accepted":true})"}},
      {"GET /v1/cluster", {"/v1/cluster", ""}},
      {"GET /v1/cluster/versions", {"/v1/cluster/versions", ""}},
      {"POST /v1/cluster/members",
       {"/v1/cluster/members", R"({"node":"44","peer":"h:1",)" + audit_fields + "}"}},
      {"POST /v1/cluster/init", {"/v1/cluster/init", "{" + audit_fields + "}"}},
      {"POST /v1/cluster/drain", {"/v1/cluster/drain", "{" + audit_fields + "}"}},
      {"POST /v1/cluster/activate", {"/v1/cluster/activate", "{" + audit_fields + "}"}},
      {"POST /v1/cluster/finalize", {"/v1/cluster/finalize", "{" + audit_fields + "}"}},
      {"POST /v1/cluster/declared-members",
       {"/v1/cluster/declared-members", R"({"voters":["h:1"],"standbys":["h:2"],)" + audit_fields + "}"}},
      {"POST /v1/cluster/transfer-leadership",
       {"/v1/cluster/transfer-leadership", R"({"node":"43",)" + audit_fields + "}"}},
      {"POST " + x + "/admin-rollback", {transaction("/admin-rollback"), "{" + audit_fields + "}"}},
      {"GET /v1/caller", {"/v1/caller", ""}},
      {"GET /v1/grants", {"/v1/grants", ""}},
      {"POST /v1/grants",
       {"/v1/grants",
        R"({"principal":"cert:a","roles":["viewer"],"serves":["a"],"uses":["b*"],"managed":true,)" +
            audit_fields + "}"}},
      {"POST /v1/grants/remove", {"/v1/grants/remove", R"({"principal":"cert:a",)" + audit_fields + "}"}},
      {"GET /v1/tokens", {"/v1/tokens", ""}},
      {"POST /v1/tokens", {"/v1/tokens", R"({"name":"ci","ttl_s":60,)" + audit_fields + "}"}},
      {"DELETE /v1/tokens/{id}", {"/v1/tokens/0a", "{" + audit_fields + "}"}},
  };
  return all;
}

TEST(Routes, AcceptAllFields) {
  TestServer server;
  server.run_on_loop([](FakeCoordinator& coordinator) {
    coordinator.on_show = [](const auto& xid) {
      services::TransactionInfo info;
      info.xid = to_string(xid);
      return std::optional(info);
    };
  });
  std::size_t offered = 0;
  for (const auto& [name, entry] : api::all_calls()) {
    const api::Method& method = entry.method;
    if (method.verb.empty()) continue;
    ++offered;
    const std::string operation = fmt::format("{} {}", method.verb, method.path);
    ASSERT_TRUE(examples().contains(operation)) << "missing example for " << operation;
    const Example& example = examples().at(operation);
    for (const api::Field& field : method.request_fields) {
      const bool is_present = (example.path + operation + example.body).find(field.name) != std::string::npos;
      EXPECT_TRUE(is_present || field.is_post_only) << operation << ": the example has no " << field.name;
    }
    const Reply reply = call(server.port(), std::string(method.verb), example.path, example.body);
    EXPECT_EQ(reply.status, 200) << operation << ": " << reply.body;
  }
  EXPECT_EQ(offered, examples().size());
}

TEST(Routes, ServeOpenApiDocument) {
  TestServer server;
  EXPECT_EQ(server.get("/v1/openapi.json").body, api::openapi);
}

}  // namespace
}  // namespace vow::http
