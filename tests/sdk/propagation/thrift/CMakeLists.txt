# As in an application's build, -r also generates code from vow.thrift with the installed Thrift compiler.
set(out ${PROJECT_BINARY_DIR}/generated/tests/payments)
set(sources ${out}/Payments.cpp ${out}/payments_types.cpp ${out}/vow_types.cpp)
add_custom_command(
  OUTPUT ${sources}
  COMMAND ${CMAKE_COMMAND} -E make_directory ${out}
  COMMAND ${VOW_THRIFT} -r --gen cpp:no_skeleton,moveable_types -I ${PROJECT_SOURCE_DIR}/thrift -out ${out}
          ${CMAKE_CURRENT_SOURCE_DIR}/payments.thrift
  DEPENDS payments.thrift ${PROJECT_SOURCE_DIR}/thrift/vow.thrift
  COMMENT "Generating from payments.thrift")
add_library(vow_test_payments STATIC EXCLUDE_FROM_ALL ${sources})
target_include_directories(vow_test_payments SYSTEM PUBLIC ${out})
target_compile_options(vow_test_payments PRIVATE -w)

vow_test(sdk_thrift IN sdk
  SOURCES thrift_test.cc
  DEPENDS sdk_thrift test_payments sdk_poco in_process_cluster
  LABELS asan)
