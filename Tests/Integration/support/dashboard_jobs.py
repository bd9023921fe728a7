"""The tables and dialogs in the page's views of jobs and queues."""
import json
from functools import partial

from browser import Browser, Page
from dashboard import click


def open_page(browser: Browser, port: int, view: str = "overview") -> Page:
    """Its waits are long enough for a busy machine."""
    page = browser.open(f"http://127.0.0.1:{port}/#/{view}")
    page.wait = partial(page.wait, seconds=60)
    page.wait("document.querySelector('.link small')", "figures have come")
    return page


def rows(table: str) -> str:
    return f"[...document.querySelectorAll('[role=group][aria-label=\"{table}\"] tbody tr')]"


def texts(page: Page, selector: str) -> list[str]:
    return page.evaluate(f"[...document.querySelectorAll({selector!r})].map((node) => node.textContent)")


def wait_for_text(page: Page, text: str, within: str = "main"):
    page.wait(f"document.querySelector({json.dumps(within)}).textContent.includes({json.dumps(text)})", text)


def follow(page: Page, selector: str) -> None:
    page.wait(f"document.querySelector({selector!r})", selector)
    page.evaluate(f"document.querySelector({selector!r}).click()")


def confirm(page: Page, name: str):
    click(page, name)
    page.wait("document.querySelector('dialog .main')", "the dialog is open")
    page.evaluate("document.querySelector('dialog .main').click()")


def submit(page: Page, **fields: str) -> None:
    for name, text in fields.items():
        page.evaluate(f"document.querySelector('dialog [name={name}]').value = {json.dumps(text)}")
    click(page, "Save")


def save(page: Page, **fields: str) -> None:
    submit(page, **fields)
    page.wait("!document.querySelector('dialog')", "it is saved")
