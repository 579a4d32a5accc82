"""Messages from the SDKs through `vow relay` to Kafka, HTTP services and sagas."""
