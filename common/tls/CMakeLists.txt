find_package(OpenSSL 3 REQUIRED)

# The participant SDK links this library.
vow_library(tls
  SOURCES context.cc openssl.cc
  DEPENDS base
  LINKS OpenSSL::SSL)

if(VOW_BUILD_COORDINATOR)
  vow_library(certificates SOURCES certificate.cc DEPENDS tls)
endif()
