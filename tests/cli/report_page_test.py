"""Report pages in headless Chromium: for finished runs, live runs and comparisons."""

import copy
import json
import os
import signal

import pytest
from conftest import nodes_of, wait_until
from reports import endless_run, served

ATTACK = "</script><script>window.attacked = 1</script><img src=http://example.org/x><!-- {{data}}"

# The number of clearly coloured pixels in each canvas below an element. Axes and labels are grey.
COLOURED_PIXELS = """
    return [...document.querySelectorAll(arguments[0] + " canvas")].map((canvas) => {
      const {data} = canvas.getContext("2d").getImageData(0, 0, canvas.width, canvas.height);
      let count = 0;
      for (let i = 0; i < data.length; i += 4) {
        const channels = [data[i], data[i + 1], data[i + 2]];
        count += data[i + 3] > 0 && Math.max(...channels) - Math.min(...channels) > 60;
      }
      return count;
    });"""

# The tooltips along a horizontal line through a chart, at this fraction of its height.
TOOLTIPS = """
    const target = document.querySelector(arguments[0]);
    const box = target.getBoundingClientRect();
    const texts = [];
    for (let x = 0; x < box.width; x += 3) {
      target.dispatchEvent(new PointerEvent("pointermove",
        {clientX: box.left + x, clientY: box.top + arguments[1] * box.height}));
      if (!document.getElementById("tooltip").hidden) {
        texts.push(document.getElementById("tooltip").textContent);
      }
    }
    return texts.join("\\n");"""


class Page:
    """Reads the page through scripts, because a live page cannot update while a script runs."""

    def __init__(self, browser):
        self.browser = browser
        self.run = browser.execute_script

    def open(self, url, width=1200, dark=False):
        from browser import set_screen
        set_screen(self.browser, width, dark=dark)
        self.browser.get("about:blank")
        self.requests()
        self.browser.get(url)

    def text(self, selector):
        return self.run("return document.querySelector(arguments[0])?.textContent ?? ''", selector)

    def count(self, selector):
        return self.run("return document.querySelectorAll(arguments[0]).length", selector)

    def has_data(self, selector):
        counts = self.run(COLOURED_PIXELS, selector)
        return bool(counts) and min(counts) > 10

    def tooltips(self, selector, height):
        return self.run(TOOLTIPS, selector, height)

    def overflows(self):
        return self.run("return document.documentElement.scrollWidth > window.innerWidth")

    def updates(self):
        return self.run("return document.body.dataset.updates")

    def requests(self):
        """The URLs that were requested since the last call."""
        events = [json.loads(entry["message"])["message"]
                  for entry in self.browser.get_log("performance")]
        urls = {event["params"]["request"]["url"] for event in events
                if event["method"] == "Network.requestWillBeSent"}
        return {url for url in urls if not url.startswith("data:")}

    def console(self):
        """The messages since the last call, except for a hint that COLOURED_PIXELS causes."""
        return [entry["message"] for entry in self.browser.get_log("browser")
                if "willReadFrequently" not in entry["message"]]


@pytest.fixture(scope="module")
def chromium():
    from browser import start_browser  # imported late, because the quick tier has no Selenium
    browser = start_browser()
    yield browser
    browser.quit()


@pytest.fixture
def page(chromium):
    opened = Page(chromium)
    opened.console()
    yield opened
    assert opened.console() == []


def simulate(hemiola, out, *args):
    done = hemiola.run("sim", hemiola.job, "--out", out, *args)
    assert done.returncode == 0, done.stderr
    return (hemiola.folder / out / "report.html").as_uri()


def edit_record(hemiola, out, edit):
    path = hemiola.folder / out / "record.json"
    record = json.loads(path.read_text())
    edit(record)
    path.write_text(json.dumps(record))
    done = hemiola.run("report", out)
    assert done.returncode == 0, done.stderr


def compare(hemiola, *runs):
    assert hemiola.run("compare", *runs).returncode == 0
    return (hemiola.folder / "comparison.html").as_uri()


@pytest.mark.parametrize("width, dark", [(1600, False), (360, True)])
def test_every_panel_has_data_and_a_killed_node_appears(hemiola, page, width, dark):
    url = simulate(hemiola, "out", "--nodes=4", "--slow-node=2:6x", "--kill=1:3ms",
                   "sync.scheme=ssp(1)", "sync.placement=static")
    page.open(url, width, dark)
    assert page.text("#header .badge") == "finished"
    assert page.text("#verdict .sentence").endswith(".")
    assert "Node 2" in page.text("#verdict")
    assert "Node 1 failed" in page.text("#verdict")
    for panel in ("curves", "timeline", "waiting", "traffic", "throughput", "sent", "staleness",
                  "cache"):
        assert page.has_data(f"#{panel}"), panel
    assert page.count("#nodes tbody tr") == 4
    assert page.count("#nodes tbody tr:nth-child(2) .badge.failed") == 1
    assert "Node 1 failed" in page.tooltips("#timeline .u-over", 1.5 / 4)
    assert "for node 2" in page.tooltips("#timeline .u-over", 0.5 / 4)
    assert "waited for node 2" in page.tooltips("#waiting canvas", 0.9)
    assert "ssp(1)" in page.text("#settings > .settings")
    assert not page.overflows()
    assert page.requests() == {url}


def test_a_single_node_has_no_empty_panels(hemiola, page):
    hemiola.train("--nodes=1", "--workers=1")
    page.open((hemiola.run_folder() / "report.html").as_uri())
    assert page.count("#waiting, #traffic, #sent") == 0
    assert page.has_data("#page")
    assert page.has_data("#memory")


def test_the_page_of_a_run_that_failed_at_once_shows_the_reason(hemiola, page):
    def fail(record):
        record["run"].update(state="failed", failure="the disk is full", final_metrics={})
        record["processes"] = []

    url = simulate(hemiola, "out", "--nodes=2")
    edit_record(hemiola, "out", fail)
    page.open(url)
    assert page.text("#header .badge") == "failed"
    assert "the disk is full" in page.text("#header")
    assert page.count("canvas") == 0


def test_the_strings_of_a_record_are_shown_as_text(hemiola, page):
    def inject_attack(record):
        run = record["run"]
        run.update(job=ATTACK, scheme=ATTACK, model=ATTACK, state="failed", failure=ATTACK,
                   settings={ATTACK: ATTACK, "__proto__": "x" * 300}, written_settings=[ATTACK],
                   final_metrics={ATTACK: 1, "__proto__": 2}, tables=[{"name": ATTACK, "dim": 1}])
        for process in record["processes"]:
            process["host"] = ATTACK
        metrics = record["processes"][0]["metrics"]
        metrics.update({name: metrics["loss"] for name in (ATTACK, "__proto__", "constructor")})

    url = simulate(hemiola, "out", "--nodes=2")
    simulate(hemiola, "other", "--nodes=2")
    edit_record(hemiola, "out", inject_attack)
    for address, selectors in ((url, ["h1", "#curves", "#nodes", "#settings", "#tables"]),
                               (compare(hemiola, "out", "other"), ["#results", "#differences"])):
        page.open(address, width=360)
        for selector in selectors:
            assert ATTACK in page.text(selector), selector
        assert "__proto__" in page.run(
            "return [...document.querySelectorAll('figure h3')].map((h) => h.textContent)")
        assert page.run("return window.attacked") is None
        assert page.count("#page script, img") == 0
        assert not page.overflows()
        assert page.requests() == {address}


def test_the_content_security_policy_forbids_requests(hemiola, page):
    page.open(simulate(hemiola, "out", "--nodes=2"))
    directive = page.browser.execute_async_script("""
        addEventListener("securitypolicyviolation", (e) => arguments[0](e.effectiveDirective));
        fetch("http://127.0.0.1:9/").catch(() => {});""")
    assert directive == "connect-src"
    page.open("about:blank")
    assert page.console()  # This also shows that the other tests would notice a console message.


def test_256_nodes_fit_on_a_phone_and_on_a_wide_screen(hemiola, page):
    def expand_to_256_nodes(record):
        first, second = record["processes"]
        others = [copy.deepcopy(second) | {"node": node} for node in range(1, 256)]
        record["processes"] = [first, *others]
        for process in record["processes"]:
            process["peers"] = {"node": list(range(256)), "waited_seconds": [1.23e-5] * 256,
                                "bytes_received": [123456] * 256}

    url = simulate(hemiola, "out", "--nodes=2", "sync.scheme=bsp")
    edit_record(hemiola, "out", expand_to_256_nodes)
    assert (hemiola.folder / "out" / "report.html").stat().st_size < 2_500_000
    for width in (360, 1920):
        page.open(url, width)
        assert page.has_data("#page")
        assert "Node 255" in page.tooltips("#timeline .u-over", 255.5 / 256)
        assert page.count("#all-nodes tbody tr") == 256
        assert not page.overflows()


def test_a_comparison_shows_curves_verdicts_and_the_settings_that_differ(hemiola, page):
    for scheme in ("bsp", "async"):
        simulate(hemiola, scheme, "--nodes=2", f"sync.scheme={scheme}")
    url = compare(hemiola, "bsp", "async")
    for width in (360, 1400):
        page.open(url, width)
        assert page.count("#curves .charts:first-of-type canvas") == 3
        assert page.has_data("#curves")
        assert page.count("#results tbody tr") == page.count("#verdicts .cause") == 2
        assert "sync.scheme" in page.text("#differences")
        assert "model.dim" not in page.text("#differences")
        assert not page.overflows()
        assert page.requests() == {url}


def test_a_live_page_follows_a_run_from_before_its_start_to_its_end(hemiola, page):
    with served(hemiola, "out") as url:
        page.open(url)
        assert page.count("#no-record") == 1
        with endless_run(hemiola, "out", "--nodes=3", "sync.scheme=ssp(1)") as run:
            wait_until(lambda: page.count("#nodes tbody tr") == 3 and all(
                page.has_data(panel) for panel in ("#curves", "#timeline", "#memory", "#cpu")))
            assert page.text("#header .badge") == "running"
            page.run("document.getElementById('other-settings').open = true; scrollTo(0, 500)")
            os.kill(nodes_of(run.pid)[-1], signal.SIGKILL)
            wait_until(lambda: page.count("#nodes .badge.failed") == 1, while_running=[run])
            assert page.run("return scrollY") == 500
            assert page.count("#other-settings[open]") == 1
            run.send_signal(signal.SIGINT)
            wait_until(lambda: page.updates() == "none")
        assert page.text("#header .badge") == "stopped"
        assert page.requests() == {url, url + "data.json"}


def test_a_live_page_says_when_its_server_is_gone(hemiola, page):
    with served(hemiola, "out") as url:
        page.open(url)
    wait_until(lambda: page.updates() == "disconnected")
    assert page.count(".notice.connection") == 1
    page.open("about:blank")
    assert all("ERR_" in message for message in page.console())
