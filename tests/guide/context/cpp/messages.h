extern const std::string message_id;
