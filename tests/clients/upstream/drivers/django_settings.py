"""The settings for Django's runtests.py."""
import os

from reporting import MODE


def database(name):
    return {
        "ENGINE": "django.db.backends.postgresql" if MODE == "without_vow" else "vow.django.postgresql",
        "HOST": os.environ["PGHOST"],
        "PORT": os.environ["PGPORT"],
        "USER": os.environ["PGUSER"],
        "NAME": name,
        "VOW_RESOURCE": name,
        "VOW_OPTIONS": {"allow_non_durable": True},
    }


DATABASES = {"default": database("default"), "other": database("other")}
DEFAULT_AUTO_FIELD = "django.db.models.AutoField"
PASSWORD_HASHERS = ["django.contrib.auth.hashers.MD5PasswordHasher"]
SECRET_KEY = "upstream"
TEST_RUNNER = "django_runner.Runner"
USE_TZ = False
