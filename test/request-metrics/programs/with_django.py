import os
import time
from wsgiref.simple_server import make_server

from django.conf import settings
from django.core.wsgi import get_wsgi_application
from django.http import HttpResponse
from django.urls import include, path

settings.configure(
    ALLOWED_HOSTS=["127.0.0.1"],
    ROOT_URLCONF=__name__,
    INSTALLED_APPS=["django_prometheus"],
    MIDDLEWARE=[
        "django_prometheus.middleware.PrometheusBeforeMiddleware",
        "django_prometheus.middleware.PrometheusAfterMiddleware",
    ],
)
application = get_wsgi_application()


def health(request):
    return HttpResponse()


def status(request, code):
    return HttpResponse(status=code)


def slow(request):
    time.sleep(1.2)
    return HttpResponse()


urlpatterns = [
    path("", include("django_prometheus.urls")),
    path("health", health),
    path("up", health, name="up"),
    path("status/<int:code>", status),
    path("slow", slow),
]

make_server("127.0.0.1", int(os.environ["PORT"]), application).serve_forever()
