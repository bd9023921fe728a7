"""An application's own tests, for `manage.py test`."""
import tribe_sdk as tribe
from asgiref.sync import async_to_sync
from django.contrib.auth.models import Group
from django.db import transaction
from django.test import TestCase
from tribe_sdk import Discard, testing
from tribe_sdk.django import cancel_on_commit, enqueue_on_commit

from . import jobs


class JobTests(TestCase):
    def test_the_blocks_of_a_test_case_do_not_count(self):
        self.assertEqual(testing.run(jobs.transaction_in_step.prepare("guides")), ["add", "never"])
        self.assertEqual(Group.objects.get().name, "guides")

    def test_a_step_inside_atomic_raises(self):
        with self.assertRaisesMessage(Discard, "The step 'add' is inside atomic()"):
            testing.run(jobs.step_in_transaction.prepare("guides"))

    def test_every_plain_enqueue_raises_inside_atomic_and_only_there(self):
        prepared = jobs.note.prepare("hello")
        forms = [
            lambda: jobs.note.enqueue("hello"), prepared.enqueue, lambda: tribe.enqueue("note"),
            lambda: tribe.enqueue_many([prepared]), lambda: async_to_sync(jobs.note.aenqueue)("hello"),
            lambda: async_to_sync(tribe.aenqueue)("note"), lambda: async_to_sync(tribe.aenqueue_many)([prepared])]
        for form in forms:
            with testing.capture() as captured:
                with self.assertRaisesRegex(RuntimeError, "enqueue_on_commit.*enqueue_now"), transaction.atomic():
                    form()
                form()
            self.assertEqual(len(captured), 1)

    def test_inside_atomic_a_job_starts_now_or_on_commit(self):
        with testing.capture() as captured, self.captureOnCommitCallbacks(execute=True), transaction.atomic():
            jobs.note.enqueue_on_commit("later")
            jobs.note.enqueue_now("now")
            async_to_sync(jobs.note.aenqueue_now)("now too")
        self.assertEqual([job.payload["text"] for job in captured], ["now", "now too", "later"])

    def test_a_job_on_commit_can_be_captured(self):
        with testing.capture() as captured, self.captureOnCommitCallbacks(execute=True):
            enqueue_on_commit(jobs.note.prepare("hello"))
            cancel_on_commit("reminder:7", queue="mail")
            self.assertEqual((captured, captured.calls), ([], []))
        self.assertEqual(captured.calls, [testing.Call("cancel", "reminder:7", queue="mail")])
        self.assertEqual(captured, [jobs.note.prepare("hello")])
