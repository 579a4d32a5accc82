# The smallest OpenTelemetry Collector that receives spans and forwards them as JSON. Built by `./dev test tracing`.
dist:
  name: otelcol
  output_path: build/tracing/collector
receivers:
  - gomod: go.opentelemetry.io/collector/receiver/otlpreceiver v0.165.0
exporters:
  - gomod: go.opentelemetry.io/collector/exporter/otlphttpexporter v0.165.0
