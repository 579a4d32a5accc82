set(openapi ${PROJECT_BINARY_DIR}/generated/thrift/gen/client/openapi.json)
add_custom_command(
  OUTPUT openapi.cc
  COMMAND ${CMAKE_COMMAND} -DFROM=${openapi} -DTO=openapi.cc -DHEADER=coordinator/api/calls/openapi.h
          -DNAMESPACE=vow::api -DNAME=openapi -P ${PROJECT_SOURCE_DIR}/cmake/embed.cmake
  DEPENDS ${openapi} ${PROJECT_SOURCE_DIR}/cmake/embed.cmake
  COMMENT "Embedding openapi.json")

find_package(OpenSSL 3 REQUIRED)
vow_library(calls
  SOURCES ${CMAKE_CURRENT_BINARY_DIR}/openapi.cc audit_log.cc authenticator.cc authorization.cc
          call.cc cluster_view.cc handlers.cc json.cc limits.cc wire.cc
  PRECOMPILED services
  DEPENDS service_types json_text txn
  LINKS vow_thrift_client OpenSSL::Crypto)
