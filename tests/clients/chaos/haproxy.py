"""HAProxy in front of the instances of services."""
import re

DEFAULTS = """\
global
    maxconn 2000
    log stdout format raw local0
defaults
    log global
    log-format "%b retries=%rc"
    balance roundrobin
    retries 2
    option redispatch
    timeout connect 1s
    timeout client 60s
"""


def servers_at(ports):
    return "\n".join(f"    server port{port} 127.0.0.1:{port}" for port in ports)


class Haproxy:
    def __init__(self, sandbox, sections, port):
        """Starts the proxy with these sections of its configuration, and waits for one of its ports."""
        settings = sandbox.directory() / "haproxy.cfg"
        settings.write_text("".join([DEFAULTS, *sections]))
        self._process = sandbox.spawn("haproxy", ["/usr/sbin/haproxy", "-db", "-f", settings])
        self._process.wait_for_port(port)

    def retried_requests(self):
        return len(re.findall(r"-http retries=\+?[1-9]", self._process.log.read_text()))
