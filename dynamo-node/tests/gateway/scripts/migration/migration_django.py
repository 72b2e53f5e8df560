"""A user stays logged in to Django while it moves from Redis to the cluster, loses a node, and moves back."""

import django
from common import port, same, shell
from django.conf import settings
from django.contrib import auth
from django.core.management import call_command
from django.http import HttpResponse
from django.test import Client, override_settings
from django.urls import path
from source import imported, start_redis

settings.configure(
    SECRET_KEY="test",
    ROOT_URLCONF=__name__,
    ALLOWED_HOSTS=["testserver"],
    INSTALLED_APPS=["django.contrib.auth", "django.contrib.contenttypes"],
    MIDDLEWARE=["django.contrib.sessions.middleware.SessionMiddleware", "django.contrib.auth.middleware.AuthenticationMiddleware"],
    DATABASES={"default": {"ENGINE": "django.db.backends.sqlite3", "NAME": ":memory:"}},
    SESSION_ENGINE="django.contrib.sessions.backends.cache",
    PASSWORD_HASHERS=["django.contrib.auth.hashers.MD5PasswordHasher"],
)
django.setup()
call_command("migrate", verbosity=0)


def visit(request):
    if "login" in request.GET:
        auth.login(request, auth.authenticate(username=request.GET["login"], password="secret"))
    if "logout" in request.GET:
        auth.logout(request)
    if "add" in request.GET:
        request.session["cart"] = [*request.session.get("cart", []), request.GET["add"]]
    return HttpResponse(" ".join([str(request.user), *request.session.get("cart", [])]))


urlpatterns = [path("", visit)]


def cache(location, **options):
    return override_settings(CACHES={"default": {"BACKEND": "django_redis.cache.RedisCache", "LOCATION": location, "OPTIONS": options}})


def page(browser, query=""):
    return browser.get(f"/?{query}").content.decode()


first, second = (f"redis://127.0.0.1:{start_redis()}" for _ in range(2))
ada, bob, eve = Client(), Client(), Client()
with cache(f"{first}/1"):
    for name, browser in (("ada", ada), ("bob", bob)):
        auth.get_user_model().objects.create_user(name, password="secret")
        same(page(browser, f"login={name}"), name)
    imported(0, first, "--dry-run")
    imported(0, first)
    # The application is still running. A stolen cookie must not outlive the logout.
    eve.cookies["sessionid"] = bob.cookies["sessionid"].value
    same((page(ada, "add=milk"), page(eve), page(bob, "logout")), ("ada milk", "bob", "AnonymousUser"))
imported(0, first, "--delete", "--yes")
imported(0, first, "--verify")

sentinels = [("127.0.0.1", port("redis", node)) for node in (1, 2, 3)]
factory = "django_redis.pool.SentinelConnectionFactory"
with cache("redis://dev/1", CLIENT_CLASS="django_redis.client.SentinelClient", CONNECTION_FACTORY=factory, SENTINELS=sentinels):
    same((page(ada), page(eve)), ("ada milk", "AnonymousUser"))
    shell('pid=$(cat "$CLUSTER/node-1/pid"); kill -KILL $pid; while grep -qs "^State:.[^Z]" /proc/$pid/task/*/status; do sleep 0.05; done')
    same((page(ada), page(ada, "add=eggs"), page(bob, "login=bob")), ("ada milk", "ada milk eggs", "bob"))

shell(f"set -o pipefail; dynamo-ctl export --format redis | redis-cli -u {second} --pipe")
imported(0, second, "--verify")
with cache(f"{second}/1"):
    same((page(ada), page(bob)), ("ada milk eggs", "bob"))
