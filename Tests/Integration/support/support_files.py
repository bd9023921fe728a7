"""Where tests find the C sources, PHP programs and archives that they use."""
from pathlib import Path

SUPPORT = Path(__file__).parent
