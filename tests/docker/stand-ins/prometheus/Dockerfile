# A substitute for prom/prometheus when that image cannot be pulled.
FROM debian:bookworm-slim
RUN apt-get update && apt-get install -y --no-install-recommends prometheus \
 && rm -rf /etc/prometheus && mkdir -p /etc/prometheus /prometheus && chown nobody: /prometheus
USER nobody
VOLUME /prometheus
ENTRYPOINT ["prometheus"]
