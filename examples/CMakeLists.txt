# The examples are not built with sanitizers, which would only slow the build down.
if(VOW_SANITIZED)
  return()
endif()

# Users copy the examples, so they must compile without warnings.
add_compile_options(-Wall -Wextra $<$<BOOL:${VOW_WERROR}>:-Werror>)
add_subdirectory(order-payment)
add_subdirectory(sagas)
# Boost.Beast is slow to compile, so `./dev chaos frameworks` builds this example on demand.
add_subdirectory(frameworks/asio EXCLUDE_FROM_ALL)
