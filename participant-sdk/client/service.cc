#include "vow/service.h"

#include <algorithm>

#include "participant-sdk/support/errors.h"
#include "participant-sdk/transaction/transaction.h"

namespace vow::service {

std::chrono::milliseconds sendings::time_left() const {
  const auto left = std::chrono::duration_cast<std::chrono::milliseconds>(in_.deadline() -
                                                                          std::chrono::steady_clock::now());
  if (left.count() <= 0) give_up("the transaction's deadline has passed");
  return left;
}

void sendings::lost(const std::string& problem) {
  if (++lost_ >= how_.attempts) give_up(problem);
  const auto left = in_.deadline() - std::chrono::steady_clock::now();
  const std::chrono::milliseconds delay(max_backoff_ms(sdk::backoff_options(how_), lost_));
  if (left <= delay || !in_.inside().pause(delay)) give_up(problem);
}

void sendings::give_up(const std::string& problem) const {
  throw sdk::service_silent(in_.xid(), where_, std::max(lost_, 1U), problem);
}

// An unknown outcome is retryable: the service's vote may count, but the caller will not request the commit.
statement statement_of(const error& why) {
  return {.code = why.code(),
          .why = why.about().what,
          .hint = why.hint(),
          .retryable = why.retryable() || why.outcome() == outcome::unknown};
}

error::facts not_done(const tx& in, const std::string& where, const statement& said) {
  const std::string code = said.code.empty() ? std::string() : said.code + ": ";
  const std::string usual =
      said.retryable ? "the transaction is rolled back" : "check the request and the service's log";
  const auto refused = sdk::service_refused.retryable_if(said.retryable);
  return refused(in.xid(), where, code, said.why, said.hint.empty() ? usual : said.hint).about();
}

}  // namespace vow::service
