"""The two files of variables that users type, or save and put back: offsite.env, and a container's secrets/env.

Stand-ins for restic and tribe print what the scripts hand to them.
"""
import os
import re
import subprocess
from pathlib import Path

import pytest
from servers import REPOSITORY

DEPLOY = REPOSITORY / "scripts/deploy"
# Long enough for the container.
SECRET = "horse" * 7
OTHER_SECRETS = f"TRIBE_APP_TOKEN={'a' * 32}\nTRIBE_ADMIN_TOKEN={'b' * 32}\nTRIBE_SIGNING_KEY=whsec_{'c' * 32}\n"
# The secret that a test varies. Both scripts take any name.
NAME = "TRIBE_PEER_SECRET"


class Script:
    """With a folder of its own in place of those of the system."""

    def __init__(self, folder: Path, source: str, file: str, words: list[str]):
        self.folder = folder
        self.file = folder / file
        self.words = words
        self.file.parent.mkdir(exist_ok=True)
        programs = {
            "script": re.sub("/etc/tribe|/var/lib/tribe|/dev/shm/tribe", str(folder), (DEPLOY / source).read_text()),
            "restic": f"#!/bin/sh\nprintenv {NAME}\n",
            "tribe": f"#!/bin/sh\ncat {folder}/secret\n",
            "mountpoint": "#!/bin/sh\n"}
        if words[0] == "node":
            # As root, the script would turn into the user tribe.
            programs["id"] = "#!/bin/sh\necho 10001\n"
        for name, text in programs.items():
            (folder / name).write_text(text)
            (folder / name).chmod(0o755)

    def run(self, text: str, encoding: str = "utf-8") -> subprocess.CompletedProcess[str]:
        self.file.write_bytes(text.encode(encoding))
        self.file.chmod(0o600)
        return subprocess.run([self.folder / "script", *self.words], cwd=self.folder, capture_output=True, text=True,
                              env={"PATH": f"{self.folder}:{os.environ['PATH']}", "LANG": "C.UTF-8"}, timeout=60,
                              check=False)

    def value_from(self, text: str, encoding: str = "utf-8") -> str:
        done = self.run(text, encoding)
        assert (done.returncode, done.stderr) == (0, "")
        return done.stdout.removesuffix("\n")

    def refusal_of(self, text: str) -> str:
        done = self.run(text)
        assert done.returncode != 0 and done.stdout == "" and "horse" not in done.stderr
        return done.stderr


@pytest.fixture
def offsite(tmp_path: Path) -> Script:
    return Script(tmp_path, "offsite", "offsite.env", ["restic", "init"])


@pytest.fixture
def entry(tmp_path: Path) -> Script:
    return Script(tmp_path, "container/entry", "secrets/env", ["node", "n1"])


@pytest.fixture(params=["offsite", "entry"])
def script(request: pytest.FixtureRequest) -> Script:
    return request.getfixturevalue(request.param)


@pytest.mark.parametrize("line", [
    "N=V", "N='V'", 'N="V"', "export N=V", " \tN=V", "  export\tN='V'", "N = 'V'", "N=V \t", "N=V # Bob's; $(false)",
    'N="V"\t# "old"', "  # it's new\n \t\nN=V"])
def test_an_ordinary_line_has_its_value(script: Script, line: str) -> None:
    assert script.value_from(OTHER_SECRETS + line.replace("V", SECRET).replace("N", NAME)) == SECRET


@pytest.mark.parametrize("typed, value", [
    ('"Bob\'s;#~"', "Bob's;#~"), ("'$a`b`\\\"'", '$a`b`\\"'), ("'Bob'\\''s$'", "Bob's$"), ("'Bob'\"'\"'s$'", "Bob's$"),
    ('"\\$\\"\\\\\\`"', '$"\\`'), ("a#b~c!*?[d]{e}^=:/@%+", "a#b~c!*?[d]{e}^=:/@%+")])
def test_special_characters_arrive(script: Script, typed: str, value: str) -> None:
    line = f"{NAME}={typed[:-1]}{SECRET}{typed[-1]}" if typed[0] in "'\"" else f"{NAME}={typed}{SECRET}"
    assert script.value_from(OTHER_SECRETS + line) == value + SECRET


@pytest.mark.parametrize("encoding, mark", [
    ("utf-8", ""), ("utf-8", "\ufeff"), ("utf-16-le", "\ufeff"), ("utf-16-be", "\ufeff"), ("cp1252", "")])
def test_a_file_from_windows_is_read(script: Script, encoding: str, mark: str) -> None:
    text = f"{mark}{NAME}={SECRET}\n\n# Für den Laden\n{OTHER_SECRETS}".replace("\n", "\r\n")
    assert script.value_from(text, encoding) == SECRET


@pytest.mark.parametrize("encoding", ["utf-8", "utf-16"])
@pytest.mark.parametrize("typed, value", [("Käse", "Käse"), ('" 5 € a day "', " 5 € a day "), ("''", "")])
def test_a_password_may_have_any_text(offsite: Script, typed: str, value: str, encoding: str) -> None:
    assert offsite.value_from(f"{NAME}={typed}\n", encoding) == value


@pytest.mark.parametrize("typed", [
    "Xk9$horse", '"Xk9$horse"', '"`horse`"', "$(horse)", "a horse", "a;horse", "a&horse", "a|horse", "a>horse",
    "a\\horse", '"horse\\"', "~/horse", "a:~/horse", "'horse", "a'horse'b", "'a'horse'b'", '"a"horse"b"', "'a'#horse",
    " # horse", "‘horse’", "horse\u00a0", "a\rhorse", "'a\nhorse'"])
def test_a_value_that_could_be_misread_is_refused_by_its_line(script: Script, typed: str) -> None:
    assert f"line 4 of {script.file} must" in script.refusal_of(f"{OTHER_SECRETS}{NAME}={typed}\n")


@pytest.mark.parametrize("text", [
    "", OTHER_SECRETS, f"{OTHER_SECRETS}{NAME}=horse", f"{OTHER_SECRETS}{SECRET}",
    f"{OTHER_SECRETS.replace('whsec_', '')}{NAME}={SECRET}"], ids=["empty", "missing", "cut", "no-name", "no-prefix"])
def test_wrong_kept_secrets_ask_for_the_saved_copy_and_not_for_new_ones(entry: Script, text: str) -> None:
    refusal = entry.refusal_of(text)
    assert "put your saved copy back" in refusal and "new set" not in refusal
    assert entry.file.read_text() == text


def test_restic_gets_its_arguments_and_gives_its_exit_code(offsite: Script) -> None:
    (offsite.folder / "restic").write_text('#!/bin/sh\nprintf "%s|" "$@"\nexit 3\n')
    offsite.words = ["restic", "dump", "two words"]
    done = offsite.run(OTHER_SECRETS)
    assert (done.returncode, done.stdout) == (3, "dump|two words|")


def test_another_command_starts_no_upload(offsite: Script) -> None:
    offsite.words = ["snapshots"]
    assert "usage" in offsite.refusal_of(OTHER_SECRETS)


def test_the_manual_runs_restic_only_through_the_script() -> None:
    page = "".join((REPOSITORY / f"docs/{name}.md").read_text() for name in ("backup", "restore", "backup-reference"))
    assert set(re.findall(r"(\S*\s?)restic (?:init|dump|snapshots|check)", page.replace("`", " "))) == {
        "/usr/lib/tribe/offsite "}
