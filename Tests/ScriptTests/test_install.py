"""scripts/install, as a user whose `sudo` only takes notes."""
import os
import subprocess
from pathlib import Path

import pytest

INSTALL = Path(__file__).resolve().parents[2] / "scripts/install"
STAND_INS = {
    "id": "echo 1000",
    "systemctl": "",
    "sudo": """echo "$*" >> "$NOTES"
        case "$*" in
        tee*) cat ;;
        *"apt-get install"*) touch "$NOTES.installed"; exit "$APT_EXIT" ;;
        esac""",
    "dpkg-query": r"""case "$*" in
        -L*) printf '%s\n' "/usr/bin/$2" "/etc/init.d/$2" "/lib/systemd/system/$2"{,@}.service ;;
        *Package*) echo installed nginx; [ ! -e "$NOTES.installed" ] || printf 'installed %s\n' redis systemd ;;
        esac""",
}


@pytest.mark.parametrize("apt_exit", [0, 1])
def test_only_the_services_that_it_has_installed_are_disabled(tmp_path, apt_exit):
    for name, text in STAND_INS.items():
        (tmp_path / name).write_text(f"#!/bin/bash\n{text}\n")
        (tmp_path / name).chmod(0o755)
    notes = tmp_path / "notes"
    variables = {"PATH": f"{tmp_path}:{os.environ['PATH']}", "NOTES": str(notes), "APT_EXIT": str(apt_exit)}

    assert subprocess.run([INSTALL, "soak"], env=os.environ | variables, check=False).returncode == apt_exit
    disabled = [line for line in notes.read_text().splitlines() if "disable" in line]
    assert disabled == ["update-rc.d redis disable", "systemctl -q disable redis.service"]
