#include "coordinator/service/types/requests.h"

namespace vow::services {

std::string_view name(Error::Code code) {
  switch (code) {
    case Error::Code::not_leader:
      return "not_leader";
    case Error::Code::not_ready:
      return "not_ready";
    case Error::Code::overloaded:
      return "overloaded";
    case Error::Code::invalid:
      return "invalid";
    case Error::Code::no_session:
      return "no_session";
    case Error::Code::not_found:
      return "not_found";
    case Error::Code::unknown:
      return "unknown";
  }
  return "unknown";
}

}  // namespace vow::services
