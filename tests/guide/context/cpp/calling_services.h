#include <vow/poco.h>

extern vow::tx tx;
extern Poco::Net::HTTPClientSession coupons, inventory;
extern const Poco::Net::HTTPRequest redeem, reserve;
extern Poco::Net::HTTPServerRequest& request;
extern Poco::Net::HTTPServerResponse& response;
