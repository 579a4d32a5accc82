/// @file
/// The C API of MariaDB or of MySQL, whichever the build points at. If its header is not in a usual place,
/// define VOW_MYSQL_API as the header to include.
#pragma once

#if defined(VOW_MYSQL_API)
#include VOW_MYSQL_API
#elif __has_include(<mysql.h>)
#include <mysql.h>
#elif __has_include(<mariadb/mysql.h>)
#include <mariadb/mysql.h>
#else
#include <mysql/mysql.h>
#endif
