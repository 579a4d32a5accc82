extern const int subscription;
int charge(vow::tx& tx, int subscription);
void send_receipt(int subscription);
extern const std::function<void(vow::tx&)> renew;
