void send_mail(const std::string& address, const std::string& idempotency_key);
