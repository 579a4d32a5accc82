"""A Django project, whose tests Django's own runner executes for test_django_backends.py."""
