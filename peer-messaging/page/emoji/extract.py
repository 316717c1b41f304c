#!/usr/bin/env python3
"""Prints es.tsv or en.tsv: each emoji with its name and further keywords, from Unicode's CLDR.

    extract.py CLDR/common emoji-test.txt [es|en]

Debian has the two in unicode-cldr-core and unicode-data. LICENSE.txt is that of the data.
English needs CLDR 46 or later, which has everyday words such as "lol" and "yes".
"""

import sys
from pathlib import Path
from xml.etree import ElementTree

language = sys.argv[3] if len(sys.argv) > 3 else "es"
# Spanish words of two letters are articles and prepositions. English has "ok", "no" and "hi".
shortest = 3 if language == "es" else 2
names: dict[str, str] = {}
keywords: dict[str, str] = {}
for folder in ("annotations", "annotationsDerived"):
    for entry in ElementTree.parse(Path(sys.argv[1], folder, f"{language}.xml")).iter("annotation"):
        (names if entry.get("type") == "tts" else keywords)[entry.attrib["cp"]] = entry.text or ""

print("# Made by extract.py from the CLDR, copyright Unicode, Inc. See LICENSE.txt.")
for line in Path(sys.argv[2]).read_text(encoding="utf-8").splitlines():
    if "; fully-qualified" not in line or "skin tone" in line:
        continue
    emoji = "".join(chr(int(code, 16)) for code in line.split(";")[0].split())
    key = emoji.replace("\ufe0f", "")
    if name := names.get(key):
        more = set(keywords.get(key, "").lower().split()) - set(name.lower().replace(":", "").split())
        print(f"{emoji}\t{name}\t{' '.join(sorted(it for it in more if len(it) >= shortest))}".rstrip())
