"""The data of the detector, and its held-out loss: shapes.py prepare | score"""

from __future__ import annotations

import csv
import random
import sys
from pathlib import Path

from PIL import Image, ImageDraw

SIZE = 96  # pixels
IMAGES = {"train": 256, "val": 48}


def prepare() -> None:
    """Draw squares and discs."""
    random.seed(0)
    for part, count in IMAGES.items():
        for folder in "images", "labels":
            Path("shapes", folder, part).mkdir(parents=True)
        for number in range(count):
            image, boxes = Image.new("RGB", (SIZE, SIZE)), []
            for _ in range(random.randint(1, 3)):
                kind, side = random.randrange(2), random.randint(20, 40)
                x, y = random.randrange(SIZE - side), random.randrange(SIZE - side)
                pen = ImageDraw.Draw(image)
                (pen.rectangle, pen.ellipse)[kind](
                    (x, y, x + side, y + side), tuple(random.choices(range(99, 256), k=3))
                )
                boxes.append(f"{kind} {(x + side / 2) / SIZE} {(y + side / 2) / SIZE} {side / SIZE} {side / SIZE}\n")
            image.save(f"shapes/images/{part}/{number}.png")
            Path(f"shapes/labels/{part}/{number}.txt").write_text("".join(boxes))
    Path("shapes/data.yaml").write_text("train: images/train\nval: images/val\nnames: [square, disc]\n")


def score() -> float:
    """Return the sum of the detector's losses after its last epoch."""
    (results,) = Path().glob("[!.]*/**/results.csv")
    with results.open() as file:
        *_, last = csv.DictReader(file)
    return sum(float(value) for name, value in last.items() if name.startswith("val/"))


if sys.argv[1] == "prepare":
    prepare()
else:
    print(score())
