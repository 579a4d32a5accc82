# A substitute for mariadb:10.11 when that image cannot be pulled.
FROM debian:bookworm-slim
RUN apt-get update && apt-get install -y --no-install-recommends mariadb-server \
 && rm -rf /var/lib/mysql && mkdir -p /var/lib/mysql /run/mysqld && chown mysql: /var/lib/mysql /run/mysqld
COPY start /usr/local/bin/start
USER mysql
VOLUME /var/lib/mysql
ENTRYPOINT ["start"]
CMD ["mariadbd"]
