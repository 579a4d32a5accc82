// A process that runs the example sagas. Start any number of instances; each can resume the sagas of the
// others.
#include <unistd.h>
#include <vow/client.h>

#include "sagas.h"

int main() {
  vow::client client;  // connects to VOW_ENDPOINTS
  const auto trip = client.define_saga("trip", examples::trip);
  const auto order = client.define_saga("order", examples::order);
  const auto approval = client.define_saga("approval", examples::approval);
  pause();  // the functions run on the client's threads
}
