#include <vow/poco.h>

extern Poco::Net::HTTPClientSession inventory;
extern const Poco::Net::HTTPRequest reserve;
