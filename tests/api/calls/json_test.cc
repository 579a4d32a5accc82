#include "coordinator/api/calls/json.h"

#include <gtest/gtest.h>

namespace vow::api {
namespace {

template <class T>
T read(const std::string& text) {
  T value;
  Mistake mistake;
  EXPECT_TRUE(from_json({}, *json::parse_object(text), value, mistake)) << mistake.text();
  return value;
}

template <class T>
std::string mistake_in(const std::string& text) {
  T value;
  Mistake mistake;
  (void)(from_json({}, *json::parse_object(text), value, mistake) && is_within_limits({}, value, mistake));
  return mistake.text();
}

TEST(Json, RoundTripsNestedStructs) {
  wire::TransactionShown shown;
  shown.xid = "x";
  shown.branches.resize(2);
  shown.branches[1].branch = "b";
  shown.forced.resize(1);
  wire::Transactions all;
  all.transactions = {shown, shown};
  EXPECT_EQ(read<wire::Transactions>(to_json(all)), all);
}

TEST(Json, OmitsUnsetOptionalFields) {
  wire::Member member;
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

TEST(Json, EncodesUnknownEnumeratorAsNumber) {
  wire::Answer answer;
  answer.reason = static_cast<wire::Reason::type>(63);
  EXPECT_EQ(to_json(answer), R"({"verdict":"unknown","reason":63,"unfinished":0})");
}

TEST(Json, ErrorsIncludeFieldPath) {
  const auto with = [](const std::string& serves) {
    return mistake_in<wire::OpenSession>(R"({"process":"p","resources":)" + serves + "}");
  };
  EXPECT_EQ(with(R"([{"resource":"a"}])"), "");
  EXPECT_EQ(with("5"), "resources: expected a list of at most 10000 elements, got 5");
  EXPECT_EQ(with(R"([{"resource":"a"},null])"), "resources[1]: expected an object, got null");
  EXPECT_EQ(with(R"([{"resource":"a","weight":0}])"),
            "resources[0].weight: expected an integer from 1 to 1000000, got 0");
  EXPECT_EQ(with(R"([{"resource":"a","weight":4294967297}])"),
            "resources[0].weight: expected an integer from 1 to 1000000, got 4294967297");
}

TEST(Json, ValidatesListElements) {
  const auto with = [](const std::string& steps) {
    return mistake_in<wire::OpenSession>(R"({"process":"p","steps":)" + steps + "}");
  };
  EXPECT_EQ(with("[]"), "");
  EXPECT_EQ(with(R"(["a",""])"),
            R"(steps[1]: expected a name of 1 to 1000 bytes without control characters, got "")");
}

}  // namespace
}  // namespace vow::api
