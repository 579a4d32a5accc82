"""The routes of ../../README.md. Only their decorators mention Vow."""

import json

from django.db.models import F
from django.http import Http404, JsonResponse
from django.shortcuts import get_object_or_404
from django.views.decorators.http import require_GET, require_POST

import vow
from bank import peers
from bank.models import Account, Entry


@vow.route("required", timeout=10, max_attempts=5)
@require_POST
def transfer(request):
    """Debits an account and credits those of other banks. A status of 400 or more rolls back all of them."""
    order = json.loads(request.body)
    total_cents = sum(credit["amount_cents"] for credit in order["credits"])

    covered = Account.objects.filter(id=order["account"], balance_cents__gte=total_cents)
    if not covered.update(balance_cents=F("balance_cents") - total_cents):
        return JsonResponse({"detail": "insufficient funds"}, status=402)
    Entry.objects.create(transfer=order["id"], account_id=order["account"], amount_cents=-total_cents)

    opened = []
    for credit in order["credits"]:
        body = {"transfer": order["id"], "account": credit["account"], "amount_cents": credit["amount_cents"]}
        if credit.get("open"):
            account = peers.open_account(credit["bank"], body)
            if account is None:
                return JsonResponse({"detail": "the account already exists"}, status=422)
            opened.append(account)
        elif not peers.deposit(credit["bank"], body):
            return JsonResponse({"detail": "no such account"}, status=422)

    return JsonResponse({"opened": opened}, status=201)


@vow.route("mandatory")
@require_POST
def deposit(request):
    credit = json.loads(request.body)
    account = Account.objects.filter(id=credit["account"])
    if not account.update(balance_cents=F("balance_cents") + credit["amount_cents"]):
        raise Http404("no such account")

    Entry.objects.create(transfer=credit["transfer"], account_id=credit["account"], amount_cents=credit["amount_cents"])
    return JsonResponse({}, status=201)


@vow.route("mandatory")
@require_POST
def open_account(request):
    credit = json.loads(request.body)
    account = Account.objects.create(id=credit["account"], balance_cents=credit["amount_cents"])
    Entry.objects.create(transfer=credit["transfer"], account=account, amount_cents=credit["amount_cents"])
    return JsonResponse({}, status=201)


@vow.route("mandatory")
@require_GET
def get_account(request, account_id):
    account = get_object_or_404(Account, id=account_id)
    return JsonResponse({"id": account.id, "balance_cents": account.balance_cents})
