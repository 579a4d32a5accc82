"""Messages from the SDKs through `vow agent` to Kafka, HTTP services and sagas."""
