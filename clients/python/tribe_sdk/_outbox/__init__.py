"""The outbox: jobs as rows of the application's own database, so that they commit or roll back with its other rows.

A row holds a finished request and its idempotency key. It is sent after the commit, and deleted once a node has stored
the job. Whoever dies between those two steps leaves the row to be sent again, and the key absorbs the repeat. So any
number of processes may send, with no leader. Row locks only save them double work.

Rows that replace each other share a *line*, of which only the first may be sent. Otherwise an old payload could arrive
after a newer one. A row that a node refuses is *parked* with its error, and waits for an operator.

A row can also hold a *call*, which notifies or cancels the jobs with a tag, or deletes from the cache.

    rows        turns a job or one of the `calls` into a row, after `checks` has judged it as a node would
    table       says when rows are sent; Django and SQLAlchemy supply the connection
    sweep       goes through the table page by page, with the SQL in `statements`
    order       says which rows of a page may be sent
    delivery    sends them, and says what is to become of each
    relay       sweeps in a worker, and reports what is left; `watch` replaces it if its database goes silent
"""
