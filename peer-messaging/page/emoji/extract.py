#!/usr/bin/env python3
"""Prints es.tsv: each emoji with its Spanish name and further keywords, from Unicode's CLDR.

    extract.py CLDR/common emoji-test.txt

Debian has the two in unicode-cldr-core and unicode-data. LICENSE.txt is that of the data.
"""

import sys
from pathlib import Path
from xml.etree import ElementTree

names: dict[str, str] = {}
keywords: dict[str, str] = {}
for folder in ("annotations", "annotationsDerived"):
    for entry in ElementTree.parse(Path(sys.argv[1], folder, "es.xml")).iter("annotation"):
        (names if entry.get("type") == "tts" else keywords)[entry.attrib["cp"]] = entry.text or ""

print("# Made by extract.py from the CLDR, copyright Unicode, Inc. See LICENSE.txt.")
for line in Path(sys.argv[2]).read_text(encoding="utf-8").splitlines():
    if "; fully-qualified" not in line or "skin tone" in line:
        continue
    emoji = "".join(chr(int(code, 16)) for code in line.split(";")[0].split())
    key = emoji.replace("\ufe0f", "")
    if name := names.get(key):
        more = set(keywords.get(key, "").lower().split()) - set(name.lower().replace(":", "").split())
        print(f"{emoji}\t{name}\t{' '.join(sorted(it for it in more if len(it) > 2))}".rstrip())
