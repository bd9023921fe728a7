"""A node's page in a browser: fixtures, moving between views, and checks of layout and accessibility."""
import os
from pathlib import Path

import pytest
from browser import Browser, Page

# Set it to a folder to look at every view by eye.
PICTURES = os.environ.get("TRIBE_PICTURES")
JUDGE = """axe.run(document, {resultTypes: ['violations']}).then((result) => result.violations.map((violation) =>
    `${violation.id}: ${violation.nodes.map((node) => node.html.slice(0, 200)).join(' ')}`))"""


@pytest.fixture(scope="module")
def browser():
    with Browser() as found:
        yield found


@pytest.fixture(autouse=True)
def close_pages(browser):
    """An open page redraws every second, at the expense of later tests."""
    yield
    for page in list(browser.pages.values()):
        page.close()


@pytest.fixture(scope="module")
def axe() -> str:
    import axe_playwright_python
    return (Path(axe_playwright_python.__file__).parent / "axe.min.js").read_text()


def open_page(browser: Browser, port: int, view: str = "overview", width: int = 1280, dark: bool = False) -> Page:
    page = browser.open(f"http://127.0.0.1:{port}/#/{view}", width, 800, dark)
    page.wait("document.querySelector('.link small')", "figures have come")
    return page


def show(page: Page, view: str):
    """Goes to a view and waits until it has all that it loads."""
    page.evaluate(f"location.hash = '#/{view}'")
    name = view.split("/")[0].split("?")[0]
    page.wait(f"""document.querySelector('main.{name}') && !document.querySelector('.waiting')
        && !/Loading…/.test(document.querySelector('main').textContent)""", f"{view} is complete")


def judge(page: Page, view: str):
    """The page must have axe."""
    for width, dark in ((1280, False), (1280, True), (390, False), (390, True)):
        page.look(width, 800, dark)
        assert page.evaluate("document.documentElement.scrollWidth") <= width, f"{view} is wider than the screen"
        assert page.evaluate(JUDGE) == [], (view, width, dark)
        if PICTURES:
            name = view.split("?")[0].replace("/", "-").replace(":", "")
            page.screenshot(Path(PICTURES) / f"{name}-{width}-{'dark' if dark else 'light'}.png")


def click(page: Page, name: str, **fields: str):
    """Presses a button, then fills in and confirms its dialog if there are `fields`."""
    button = f"[...document.querySelectorAll('button')].find((one) => (one.ariaLabel ?? one.textContent) === {name!r})"
    page.wait(button, f"there is a button {name}")
    page.evaluate(f"{button}.click()")
    for field, text in fields.items():
        page.wait(f"document.activeElement.name === {field!r}", f"the dialog asks for {field}")
        page.type(text)
    if fields:
        page.press("Enter")


def assert_tables_fit(page: Page) -> None:
    for width in (1280, 390):
        page.look(width, 800, False)
        assert page.evaluate("""[...document.querySelectorAll('.scroll')]
            .filter((box) => box.scrollWidth > box.clientWidth).map((box) => box.ariaLabel)""") == [], width
