from django.db import migrations, models


class Migration(migrations.Migration):
    operations = (
        migrations.CreateModel(
            "Account", [("id", models.IntegerField(primary_key=True)), ("balance", models.IntegerField())]
        ),
        migrations.CreateModel(
            "Entry",
            [
                ("id", models.IntegerField(primary_key=True)),
                ("account", models.ForeignKey("Account", models.CASCADE, related_name="entries")),
            ],
        ),
    )
