"""Data directories that look as if an earlier release had used them."""
import json
import uuid
from pathlib import Path


def leave_directory(folder: Path, node_id: str) -> None:
    """Call it before the node's first start. Its cluster then waits for `tribe upgrade finish`, and until then Redis
    database 0 is the cache of /v1/cache."""
    folder.mkdir(mode=0o700, parents=True)
    record = {"format": 1, "id": node_id, "uid": str(uuid.uuid4()), "boot": 1, "joined": 1, "fixed": {}}
    (folder / "node.json").write_text(json.dumps(record))
