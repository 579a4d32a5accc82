// Books a hotel and a flight, and pays for both. If a booking times out or the payment is declined, both are
// cancelled.
#include "sagas.h"

std::string examples::trip(vow::saga& s, const std::string& input) {
  const auto city = member(input, "city");

  const vow::http_call book{
      .service = "hotels", .path = "/bookings", .body = object({{"city", city}}), .timeout = 10s};
  const vow::http_call cancel{.service = "hotels", .method = "DELETE", .path = "/bookings/{$.output.id}"};
  const std::string hotel =
      s.step("hotel", {.call = book, .compensate = cancel, .in_doubt = vow::in_doubt_policy::repeat});

  const vow::http_call buy{
      .service = "flights", .path = "/tickets", .body = object({{"to", city}}), .timeout = 2s};
  const vow::http_call refund{
      .service = "flights", .method = "DELETE", .path = "/tickets/by-key/{$.step.key}", .accept_on = {404}};
  const std::string flight =
      s.step("flight", {.call = buy, .compensate = refund, .retry = vow::retry{.max_attempts = 2}});

  const std::string prices = object(
      {{"hotel_cents", member(hotel, "price_cents")}, {"flight_cents", member(flight, "price_cents")}});
  const vow::http_call charge{
      .service = "payments", .path = "/accounts/{$.input.customer}/charges", .body = prices, .timeout = 10s};
  s.step("pay", {.call = charge, .pivot = true});
  return object({{"hotel", member(hotel, "id")}, {"flight", member(flight, "id")}});
}
