"""Makes a picture of a run's report, such as the one in docs/guides/reports.md.

usage: build/env/all/bin/python scripts/screenshot.py RUN OUT.png [--dark] [--whole] [--width N]

The picture ends below the timeline unless --whole is given. The report is regenerated from the
run's record, so it shows the page that the current build produces. `make picture` installs what
this script needs.
"""

import argparse
import base64
import pathlib
import subprocess
import sys
import tempfile

ROOT = pathlib.Path(__file__).resolve().parent.parent
sys.path.insert(0, str(ROOT / "tests" / "support"))

from browser import set_screen, start_browser  # noqa: E402

REMOVE_BELOW_TIMELINE = """
    const last = document.getElementById("progress");
    while (last.nextSibling) last.nextSibling.remove();"""


def screenshot(page, options):
    browser = start_browser()
    try:
        set_screen(browser, options.width, scale=2, dark=options.dark)
        browser.get(page.as_uri())
        if not options.whole:
            browser.execute_script(REMOVE_BELOW_TIMELINE)
        height = browser.execute_script("return document.getElementById('page').offsetHeight")
        clip = {"x": 0, "y": 0, "width": options.width, "height": height, "scale": 1}
        picture = browser.execute_cdp_cmd("Page.captureScreenshot",
                                          {"clip": clip, "captureBeyondViewport": True})
        return base64.b64decode(picture["data"])
    finally:
        browser.quit()


def main():
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("run", help="NAME, NAME/7 or the folder of a run")
    parser.add_argument("out", type=pathlib.Path, help="the PNG file to write")
    parser.add_argument("--dark", action="store_true", help="use the dark theme")
    parser.add_argument("--whole", action="store_true", help="show the whole page")
    parser.add_argument("--width", type=int, default=1100,
                        help="the width of the window in pixels (default: 1100)")
    parser.add_argument("--program", default=ROOT / "build" / "hemiola",
                        help="the path of the hemiola executable")
    options = parser.parse_args()
    with tempfile.TemporaryDirectory() as folder:
        page = pathlib.Path(folder) / "report.html"
        result = subprocess.run([options.program, "report", options.run, "--out", page],
                                stdout=subprocess.DEVNULL, check=False)
        if result.returncode != 0:
            return result.returncode
        options.out.write_bytes(screenshot(page, options))
    print(options.out)
    return 0


if __name__ == "__main__":
    sys.exit(main())
