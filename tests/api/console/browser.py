"""Drives Chromium through Selenium."""

import base64
import json
import os
import pathlib
import shutil

from selenium import webdriver
from selenium.common.exceptions import StaleElementReferenceException, WebDriverException
from selenium.webdriver.chrome.service import Service

from cluster import until

SCREENSHOTS = pathlib.Path("build/console")
AXE = SCREENSHOTS / "package/axe.min.js"


class Browser:
    def __init__(self, home=None):
        """`home` is a directory with the user's certificate database."""
        options = webdriver.ChromeOptions()
        options.binary_location = shutil.which("chromium")
        flags = "headless disable-gpu disable-quic no-first-run disable-background-networking disable-component-update"
        flags += " disable-sync disable-dev-shm-usage no-proxy-server hide-scrollbars"
        # The sandbox does not work as root or in a container. Only Vow's own pages are loaded, over loopback.
        for flag in flags.split() + ["no-sandbox"]:
            options.add_argument("--" + flag)
        options.add_argument("--host-resolver-rules=MAP proxy.test 127.0.0.1, MAP * ~NOTFOUND, EXCLUDE 127.0.0.1")
        options.set_capability("goog:loggingPrefs", {"browser": "ALL", "performance": "ALL"})
        options.ignore_local_proxy_environment_variables()
        # Selects a client certificate without the dialog.
        selection = {"https://127.0.0.1:*,*": {"setting": {"filters": [{}]}}}
        options.add_experimental_option(
            "prefs", {"profile.content_settings.exceptions.auto_select_certificate": selection}
        )
        service = Service(shutil.which("chromedriver"), env=home and {**os.environ, "HOME": home})
        self.driver = webdriver.Chrome(service=service, options=options)
        self.run = self.driver.execute_script
        self.emulate(1280, "light")

    def emulate(self, width, scheme, height=800):
        screen = {"width": width, "height": height, "deviceScaleFactor": 1, "mobile": False}
        self.driver.execute_cdp_cmd("Emulation.setDeviceMetricsOverride", screen)
        self.driver.execute_cdp_cmd(
            "Emulation.setEmulatedMedia", {"features": [{"name": "prefers-color-scheme", "value": scheme}]}
        )

    def open(self, node, view=""):
        self.driver.get(f"{node.url}/#/{view}")

    def text(self, selector="body"):
        try:
            return self.run(
                "return [...document.querySelectorAll(arguments[0])].map((it) => it.innerText).join()", selector
            )
        except WebDriverException:  # the page is navigating
            return ""

    def expect_text(self, *texts, selector="body"):
        def has_all():
            displayed = self.text(selector)
            return all(item in displayed for item in texts)

        until(has_all, lambda: f"expected {texts} in {selector}:\n{self.text()}")

    def click(self, text, beside=None):
        within = f"//*[self::article or self::tr][contains(., '{beside}')]" if beside else ""

        def clicked():
            try:
                for item in self.driver.find_elements(
                    "xpath", f"{within}//*[self::a or self::button or self::summary][starts-with(., '{text}')]"
                ):
                    item.click()
                    return True
            except StaleElementReferenceException:
                return False

        until(clicked, lambda: f"no clickable element {text}:\n{self.text()}")

    def type(self, **fields):
        for name, text in fields.items():
            field = until(lambda: self.driver.find_elements("name", name), lambda: f"no field {name}:\n{self.text()}")[
                0
            ]
            field.clear()
            field.send_keys(text)

    def run_action(self, title, reason="a test", beside=None):
        self.click(title, beside)
        self.type(operator_name="ada", reason=reason + "\n")
        self.expect_text("Action completed.", selector="dialog")
        self.click("Close")

    def inspect(self, name):
        """Takes wide, narrow, light and dark screenshots. Fails on horizontal overflow or axe-core violations."""
        if not self.run("return !!window.axe"):
            self.run(AXE.read_text())
        for width, scheme in (390, "light"), (390, "dark"), (1280, "dark"), (1280, "light"):
            self.emulate(width, scheme)
            needed, height = self.run("return [document.documentElement.scrollWidth, document.body.scrollHeight]")
            self.emulate(width, scheme, max(min(height, 2000), 600))
            screenshot = self.driver.execute_cdp_cmd("Page.captureScreenshot", {})["data"]
            (SCREENSHOTS / f"{name}-{width}-{scheme}.png").write_bytes(base64.b64decode(screenshot))
            assert needed <= width, f"{name} needs {needed} pixels of {width}"
            if (width, scheme) in ((390, "dark"), (1280, "light")):
                found = self.run("return axe.run({ resultTypes: ['violations'] }).then((all) => all.violations)")
                assert not found, [
                    (item["id"], item["nodes"][0]["html"], item["nodes"][0]["failureSummary"]) for item in found
                ]

    def requests(self):
        """Returns the URLs requested since the last call."""
        events = (json.loads(item["message"])["message"] for item in self.driver.get_log("performance"))
        return [item["params"]["request"]["url"] for item in events if item["method"] == "Network.requestWillBeSent"]

    def errors(self):
        """Returns the exceptions and Content-Security-Policy violations since the last call."""
        return [
            item["message"]
            for item in self.driver.get_log("browser")
            if item["level"] == "SEVERE" and item["source"] != "network"
        ]
