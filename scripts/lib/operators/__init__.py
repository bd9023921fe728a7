"""A random walk through what operators do to a cluster: `scripts/soak operators`.

    steps.py        which steps the manual allows in a state, and how they are drawn and printed; pure
    model.py        what the keys and jobs must be, given the answers that clients got; pure
    writes.py       random writes of all types with their effects, and how to read a key back; pure
    fleet.py        the nodes, their settings and their network
    actions.py      what each step does to the fleet
    key_clients.py, job_client.py, traffic.py      the clients, and the threads that pace them
    checks.py       what must hold for the nodes after a step
    memory.py       whether their memory stays flat over the whole walk; pure
"""
