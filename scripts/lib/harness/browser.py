"""A headless Chromium, driven over the DevTools protocol by the pipe that it offers: no port, no library."""
import base64
import json
import os
import shutil
import subprocess
import tempfile
import time
from collections.abc import Callable
from pathlib import Path
from typing import Any, Self

from waiting import wait_until

ANSWER_SECONDS = 20
STEADY_NETWORK = Path(__file__).with_name("steady_network.c")


class BrowserError(Exception):
    """A script of a page has thrown, or the browser refuses a command."""


class Browser:
    """Use with `with`. Each `Page` has cookies and storage of its own."""

    def __init__(self, program: str = "chromium"):
        self.folder = Path(tempfile.mkdtemp(prefix="tribe-browser-"))
        self.pages: dict[str, Page] = {}
        self.answers: dict[int, dict[str, Any]] = {}
        self.count = 0
        self.unread = b""

        library = self.folder / "steady_network.so"
        subprocess.run(["clang", "-Wall", "-Werror", "-shared", "-fPIC", "-o", library, STEADY_NETWORK], check=True)

        its_input, self.writer = os.pipe()
        self.reader, its_output = os.pipe()
        # Chromium reads commands from descriptor 3 and writes to 4.
        self.process = subprocess.Popen(
            ["bash", "-c", f'exec "$@" 3<&{its_input} 4>&{its_output}', "bash", program, "--headless",
             "--remote-debugging-pipe", "--no-sandbox", "--disable-gpu", "--disable-dev-shm-usage", "--hide-scrollbars",
             "--disable-background-networking", "--disable-component-update", "--disable-sync", "--no-first-run",
             f"--user-data-dir={self.folder}", "about:blank"],
            env=os.environ | {"LD_PRELOAD": str(library)},
            pass_fds=(its_input, its_output), stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)
        os.close(its_input)
        os.close(its_output)

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        try:
            self.command("Browser.close")
            self.process.wait(ANSWER_SECONDS)
        finally:
            if self.process.poll() is None:
                self.process.kill()
                self.process.wait()
            os.close(self.writer)
            os.close(self.reader)
            shutil.rmtree(self.folder, ignore_errors=True)

    def command(self, method: str, session: str | None = None, **parameters: Any) -> dict[str, Any]:
        self.count += 1
        number = self.count
        message = {"id": number, "method": method, "params": parameters} | ({"sessionId": session} if session else {})
        os.write(self.writer, json.dumps(message).encode() + b"\0")
        deadline = time.monotonic() + ANSWER_SECONDS
        while number not in self.answers:
            if time.monotonic() > deadline:
                raise BrowserError(f"no answer to {method}")
            self.listen()
        answer = self.answers.pop(number)
        if "error" in answer:
            raise BrowserError(f"{method}: {answer['error']['message']}")
        result: dict[str, Any] = answer["result"]
        return result

    def listen(self) -> None:
        """Reads what the browser has to say, waiting until it says something."""
        data = os.read(self.reader, 1 << 20)
        if not data:
            raise BrowserError("the browser has ended")
        *messages, self.unread = (self.unread + data).split(b"\0")
        for text in messages:
            message = json.loads(text)
            if "id" in message:
                self.answers[message["id"]] = message
            elif page := self.pages.get(message.get("sessionId", "")):
                page.heard(message["method"], message["params"])

    def open(self, url: str, width: int = 1280, height: int = 800, dark: bool = False) -> "Page":
        context = self.command("Target.createBrowserContext")["browserContextId"]
        target = self.command("Target.createTarget", url="about:blank", browserContextId=context)["targetId"]
        session = self.command("Target.attachToTarget", targetId=target, flatten=True)["sessionId"]
        page = Page(self, session, target)
        self.pages[session] = page
        for domain in ("Page", "Runtime", "Network", "Log"):
            page.command(f"{domain}.enable")
        # Pages behind another one hardly run.
        page.command("Emulation.setFocusEmulationEnabled", enabled=True)
        page.command("Page.bringToFront")
        page.look(width, height, dark)
        page.go(url)
        return page


class Page:
    def __init__(self, browser: Browser, session: str, target: str):
        self.browser = browser
        self.session = session
        self.target = target
        # What the console shows as an error, and every request as the DevTools protocol describes it.
        self.errors: list[str] = []
        self.requests: list[dict[str, Any]] = []

    def heard(self, method: str, parameters: dict[str, Any]) -> None:
        if method == "Network.requestWillBeSent":
            self.requests.append(parameters["request"])
        elif method == "Runtime.exceptionThrown":
            details = parameters["exceptionDetails"]
            self.errors.append(details.get("exception", {}).get("description", details["text"]))
        elif method == "Runtime.consoleAPICalled" and parameters["type"] in ("error", "assert"):
            self.errors.append(" ".join(str(value.get("value", value)) for value in parameters["args"]))
        elif method == "Log.entryAdded" and parameters["entry"]["level"] == "error":
            self.errors.append(f"{parameters['entry']['text']} {parameters['entry'].get('url', '')}")

    def command(self, method: str, **parameters: Any) -> dict[str, Any]:
        return self.browser.command(method, self.session, **parameters)

    def look(self, width: int, height: int, dark: bool) -> None:
        """Another screen: its size in pixels, and whether people like it dark."""
        self.command("Emulation.setDeviceMetricsOverride", width=width, height=height, deviceScaleFactor=1,
                     mobile=width < 700)
        scheme = "dark" if dark else "light"
        self.command("Emulation.setEmulatedMedia", features=[{"name": "prefers-color-scheme", "value": scheme}])

    def close(self) -> None:
        self.browser.command("Target.closeTarget", targetId=self.target)
        del self.browser.pages[self.session]

    def go(self, url: str) -> None:
        self.command("Page.navigate", url=url)

    def evaluate(self, expression: str) -> Any:
        """What a script comes to; a promise is waited for."""
        answer = self.command("Runtime.evaluate", expression=expression, awaitPromise=True, returnByValue=True)
        if details := answer.get("exceptionDetails"):
            raise BrowserError(details.get("exception", {}).get("description", details["text"]))
        return answer["result"].get("value")

    def wait(self, expression: str, what: str, seconds: float = 10) -> None:
        """Until a script comes to something true. The TimeoutError lists the page's errors."""
        def holds() -> bool:
            try:
                return bool(self.evaluate(f"Boolean({expression})"))
            except BrowserError:
                # The page is being replaced.
                return False

        try:
            wait_until(holds, what, seconds)
        except TimeoutError as error:
            raise TimeoutError(f"{error}; the page's errors: {self.errors}") from None

    def press(self, key: str, text: str = "") -> None:
        """A key by its name (`Tab`, `Enter`), down and up again."""
        codes = {"Tab": 9, "Enter": 13, "Escape": 27, " ": 32, "ArrowLeft": 37, "ArrowRight": 39, "ArrowDown": 40}
        text = text or {"Enter": "\r", " ": " "}.get(key, "")
        common = {"key": key, "code": key, "windowsVirtualKeyCode": codes.get(key, 0)}
        self.command("Input.dispatchKeyEvent", type="keyDown", **common, **({"text": text} if text else {}))
        self.command("Input.dispatchKeyEvent", type="keyUp", **common)

    def type(self, text: str) -> None:
        self.command("Input.insertText", text=text)

    def tab_to(self, is_there: Callable[[str], bool], steps: int = 200) -> str:
        """Presses Tab until the focused element's name satisfies `is_there`; returns the name."""
        name = """(() => { const element = document.activeElement;
            return (element.getAttribute('aria-label') ?? (element.labels?.[0] ?? element).textContent).trim() })()"""
        for _ in range(steps):
            self.press("Tab")
            found: str = self.evaluate(name)
            if is_there(found):
                return found
        raise BrowserError("Tab does not lead there")

    def screenshot(self, file: Path, whole: bool = True) -> None:
        answer = self.command("Page.captureScreenshot", format="png", captureBeyondViewport=whole, **(
            {"clip": self.command("Page.getLayoutMetrics")["cssContentSize"] | {"scale": 1}} if whole else {}))
        file.write_bytes(base64.b64decode(answer["data"]))
