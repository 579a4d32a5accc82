# A substitute for postgres:15-bookworm when that image cannot be pulled. The user has the same id.
FROM debian:bookworm-slim
RUN useradd --system --uid 999 --user-group postgres \
 && apt-get update && apt-get install -y --no-install-recommends postgresql \
 && mkdir -p /var/lib/postgresql/data && chown postgres: /var/lib/postgresql/data
ENV PATH=/usr/lib/postgresql/15/bin:$PATH PGDATA=/var/lib/postgresql/data
COPY start /usr/local/bin/start
USER postgres
VOLUME /var/lib/postgresql/data
STOPSIGNAL SIGINT
ENTRYPOINT ["start"]
CMD ["postgres"]
