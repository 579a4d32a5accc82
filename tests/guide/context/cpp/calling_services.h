#include <vow/poco.h>

extern vow::tx tx;
extern Poco::Net::HTTPClientSession coupons;
extern const Poco::Net::HTTPRequest redeem;
extern Poco::Net::HTTPServerRequest& request;
extern Poco::Net::HTTPServerResponse& response;
