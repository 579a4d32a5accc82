from django.db.models import F
from django.http import HttpResponse
from django.urls import path

from .models import Account


def credit(request):
    Account.objects.filter(id=1).update(balance=F("balance") + 10)
    return HttpResponse()


urlpatterns = [path("credit", credit)]
