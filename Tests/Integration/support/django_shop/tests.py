"""An application's own tests, for `manage.py test`."""
from django.contrib.auth.models import Group
from django.test import TestCase
from tribe_sdk import Discard, testing
from tribe_sdk.django import enqueue_on_commit

from . import jobs


class JobTests(TestCase):
    def test_the_blocks_of_a_test_case_do_not_count(self):
        self.assertEqual(testing.run(jobs.transaction_in_step.prepare("guides")), ["add", "never"])
        self.assertEqual(Group.objects.get().name, "guides")

    def test_a_step_inside_atomic_raises(self):
        with self.assertRaisesMessage(Discard, "The step 'add' is inside atomic()"):
            testing.run(jobs.step_in_transaction.prepare("guides"))

    def test_a_job_on_commit_can_be_captured(self):
        with testing.capture() as captured, self.captureOnCommitCallbacks(execute=True):
            enqueue_on_commit(jobs.note.prepare("hello"))
            self.assertEqual(captured, [])
        self.assertEqual(captured, [jobs.note.prepare("hello")])
