extern const std::function<void(vow::tx&)> buy;
