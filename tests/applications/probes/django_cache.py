import os

from common import serve
from django.core.cache import cache


def pass_through(word):
    cache.set("django", word)
    return cache.get("django")


os.environ["DJANGO_SETTINGS_MODULE"] = "django_settings"
serve(pass_through)
