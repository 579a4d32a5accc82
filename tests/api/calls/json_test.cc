#include "coordinator/api/calls/json.h"

#include <gtest/gtest.h>

namespace vow::api {
namespace {

template <class T>
T read(const std::string& text) {
  T value;
  ValidationError error;
  EXPECT_TRUE(from_json({}, *json::parse_object(text), value, error)) << error.text();
  return value;
}

template <class T>
std::string validation_error(const std::string& text) {
  T value;
  ValidationError error;
  (void)(from_json({}, *json::parse_object(text), value, error) && is_within_limits({}, value, error));
  return error.text();
}

TEST(Json, RoundTripsNestedStructs) {
  wire::TransactionInfo info;
  info.xid = "x";
  info.branches.resize(2);
  info.branches[1].branch = "b";
  info.forced.resize(1);
  wire::ListTransactionsResponse list;
  list.transactions = {info, info};
  EXPECT_EQ(read<wire::ListTransactionsResponse>(to_json(list)), list);
}

TEST(Json, RejectsLongListBeforeConvertingIt) {
  std::string zeros = "0";
  for (std::size_t i = 0; i < max_request_children; ++i) zeros += ",0";
  const auto body = json::parse_object(R"({"xid": "x", "preparations": [)" + zeros + "]}", 1);

  wire::CommitRequest request;
  ValidationError error;
  EXPECT_FALSE(from_json({}, *body, request, error));
  EXPECT_EQ(error.text(),
            "preparations: expected a list of at most 10000 elements, got 10001 elements, which exceeds the "
            "limit of 10000");
  EXPECT_FALSE(json::parse_object(R"({"a": 1, "b": 2})", 1, /*max_children=*/1).ok());
}

TEST(Json, OmitsUnsetOptionalFields) {
  wire::MemberInfo member;
  member.node = "1";
  EXPECT_EQ(to_json(member), R"({"node":"1","role":"","peer":"","client":"","http":"","name":""})");
  member.__set_active(true);
  EXPECT_EQ(to_json(member),
            R"({"node":"1","role":"","peer":"","client":"","http":"","active":true,"name":""})");
}

TEST(Json, EncodesLargeNumbersAsStrings) {
  wire::Enlistment enlistment;
  enlistment.session = 5;
  enlistment.enlistment = -1;
  const std::string json =
      R"({"xid":"","branch":"","resource":"","session":"5","enlistment":"18446744073709551615"})";
  EXPECT_EQ(to_json(enlistment), json);
  EXPECT_EQ(read<wire::Enlistment>(json), enlistment);
}

TEST(Json, PassesValuesThroughUnchanged) {
  const std::string value =
      R"({"z":1.000000000000000001,"a":[18446744073709551616,-0,1E400,"\u00e4"],"z":null})";
  wire::CommitRequest request;
  ValidationError error;
  const auto body =
      json::parse_object(R"({"xid":"x","preparations":[],"sagas":[{"saga":"s","input": )" + value + "}]}", 1);
  ASSERT_TRUE(from_json({}, *body, request, error)) << error.text();
  EXPECT_EQ(request.sagas.at(0).input, value);
  EXPECT_NE(to_json(request).find(value), std::string::npos);
}

TEST(Json, RejectsDuplicateFieldsInNestedStructs) {
  wire::CommitRequest request;
  ValidationError error;
  EXPECT_FALSE(
      from_json({}, *json::parse_object(R"({"xid":"x","preparations":[],"sagas":[{"saga":1,"saga":2}]})", 1),
                request, error));
  EXPECT_EQ(error.text(), R"(sagas[0]: duplicate field "saga")");
}

TEST(Json, EncodesUnknownEnumeratorAsNumber) {
  wire::TransactionResponse answer;
  answer.reason = static_cast<wire::Reason::type>(63);
  EXPECT_EQ(to_json(answer), R"({"verdict":"unknown","reason":63,"unfinished":0})");
}

TEST(Json, ErrorsIncludeFieldPath) {
  const auto error_for = [](const std::string& resources) {
    return validation_error<wire::OpenSessionRequest>(R"({"process":"p","resources":)" + resources + "}");
  };
  EXPECT_EQ(error_for(R"([{"resource":"a"}])"), "");
  EXPECT_EQ(error_for("5"), "resources: expected a list of at most 10000 elements, got 5");
  EXPECT_EQ(error_for(R"([{"resource":"a"},null])"), "resources[1]: expected an object, got null");
  EXPECT_EQ(error_for(R"([{"resource":"a","weight":0}])"),
            "resources[0].weight: expected an integer from 1 to 1000000, got 0");
  EXPECT_EQ(error_for(R"([{"resource":"a","weight":4294967297}])"),
            "resources[0].weight: expected an integer from 1 to 1000000, got 4294967297");
}

TEST(Json, ValidatesListElements) {
  const auto error_for = [](const std::string& steps) {
    return validation_error<wire::OpenSessionRequest>(R"({"process":"p","steps":)" + steps + "}");
  };
  EXPECT_EQ(error_for("[]"), "");
  EXPECT_EQ(error_for(R"(["a",""])"),
            R"(steps[1]: expected a name of 1 to 1000 bytes without control characters, got "")");
}

}  // namespace
}  // namespace vow::api
