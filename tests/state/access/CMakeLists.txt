vow_test(grants IN state SOURCES grants_test.cc DEPENDS access)
