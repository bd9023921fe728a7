"""What `scripts/soak wagtail` does inside its site, through `manage.py shell`. It prints its findings as JSON."""
import json
import time
from importlib import import_module
from typing import Any

import tribe_sdk
from django.contrib.auth import models
from django.test import Client

TASK_SECONDS_MAX = 45


def edit_and_report(page_count: int) -> None:
    """Creates pages in the admin and then renames them, which makes two edits for each."""
    pages: Any = import_module("wagtail.models").Page.objects
    browser = Client()
    browser.force_login(models.User.objects.create_superuser("editor"))
    home = pages.get(depth=2)
    for number in range(page_count):
        slug = f"tour-{number}"
        publish(browser, f"/admin/pages/add/home/homepage/{home.id}/", slug, f"Draft{number}")
        publish(browser, f"/admin/pages/{pages.get(slug=slug).id}/edit/", slug, f"Final{number}")

    deadline = time.monotonic() + TASK_SECONDS_MAX
    while not all("finishedAt" in job for job in tribe_sdk.list_jobs()) and time.monotonic() < deadline:
        time.sleep(0.2)
    found = sum(len(pages.search(f"Final{number}")) == 1 for number in range(page_count))
    print(json.dumps({"states": [job["state"] for job in tribe_sdk.list_jobs()], "found": found}))


def publish(browser: Client, path: str, slug: str, title: str) -> None:
    response = browser.post(path, {"title": title, "slug": slug, "action-publish": "action-publish"})
    assert response.status_code == 302, f"{path} has answered {response.status_code}"
