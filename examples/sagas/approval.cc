// Places an order that, above 1,000.00, waits up to two days for a person's approval. The wait occupies no
// thread.
#include <cstdint>

#include "sagas.h"

std::string examples::approval(vow::saga& s, const std::string& input) {
  const vow::http_call reserve{
      .service = "inventory", .path = "/reservations", .body = object({{"item", member(input, "item")}})};
  const vow::http_call release{.service = "inventory",
                               .method = "DELETE",
                               .path = "/reservations/by-key/{$.step.key}",
                               .accept_on = {404}};
  s.step("reserve", {.call = reserve,
                     .compensate = release,
                     .reject_when = R"({"path": "$.output.reserved", "equals": false})"});

  const auto total_cents = member(input, "total_cents").convert<std::int64_t>();
  if (total_cents > 100'000) {
    const vow::http_call ask{
        .service = "mail", .path = "/approval-requests", .body = object({{"saga", s.id()}})};
    s.step("ask", {.call = ask, .compensate = "none"});
    const std::string decision = s.wait_for("decision", 48h);
    if (!member(decision, "approved").extract<bool>()) throw vow::refused("the order was declined");
  }

  const vow::http_call charge{.service = "payments",
                              .path = "/accounts/{$.input.customer}/charges",
                              .body = object({{"amount_cents", total_cents}})};
  return s.step("charge", {.call = charge, .pivot = true});
}
