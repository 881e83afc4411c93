from django.core.management import BaseCommand, call_command


class Command(BaseCommand):
    help = "Create or update the tables, then run the development server."

    def add_arguments(self, parser):
        parser.add_argument("address", nargs="?", default="127.0.0.1:8000")

    def handle(self, address, **options):
        call_command("migrate")
        call_command("runserver", address, use_reloader=False)  # only one process can open an embedded database
