"""Checks a page's accessibility with axe-core, which dev/setup.sh installs."""

from __future__ import annotations

from playwright.sync_api import Page

from tests.support import ROOT

AXE = ROOT / "build/npm/node_modules/axe-core/axe.min.js"
_RUN = """async (options) => {
    // The pages in frames are checked on their own.
    const { violations } = await axe.run(
        { iframes: false, preload: false, resultTypes: ["violations"], ...options });
    return violations.filter(({ impact }) => ["serious", "critical"].includes(impact))
        .flatMap(({ id, nodes }) => nodes.map(({ html, failureSummary }) =>
            `${id}: ${html.slice(0, 150)}: ${failureSummary.replace(/\\s+/g, " ")}`));
}"""


def serious_findings(page: Page) -> list[str]:
    """Returns what axe-core rates as serious or critical, in the light and in the dark theme."""
    page.evaluate(AXE.read_text(encoding="utf-8"))  # a script tag would violate the page's policy
    page.emulate_media(color_scheme="light")
    light = page.evaluate(_RUN, {})
    page.emulate_media(color_scheme="dark")
    # Only the colours have changed.
    dark = page.evaluate(_RUN, {"runOnly": ["color-contrast", "link-in-text-block"]})
    return [f"light: {finding}" for finding in light] + [f"dark: {finding}" for finding in dark]
