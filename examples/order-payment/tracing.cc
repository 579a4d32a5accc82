#include "tracing.h"

#ifdef SHOP_OPENTELEMETRY

#include <opentelemetry/exporters/otlp/otlp_http_exporter_factory.h>
#include <opentelemetry/sdk/trace/batch_span_processor_factory.h>
#include <opentelemetry/sdk/trace/batch_span_processor_options.h>
#include <opentelemetry/sdk/trace/tracer_provider_factory.h>
#include <vow/opentelemetry.h>

#include "settings.h"

std::shared_ptr<vow::tracer> shop::make_tracer() {
  if (setting("OTEL_EXPORTER_OTLP_ENDPOINT", "").empty()) return nullptr;

  namespace trace = opentelemetry::sdk::trace;
  // A background thread exports the spans, and drops them if the collector is unreachable.
  trace::BatchSpanProcessorOptions batching;
  batching.schedule_delay_millis = std::chrono::milliseconds(200);
  const std::shared_ptr<trace::TracerProvider> provider =
      trace::TracerProviderFactory::Create(trace::BatchSpanProcessorFactory::Create(
          opentelemetry::exporter::otlp::OtlpHttpExporterFactory::Create(), batching));

  // The deleter keeps the provider alive. The provider's destructor exports the remaining spans.
  return {new vow::otel::tracer(provider->GetTracer("vow")),
          [provider](vow::tracer* tracer) { delete tracer; }};
}

#else

std::shared_ptr<vow::tracer> shop::make_tracer() { return nullptr; }

#endif
