"""Random handlers, cut off at random points: all runs of a job agree, and no saved step runs again."""
import os
import subprocess

from servers import REPOSITORY, Tribe


def play(seeds: int, url: str = "") -> None:
    result = subprocess.run(
        ["node", REPOSITORY / "clients/typescript/test/random-handlers.js", "1", str(seeds)],
        env=os.environ | {"TRIBE_URL": url}, capture_output=True, text=True, timeout=120, check=False)
    assert (result.returncode, result.stdout) == (0, f"{seeds} seeds pass\n"), result.stderr


def test_all_runs_agree_in_the_imitation() -> None:
    play(300)


def test_all_runs_agree_on_a_node() -> None:
    with Tribe() as node:
        play(15, f"http://127.0.0.1:{node.port}")
