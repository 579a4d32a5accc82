# A substitute for mariadb:10.11 when that image cannot be pulled. The user has the same id.
FROM debian:bookworm-slim
RUN useradd --system --uid 999 --user-group mysql \
 && apt-get update && apt-get install -y --no-install-recommends mariadb-server \
 && rm -rf /var/lib/mysql && mkdir -p /var/lib/mysql /run/mysqld && chown mysql: /var/lib/mysql /run/mysqld
COPY start /usr/local/bin/start
USER mysql
VOLUME /var/lib/mysql
ENTRYPOINT ["start"]
CMD ["mariadbd"]
