from django.urls import path

from bank import views

urlpatterns = [
    path("transfers", views.transfer),
    path("deposits", views.deposit),
    path("accounts", views.open_account),
    path("accounts/<int:account_id>", views.get_account),
]
