#include <vow/poco.h>
