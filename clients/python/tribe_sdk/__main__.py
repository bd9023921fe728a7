"""`python -m tribe_sdk worker MODULE...`"""
import asyncio
import sys

from ._worker.options import WorkerOptions, parse_options, set_up_logging
from ._worker.supervisor import Supervisor


async def supervise(options: WorkerOptions) -> int:
    return await Supervisor(options).run()


def main() -> None:
    options = parse_options()
    set_up_logging(options.log_level)
    sys.exit(asyncio.run(supervise(options)))


if __name__ == "__main__":
    main()
