"""Headless Chromium, for the tests of the report's page and for scripts/screenshot.py."""

import os
import shutil

from selenium import webdriver
from selenium.webdriver.chrome.service import Service

# Without these flags Chromium contacts Google's servers when it starts.
OFFLINE_FLAGS = ["--disable-quic", "--no-first-run", "--disable-background-networking",
                 "--disable-component-update", "--disable-sync"]


def program(name):
    path = shutil.which(name)
    if not path:
        raise RuntimeError(f"{name} is not in PATH; run scripts/setup.sh --browser")
    return path


def start_browser():
    """A Selenium driver that logs the console and the network. The caller must quit() it."""
    options = webdriver.ChromeOptions()
    options.binary_location = program("chromium")
    for flag in ["--headless", "--disable-gpu", "--disable-dev-shm-usage", "--hide-scrollbars",
                 "--disable-lcd-text", *OFFLINE_FLAGS]:
        options.add_argument(flag)
    if os.geteuid() == 0:
        options.add_argument("--no-sandbox")  # Chromium refuses to start as root with its sandbox
    options.set_capability("goog:loggingPrefs", {"browser": "ALL", "performance": "ALL"})
    return webdriver.Chrome(service=Service(program("chromedriver")), options=options)


def set_screen(browser, width, height=900, scale=1, dark=False):
    browser.execute_cdp_cmd("Emulation.setDeviceMetricsOverride", {
        "width": width, "height": height, "deviceScaleFactor": scale, "mobile": False})
    browser.execute_cdp_cmd("Emulation.setEmulatedMedia", {
        "features": [{"name": "prefers-color-scheme", "value": "dark" if dark else "light"}]})
