"""Changes of the kind that a project gathers, which leave the models as they were."""

from django.db import migrations, models


class Migration(migrations.Migration):
    dependencies = [("shop", "0001_initial")]

    operations = [
        migrations.AddField("product", "weight", models.IntegerField(default=0)),
        migrations.RenameField("product", "weight", "grams"),
        migrations.AlterField("product", "grams", models.FloatField(null=True, db_index=True)),
        migrations.RemoveField("product", "grams"),
        migrations.AddField("order", "gift", models.ForeignKey("shop.product", models.SET_NULL, null=True)),
        migrations.RemoveField("order", "gift"),
    ]
