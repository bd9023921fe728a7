"""A PostgreSQL of one's own, on loopback. Its user `shop` needs no password."""
import os
import shutil
import signal
import subprocess
from pathlib import Path

from servers import Server


class PostgresServer(Server):
    name = "postgres"
    start_seconds = 60

    def __init__(self) -> None:
        super().__init__()
        self.programs = max(Path("/usr/lib/postgresql").glob("*/bin/initdb")).parent
        self.as_owner = ["env", "-C", str(self.folder)]
        # PostgreSQL refuses to run as root.
        if os.geteuid() == 0:
            shutil.chown(self.folder, "postgres")
            self.as_owner += ["setpriv", "--reuid=postgres", "--regid=postgres", "--clear-groups"]
        flags = ["--no-sync", "--auth=trust", "--username=shop", "--encoding=UTF8"]
        subprocess.run([*self.as_owner, self.programs / "initdb", *flags, "data"], check=True,
                       stdout=subprocess.DEVNULL, timeout=120)

    def command(self) -> list[str]:
        flags = ["-D", "data", "-F", "-h", "127.0.0.1", "-k", "", "-p", str(self.port)]
        return [*self.as_owner, str(self.programs / "postgres"), *flags]

    def is_ready(self) -> bool:
        flags = ["--quiet", "--host=127.0.0.1", f"--port={self.port}", "--username=shop", "--dbname=postgres"]
        return subprocess.run([self.programs / "pg_isready", *flags], check=False, timeout=30).returncode == 0

    def stop(self) -> int:
        """SIGTERM would wait for all clients to leave."""
        assert self.process
        self.process.send_signal(signal.SIGINT)
        return self.process.wait(60)
