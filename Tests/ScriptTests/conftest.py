"""The Python of scripts/lib, tested without any node."""
import sys
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[2] / "scripts/lib"))
sys.path.insert(0, str(Path(__file__).resolve().parents[2] / "scripts/lib/harness"))
sys.path.insert(0, str(Path(__file__).resolve().parents[2] / "scripts/lib/soak"))
