import json
import os
import sys

if os.environ["LEDGER_DRIVER"] == "psycopg2":
    sys.modules["psycopg"] = None  # makes its import fail

SECRET_KEY = "test"
INSTALLED_APPS = ["ledger"]
ROOT_URLCONF = "ledger.urls"
DATABASES = {
    "default": {**json.loads(os.environ["LEDGER_DATABASE"]), "ATOMIC_REQUESTS": True},
    "other": {"ENGINE": "django.db.backends.sqlite3", "NAME": ":memory:"},
    "audit": {"ENGINE": "django.db.backends.sqlite3", "NAME": ":memory:", "VOW_EXEMPT": True},
}
