# shellcheck shell=bash
# ./dev test package
# Tests the installed SDK with gRPC, and in an application that has its own, newer fmt and Thrift.
#
# The newer libraries come from conda-forge and are installed in build/own-libraries. This needs micromamba.

[ $# -eq 0 ] || usage_error "unknown option '$1' for test package"

own_prefix=$PWD/build/own-libraries
need_packages_of test_package
need_conda_environment "$own_prefix" 'fmt>=12' 'libthrift>=0.22' thrift-compiler libevent
build release installed vow_sdk_static vow_sdk_shared || die "cannot build the SDK; see the errors above"
tests/package/integrations_test build/release g++ "$own_prefix" || die "the package tests failed; see the output above"
report_success "the package tests passed" "./dev install"
