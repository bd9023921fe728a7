"""Jobs that a Python program declares and enqueues, and another program handles."""
import asyncio
from datetime import UTC, datetime

import pydantic
import pytest
import tribe_sdk as tribe
from python_client import *
from tribe_sdk import step, testing


class Mail(pydantic.BaseModel):
    user: int
    language: str = "en"
    send_at: datetime | None = pydantic.Field(None, alias="sendAt")


def test_its_jobs_have_the_declared_options_and_the_whole_payload_and_no_worker_here_takes_them(dev) -> None:
    mail = tribe.remote_job("mail", Mail, queue="mail", max_attempts=5, timeout="1m", sequence="user:{payload.user}")
    tribe.job(name="own", queue="mail")(lambda: None).enqueue()
    ids = [
        mail.enqueue(Mail(user=1)),
        asyncio.run(mail.using(priority=9).aenqueue(Mail(user=2, sendAt=datetime(2027, 1, 1, tzinfo=UTC)))),
        *tribe.enqueue_many(mail.prepare(Mail(user=user)) for user in (3, 4))]

    assert testing.drain().completed == 1
    jobs = [dev.get(f"/v1/jobs/{id}") for id in ids]
    assert {(job["type"], job["queue"], job["state"], job["maxAttempts"]) for job in jobs} == {
        ("mail", "mail", "ready", 5)}
    assert [job["payload"] for job in jobs[:2]] == [
        {"user": 1, "language": "en", "sendAt": None},
        {"user": 2, "language": "en", "sendAt": "2027-01-01T00:00:00Z"}]
    assert [job["id"] for job in tribe.list_jobs(queue="mail", sequence="user:3")] == [ids[2]]
    assert (jobs[1]["priority"], mail.prepare(Mail(user=1)).body()["timeout"]) == (9, "60000ms")


def test_its_handler_may_be_declared_in_the_same_process() -> None:
    mail = tribe.remote_job("mail", Mail)

    @tribe.job(name="mail")
    def send(mail: Mail, /) -> int:
        return mail.user

    assert testing.run(mail.prepare(Mail(user=7))).result == 7


def test_a_rehearsal_counts_a_remote_child_as_completed() -> None:
    mail = tribe.remote_job("invitation", Mail)

    @tribe.job
    def invite() -> int:
        step.spawn("mails", [mail.prepare(Mail(user=user)) for user in (1, 2)])
        counts = step.join("sent", "1h")
        return counts.completed if counts else 0

    assert testing.run(invite.prepare()).result == 2


def test_no_field_of_a_payload_is_dropped_silently() -> None:
    class Reminder(Mail):
        text: str

    mail = tribe.remote_job("mail", Mail)
    for payload in {"user": 1, "langauge": "nl"}, Reminder(user=1, text="Tomorrow"):
        with pytest.raises(TypeError, match="The argument 'payload' of the job 'mail'"):
            mail.prepare(payload)
    assert tribe.remote_job("mail").prepare(Mail(user=1)).payload["user"] == 1


def test_mistakes_are_refused_where_they_are_written() -> None:
    mail = tribe.remote_job("mail", Mail)
    with pytest.raises(TypeError, match="cannot travel as Mail: user"):
        mail.enqueue({"user": "Ada"})
    with pytest.raises(TypeError, match="is in another program"):
        mail(Mail(user=1))
    with pytest.raises(ValueError, match="none of the parameters: payload"):
        tribe.remote_job("mail", Mail, unique="user:{user}")
    with pytest.raises(TypeError, match="'cron' is not an option"):
        tribe.remote_job("mail", Mail, cron="@daily")
    with pytest.raises(TypeError, match="cannot travel as JSON"):
        tribe.remote_job("mail", asyncio.Lock)
    with pytest.raises(ValueError, match="no name for a job"):
        tribe.remote_job("")
