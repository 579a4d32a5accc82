"""Chromium, as a person uses it."""

import base64
import json
import pathlib
import shutil

from selenium import webdriver
from selenium.common.exceptions import StaleElementReferenceException, WebDriverException
from selenium.webdriver.chrome.service import Service

from cell import until

PICTURES = pathlib.Path("build/console")
AXE = PICTURES / "package/axe.min.js"


class Browser:
    def __init__(self):
        options = webdriver.ChromeOptions()
        options.binary_location = shutil.which("chromium")
        flags = "headless disable-gpu disable-quic no-first-run disable-background-networking disable-component-update"
        flags += " disable-sync disable-dev-shm-usage no-proxy-server hide-scrollbars"
        # Its sandbox works neither for root nor in a container. It is shown only our own pages, on the loopback.
        for flag in flags.split() + ["no-sandbox"]:
            options.add_argument("--" + flag)
        options.add_argument("--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE 127.0.0.1")
        options.set_capability("goog:loggingPrefs", {"browser": "ALL", "performance": "ALL"})
        options.ignore_local_proxy_environment_variables()
        self.driver = webdriver.Chrome(service=Service(shutil.which("chromedriver")), options=options)
        self.run = self.driver.execute_script
        self.emulate(1280, "light")

    def emulate(self, width, scheme, height=800):
        screen = {"width": width, "height": height, "deviceScaleFactor": 1, "mobile": False}
        self.driver.execute_cdp_cmd("Emulation.setDeviceMetricsOverride", screen)
        self.driver.execute_cdp_cmd(
            "Emulation.setEmulatedMedia", {"features": [{"name": "prefers-color-scheme", "value": scheme}]}
        )

    def open(self, node, view=""):
        self.driver.get(f"http://{node.http}/#/{view}")

    def text(self, of="body"):
        try:
            return self.run("return [...document.querySelectorAll(arguments[0])].map((it) => it.innerText).join()", of)
        except WebDriverException:  # the page is moving
            return ""

    def sees(self, *texts, of="body"):
        def has_all():
            shown = self.text(of)
            return all(each in shown for each in texts)

        until(has_all, lambda: f"not all of {texts} is in {of}:\n{self.text()}")

    def click(self, text, beside=None):
        within = f"//*[self::article or self::tr][contains(., '{beside}')]" if beside else ""

        def clicked():
            try:
                for each in self.driver.find_elements(
                    "xpath", f"{within}//*[self::a or self::button or self::summary][starts-with(., '{text}')]"
                ):
                    each.click()
                    return True
            except StaleElementReferenceException:
                return False

        until(clicked, lambda: f"there is no {text} to click:\n{self.text()}")

    def type(self, **fields):
        for name, text in fields.items():
            field = until(lambda: self.driver.find_elements("name", name), lambda: f"there is no field {name}")[0]
            field.clear()
            field.send_keys(text)

    def act(self, title, why="a test", beside=None):
        self.click(title, beside)
        self.type(who="ada", why=why + "\n")
        self.sees("It is done.", of="dialog")
        self.click("Close")

    def inspect(self, name):
        """Takes pictures of the page, wide and narrow, light and dark. It must fit, and axe-core must find nothing."""
        if not self.run("return !!window.axe"):
            self.run(AXE.read_text())
        for width, scheme in (390, "light"), (390, "dark"), (1280, "dark"), (1280, "light"):
            self.emulate(width, scheme)
            needed, height = self.run("return [document.documentElement.scrollWidth, document.body.scrollHeight]")
            self.emulate(width, scheme, max(min(height, 2000), 600))
            picture = self.driver.execute_cdp_cmd("Page.captureScreenshot", {})["data"]
            (PICTURES / f"{name}-{width}-{scheme}.png").write_bytes(base64.b64decode(picture))
            assert needed <= width, f"{name} needs {needed} pixels of {width}"
            if (width, scheme) in ((390, "dark"), (1280, "light")):
                found = self.run("return axe.run({ resultTypes: ['violations'] }).then((all) => all.violations)")
                assert not found, [
                    (each["id"], each["nodes"][0]["html"], each["nodes"][0]["failureSummary"]) for each in found
                ]

    def requests(self):
        """The addresses that were asked since the last call."""
        events = (json.loads(each["message"])["message"] for each in self.driver.get_log("performance"))
        return [each["params"]["request"]["url"] for each in events if each["method"] == "Network.requestWillBeSent"]

    def errors(self):
        """Exceptions, and whatever the content policy has forbidden, since the last call."""
        return [
            it["message"]
            for it in self.driver.get_log("browser")
            if it["level"] == "SEVERE" and it["source"] != "network"
        ]
