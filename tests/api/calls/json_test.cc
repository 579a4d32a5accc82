#include "coordinator/api/calls/json.h"

#include <gtest/gtest.h>

namespace vow::api {
namespace {

template <class T>
T read(const std::string& text) {
  T value;
  ValidationError error;
  EXPECT_TRUE(from_json(*json::Text::parse_body(text), value, error)) << error.text();
  return value;
}

template <class T>
std::string validation_error(const std::string& text) {
  T value;
  ValidationError error;
  (void)(from_json(*json::Text::parse_body(text), value, error) && is_within_limits({}, value, error));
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
  const auto error_for = [](int count) {
    std::string zeros = "0";
    for (int i = 1; i < count; ++i) zeros += ",0";
    return validation_error<wire::CommitRequest>(R"({"xid":")" + std::string(40, '0') +
                                                 R"(","preparations":[)" + zeros + "]}");
  };

  EXPECT_EQ(error_for(10'000), "preparations[0]: expected an object, got 0");
  EXPECT_EQ(error_for(10'001), "preparations: expected a list of at most 10000 elements, got 10001 elements");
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
  const auto request = read<wire::CommitRequest>(
      R"({"xid":"x","preparations":[],"sagas":[{"saga":"s","input": )" + value + "}]}");
  EXPECT_EQ(request.sagas.at(0).input, value);
  EXPECT_NE(to_json(request).find(value), std::string::npos);
}

TEST(Json, RemovesUnnecessaryEscapesFromAStringValue) {
  const auto request =
      read<wire::CommitRequest>(R"({"xid":"x","preparations":[],"sagas":[{"saga":"s","input":"\u00e4\n"}]})");
  EXPECT_EQ(request.sagas.at(0).input, R"("ä\n")");
}

TEST(Json, RejectsDuplicateFieldsInNestedStructs) {
  EXPECT_EQ(validation_error<wire::CommitRequest>(
                R"({"xid":"x","preparations":[],"sagas":[{"saga":1,"s\u0061ga":2}]})"),
            R"(sagas[0]: "saga": specified more than once)");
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
