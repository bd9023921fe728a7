"""A PostgreSQL of the test's own, which it can query."""
import psycopg
from postgres_server import PostgresServer


class Postgres(PostgresServer):
    def query(self, sql):
        """The first column of each row."""
        with psycopg.connect(f"postgresql://shop@127.0.0.1:{self.port}/postgres") as connection:
            cursor = connection.execute(sql)
            return [row[0] for row in cursor] if cursor.description else []

    def count_clients(self):
        others = "backend_type = 'client backend' AND pid <> pg_backend_pid()"
        return self.query(f"SELECT count(*) FROM pg_stat_activity WHERE {others}")[0]
