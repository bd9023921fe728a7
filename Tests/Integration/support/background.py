"""Work that goes on while a test does something else."""
import threading
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager


@contextmanager
def repeating(*steps):
    """Calls each step again and again, on a thread of its own."""
    is_over = threading.Event()

    def repeat(step):
        while not is_over.is_set():
            step()

    with ThreadPoolExecutor(len(steps)) as pool:
        runs = [pool.submit(repeat, step) for step in steps]
        try:
            yield
        finally:
            is_over.set()
            for run in runs:
                run.result()
