"""A MariaDB of the test's own, on loopback. Its user `root` needs no password, and has the database `shop`."""
import getpass
import subprocess

import pymysql
from servers import Server


class MariaDB(Server):
    name = "mariadb"
    start_seconds = 60

    def __init__(self):
        super().__init__()
        self.flags = [
            "--no-defaults", f"--datadir={self.folder}/data", f"--user={getpass.getuser()}",
            "--innodb-log-file-size=8M", "--innodb-flush-log-at-trx-commit=0", "--skip-name-resolve"]
        subprocess.run(
            ["mariadb-install-db", *self.flags, "--auth-root-authentication-method=normal", "--skip-test-db"],
            check=True, capture_output=True, timeout=120)

    def command(self):
        return ["/usr/sbin/mariadbd", *self.flags, "--bind-address=127.0.0.1", f"--port={self.port}",
                f"--socket={self.folder}/socket", "--character-set-server=utf8mb4"]

    def is_ready(self):
        try:
            with pymysql.connect(host="127.0.0.1", port=self.port, user="root") as connection:
                connection.query("CREATE DATABASE IF NOT EXISTS shop")
        except pymysql.OperationalError:
            return False
        return True
