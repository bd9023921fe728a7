"""A PostgreSQL of the test's own, on loopback."""
import os
import shutil
import signal
import subprocess
from pathlib import Path

import psycopg
from servers import Server


class Postgres(Server):
    name = "postgres"
    start_seconds = 60

    def __init__(self):
        super().__init__()
        self.programs = max(Path("/usr/lib/postgresql").glob("*/bin/initdb")).parent
        self.as_owner = ["env", "-C", str(self.folder)]
        # PostgreSQL refuses to run as root.
        if os.geteuid() == 0:
            shutil.chown(self.folder, "postgres")
            self.as_owner += ["setpriv", "--reuid=postgres", "--regid=postgres", "--clear-groups"]
        initdb = [self.programs / "initdb", "--no-sync", "--auth=trust", "--username=shop", "--encoding=UTF8", "data"]
        subprocess.run([*self.as_owner, *initdb], check=True, stdout=subprocess.DEVNULL, timeout=120)

    def command(self):
        return [*self.as_owner, self.programs / "postgres", "-D", "data", "-F", "-h", "127.0.0.1", "-k", "", "-p",
                str(self.port)]

    def is_ready(self):
        try:
            return bool(self.query("SELECT 1"))
        except psycopg.OperationalError:
            return False

    def stop(self):
        """SIGTERM would wait for all clients to leave."""
        self.process.send_signal(signal.SIGINT)
        return self.process.wait(60)

    def query(self, sql):
        """The first column of each row."""
        with psycopg.connect(f"postgresql://shop@127.0.0.1:{self.port}/postgres") as connection:
            cursor = connection.execute(sql)
            return [row[0] for row in cursor] if cursor.description else []

    def count_clients(self):
        others = "backend_type = 'client backend' AND pid <> pg_backend_pid()"
        return self.query(f"SELECT count(*) FROM pg_stat_activity WHERE {others}")[0]
