/// @file
/// Includes the C API of MariaDB or MySQL, whichever is on the include path. If the header is in an unusual
/// location, define VOW_MYSQL_API as its name.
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
