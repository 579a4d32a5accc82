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

# A second connection to the database, which like a replica lacks the uncommitted writes of the first.
DATABASES["replica"] = {
    **{key: DATABASES["default"][key] for key in ("NAME", "USER", "HOST", "PORT")},
    "ENGINE": DATABASES["default"]["ENGINE"].replace("vow.django", "django.db.backends"),
    "VOW_EXEMPT": True,
    "TEST": {"MIRROR": "default"},
}

if os.environ["LEDGER_DRIVER"] == "tenants":
    INSTALLED_APPS += ["django.contrib.contenttypes"]
    ORIGINAL_BACKEND = DATABASES["default"]["ENGINE"]
    DATABASES["default"]["ENGINE"] = "django_tenants.postgresql_backend"
