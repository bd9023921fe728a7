"""`manage.py tribe_outbox`"""
from typing import Any

from django.core.exceptions import ImproperlyConfigured
from django.core.management.base import BaseCommand, CommandError, CommandParser
from django.db import DEFAULT_DB_ALIAS, DatabaseError, connections

from ...._errors import TribeError
from ...._outbox.delivery import job_of, subject_of
from ...._outbox.relay import report_backlog, send_waiting_rows
from ..._aliases import check_has_outbox
from ..._outbox import DjangoOutbox, outbox_of

LISTED_ROWS_MAX = 100
"""Of the parked rows, and of the waiting ones."""


class Command(BaseCommand):
    help = "Lists, sends, retries or drops the jobs that are committed, but not in Tribe yet."

    def add_arguments(self, parser: CommandParser) -> None:
        parser.add_argument(
            "action", nargs="?", choices=["list", "send", "retry", "drop"], default="list",
            help="list rows (default); send the waiting ones; send parked ones again; or delete rows without a job")
        parser.add_argument("seqs", nargs="*", type=int, metavar="SEQ", help="a row to retry or drop")
        parser.add_argument("--parked", action="store_true", help="retry or drop all parked rows")
        parser.add_argument("--database", choices=tuple(connections), default=DEFAULT_DB_ALIAS)

    def handle(self, *args: str, **options: Any) -> None:
        action, seqs = options["action"], options["seqs"]
        choice_count = bool(seqs) + options["parked"]
        if action in ("retry", "drop") and choice_count != 1:
            raise CommandError(f"{action} takes either the numbers of rows, or --parked")
        if action in ("list", "send") and choice_count:
            raise CommandError(f"{action} takes no rows")

        try:
            check_has_outbox(options["database"])
            outbox = outbox_of(options["database"])
            with outbox.explain_errors():
                if action == "list":
                    self._list_rows(outbox)
                elif action == "send":
                    self.stdout.write(f"Sent: {send_waiting_rows(outbox)}")
                else:
                    self._change_rows(outbox, action, seqs)
        except (DatabaseError, ImproperlyConfigured, TribeError) as error:
            raise CommandError(error) from error

    def _list_rows(self, outbox: DjangoOutbox) -> None:
        for name, rows in (("Parked", outbox.rows.exclude(error=None)), ("Waiting", outbox.rows.filter(error=None))):
            count = rows.count()
            self.stdout.write(f"{name}: {count}")
            for row in rows.order_by("seq")[:LISTED_ROWS_MAX]:
                job = job_of(row.body)
                time = row.created_at.isoformat(" ", "seconds")
                words = f"{row.seq:>8}  {time}  {job.get('queue', 'default')}  {subject_of(job)}  {row.error or ''}"
                self.stdout.write(words.rstrip())
            if count > LISTED_ROWS_MAX:
                self.stdout.write(f"and {count - LISTED_ROWS_MAX} more")

    def _change_rows(self, outbox: DjangoOutbox, action: str, seqs: list[int]) -> None:
        rows = outbox.rows.filter(seq__in=seqs) if seqs else outbox.rows.exclude(error=None)
        found = list(rows.values_list("seq", flat=True))
        if unknown := sorted(set(seqs) - set(found)):
            raise CommandError(f"The outbox has no row {', '.join(map(str, unknown))}, so nothing is changed")
        if action == "drop":
            self.stdout.write(f"Dropped: {rows.delete()[0]}")
            report_backlog(outbox)
            return

        rows.update(error=None)
        self.stdout.write(f"Sent: {send_waiting_rows(outbox)}")
        if parked := set(found).intersection(outbox.rows.exclude(error=None).values_list("seq", flat=True)):
            raise CommandError(f"A node has refused {len(parked)} of the rows again; `list` says why")
