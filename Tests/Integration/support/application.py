"""A web application in Node.js with the client, driven line by line."""
import json
import os
import subprocess
from pathlib import Path

from relay import Relay
from servers import REPOSITORY

CLIENT = REPOSITORY / "clients/typescript/dist/tribe.js"
SCRIPT = Path(__file__).with_name("application.mjs")


class JavaScriptError(Exception):
    def __init__(self, error: dict):
        super().__init__(f"{error['name']}: {error['message']}")
        self.name = error["name"]
        self.code = error.get("code")


class Application:
    """One process, configured as a web application is: by variables.

    `run` calls an async function with this body and returns its result. The body sees the client as `tribe`, an object
    `kept` for what later calls need, and `values` by their names. `begin` does not wait; `finish` does.
    """

    # The fixture `way` sets it.
    delay = 0.0

    def __init__(self, *urls: str, **variables: str):
        inherited = {name: value for name, value in os.environ.items() if not name.startswith("TRIBE_")}
        self.relays = [Relay(url, self.delay) for url in urls if self.delay]
        if urls:
            variables["TRIBE_URL"] = ",".join([relay.url for relay in self.relays] or urls)
        self.process = subprocess.Popen(
            ["node", SCRIPT], stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True,
            env=inherited | {"TRIBE_CLIENT": str(CLIENT)} | variables)
        self.begun = 0
        self.answers: dict[int, dict] = {}

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.process.kill()
        self.process.communicate()
        for relay in self.relays:
            relay.close()

    def run(self, code: str, **values):
        return self.finish(self.begin(code, **values))

    def begin(self, code: str, **values) -> int:
        self.begun += 1
        self.process.stdin.write(json.dumps({"number": self.begun, "code": code, "values": values}) + "\n")
        self.process.stdin.flush()
        return self.begun

    def finish(self, number: int):
        while number not in self.answers:
            line = self.process.stdout.readline()
            assert line, self.process.stderr.read()
            answer = json.loads(line)
            self.answers[answer["number"]] = answer
        answer = self.answers.pop(number)
        if "error" in answer:
            raise JavaScriptError(answer["error"])
        return answer.get("result")

    def end(self) -> str:
        """Ends the application as its last work ends, and returns what it has logged."""
        _, errors = self.process.communicate(timeout=20)
        assert self.process.returncode == 0, errors
        return errors
