// Places an order. The inventory responds `200 {"reserved": false}` if the item is sold out, which voids the
// payment.
#include "sagas.h"

std::string examples::order(vow::saga& s, const std::string& input) {
  const vow::http_call authorize{.service = "payments",
                                 .path = "/accounts/{$.input.customer}/authorizations",
                                 .body = object({{"amount_cents", member(input, "total_cents")}})};
  const vow::http_call cancel{
      .service = "payments", .method = "DELETE", .path = "/authorizations/{$.output.id}"};
  const std::string authorization = s.step(
      "authorize", {.call = authorize, .compensate = cancel, .in_doubt = vow::in_doubt_policy::repeat});

  const vow::http_call reserve{
      .service = "inventory", .path = "/reservations", .body = object({{"item", member(input, "item")}})};
  const vow::http_call release{.service = "inventory",
                               .method = "DELETE",
                               .path = "/reservations/by-key/{$.step.key}",
                               .accept_on = {404}};
  s.step("reserve", {.call = reserve,
                     .compensate = release,
                     .reject_when = R"({"path": "$.output.reserved", "equals": false})"});

  const vow::http_call capture{.service = "payments",
                               .path = "/captures",
                               .body = object({{"authorization", member(authorization, "id")}})};
  std::string payment = s.step("capture", {.call = capture, .pivot = true});

  const vow::http_call confirm{
      .service = "mail", .path = "/confirmations", .body = object({{"to", member(input, "customer")}})};
  s.step("confirm", {.call = confirm});
  return payment;
}
