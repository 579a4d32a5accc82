# The servers that archive_test needs. The build context is tools/dev.
ARG release

FROM debian:bookworm-slim AS mysql
COPY mysql.sh unpack.sh /tools/dev/
RUN apt-get update && bash -euc 'source tools/dev/mysql.sh && fetch_mysql mysql'

# The archive must not load the host's libmariadb3 and libsasl2-modules, which are installed to show that.
FROM debian:$release-slim
RUN mkdir /etc/postgresql-common \
 && echo 'create_main_cluster = false' >/etc/postgresql-common/createcluster.conf \
 && apt-get update \
 && DEBIAN_FRONTEND=noninteractive apt-get install -y --no-install-recommends -o Dpkg::Options::=--force-confold \
      -o Dpkg::Options::=--force-unsafe-io ca-certificates dnsmasq-base libmariadb3 libsasl2-modules postgresql python3
COPY --from=mysql /mysql /opt/mysql
