from django.db.models import F
from django.http import HttpResponse
from django.urls import path

import vow

from .models import Account


def credit(request):
    Account.objects.filter(id=1).update(balance=F("balance") + 10)
    return HttpResponse()


@vow.route("required")
def respond(request, status):
    credit(request)
    return HttpResponse(status=status)


urlpatterns = [path("respond/<int:status>", respond), path("credit", credit)]
