#include <vow/poco.h>

extern Poco::Net::HTTPServerRequest& request;
extern Poco::Net::HTTPServerResponse& response;
