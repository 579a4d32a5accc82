"""Run `gunicorn --workers 4` in this directory."""

import os

wsgi_app = "bank.wsgi"
bind = f"127.0.0.1:{os.environ.get('PORT', 8000)}"
preload_app = True

# The calls that share a branch arrive over one keep-alive connection, which `sync` workers would close.
worker_class = "gthread"
threads = 8
keepalive = 30


def post_worker_init(worker):
    """Starts the client, so that even an idle worker finishes the branches of a crashed one."""
    import vow.django

    vow.django.client().start()
