vow_test(grants SOURCES grants_test.cc DEPENDS access)
