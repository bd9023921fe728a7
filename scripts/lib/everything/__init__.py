"""The parts of `scripts/soak everything`.

    nodes       three nodes with tokens and a secret, and connections that show the token
    activity    what a client repeats at a steady pace, and which of its errors a kill explains
    cache       activities of the cache, over HTTP and the Redis protocol
    jobs        producers, workers, pushes and a schedule
    operations  breakers, metrics, the dashboard and backups
    growth      memory, open files and disk over time
"""
