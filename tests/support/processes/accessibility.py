"""Checks a page in the browser with axe-core."""

from tests.support.processes.foreign_station import foreign_package

VIOLATIONS = """(async () => {
  for (const each of document.querySelectorAll("details")) each.open = true;
  const { violations } = await axe.run({ resultTypes: ["violations"] });
  return violations.map((each) => `${each.id}: ${each.nodes[0].html}`);
})()"""


async def violations_of(page):
    """Return the violations of an open page, in light and in dark mode."""
    _, package = foreign_package("axe-core")
    await page.run((package / "axe.min.js").read_text())
    found = []
    for scheme in ("light", "dark"):
        feature = {"name": "prefers-color-scheme", "value": scheme}
        await page.ask("Emulation.setEmulatedMedia", features=[feature])
        found += await page.run(VIOLATIONS)
    return found
