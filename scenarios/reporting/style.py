"""The style of a report: light and dark, wide and narrow, and printed.

Good results are blue and bad ones vermilion; a sign and a word always say the same. Each service
has its own colour and line style; parking and tolls also have their own shapes.
"""

from tangleway.negotiation import SERVICES

LOOKS = (
    ("#0060B0", "#56B4E9", "none"),
    ("#8A5A00", "#F0C24A", "6 3"),
    ("#93347E", "#E08CC4", "2 3"),
    ("#00705A", "#5CC9A7", "none"),
    ("#4B4FA6", "#A9ACF0", "none"),
    ("#6B6000", "#D6CC5A", "9 3 2 3"),
    ("#8A4B2A", "#DDA58A", "4 2"),
)
"""Colour in light mode, colour in dark mode, and dash pattern for each service, in the order of
`SERVICES`."""


def _service_style() -> str:
    """Return the CSS rules for services; if there are too many services, some share a style."""
    by_day = []
    by_night = []
    rules = []
    for number, (service, about) in enumerate(SERVICES.items()):
        day, night, dash = LOOKS[number % len(LOOKS)]
        by_day.append(f"--{service}:{day};")
        by_night.append(f"--{service}:{night};")
        rules.append(f".{service},.shop.role-{about.seller}{{color:var(--{service})}}")
        rules.append(f".line.{service}{{stroke-dasharray:{dash}}}")
    dark = f"@media(prefers-color-scheme:dark){{:root{{{''.join(by_night)}}}}}"
    return f":root{{{''.join(by_day)}}}{dark}{''.join(rules)}"


STYLE = (
    _service_style()
    + """
:root{color-scheme:light dark;--paper:#fff;--card:#f5f7f9;--ink:#1b1f24;--quiet:#59636e;
--line:#d4dae0;--good:#0060B0;--bad:#B03A00;--all:#59636e;--struck:#B03A00}
@media(prefers-color-scheme:dark){:root{--paper:#14171a;--card:#1d2125;--ink:#e8ebee;
--quiet:#a3adb7;--line:#3a4148;--good:#56B4E9;--bad:#F0803C;--all:#a3adb7;--struck:#D55E00}}
*{box-sizing:border-box}
body{margin:0;background:var(--paper);color:var(--ink);
font:16px/1.5 system-ui,-apple-system,"Segoe UI",Roboto,sans-serif}
main{max-width:1180px;margin:0 auto;padding:32px 20px 64px}
h1{font-size:30px;line-height:1.2;margin:0 0 6px}
h2{font-size:20px;margin:48px 0 12px}
p{margin:0 0 12px;max-width:75ch}
.quiet,figcaption{color:var(--quiet)}
.verdict{margin:24px 0;padding:14px 18px;border-left:6px solid;border-radius:6px;
background:var(--card);font-size:18px}
.verdict ul{margin:4px 0 0;font-size:16px;overflow-wrap:anywhere}
.verdict.good{border-color:var(--good)}.verdict.bad{border-color:var(--bad)}
.sign.good,.good>b{color:var(--good)}.sign.bad,.bad>b{color:var(--bad)}
.tiles{display:grid;grid-template-columns:repeat(auto-fit,minmax(140px,1fr));gap:12px;margin:0}
.tiles div{background:var(--card);border-radius:6px;padding:12px 16px}
.tiles dt{color:var(--quiet);font-size:14px}
.tiles dd{margin:0;font-size:24px;font-weight:600;font-variant-numeric:tabular-nums}
.tiles small{font-size:14px;font-weight:400;color:var(--quiet)}
.plots{display:grid;grid-template-columns:repeat(auto-fit,minmax(min(100%,480px),1fr));gap:20px}
figure{margin:0;padding:16px 16px 12px;background:var(--card);border-radius:6px;min-width:0}
figure h3{font-size:16px;margin:0 0 8px}
figure.full{margin-bottom:20px}.forged{margin-top:16px;max-width:920px}
header figure{max-width:640px}header .tiles{margin:0 0 20px}header h2{margin-top:20px}
.full .room,.wide{overflow-x:auto}
.full .room svg{min-width:760px}
figcaption{font-size:14px;line-height:1.45;margin-top:6px;max-width:80ch}
svg{display:block;width:100%;height:auto}
svg text{fill:var(--ink);font:12px system-ui,sans-serif}
svg .tick{fill:var(--ink);font-size:11.5px}svg .quiet{fill:var(--quiet)}
.axis{stroke:var(--quiet);fill:none}.grid{stroke:var(--line);fill:none}
.limit{stroke:var(--bad);stroke-width:1.5;stroke-dasharray:7 4}
svg .limit-name{fill:var(--bad);font-weight:600}
.line{fill:none;stroke-width:2;stroke-linejoin:round;stroke:currentColor}
.line.faint{stroke-width:1;opacity:.5}
.area{fill:currentColor;opacity:.16}.bar,.block,.dot{fill:currentColor}
.dot{stroke:var(--card);stroke-width:.8}.cross{stroke:currentColor;stroke-width:2.4;fill:none}
.all{color:var(--all)}
.line.faint{stroke-dasharray:none}
svg .bad,.fault,.death,.alarm,.lie{color:var(--bad)}
.struck{fill:var(--struck);opacity:.13}.struck-bar{color:var(--struck)}
.block{opacity:.85}.block.struck-bar{opacity:.35}
.line.all{stroke:none}
.legend{display:flex;flex-wrap:wrap;gap:4px 18px;font-size:13px;margin:0 0 4px;padding:0;
list-style:none}
.legend svg{display:inline-block;width:12px;height:12px;margin-right:6px;
vertical-align:-1px}
table{border-collapse:collapse;font-size:14px;min-width:100%}
th{text-align:left;color:var(--quiet);font-weight:500}
th,td{padding:6px 14px 6px 0;border-bottom:1px solid var(--line);vertical-align:top}
.number{text-align:right;font-variant-numeric:tabular-nums;white-space:nowrap}
.sign{white-space:nowrap}td .sign{white-space:normal}td:first-child .sign{white-space:nowrap}
code{font:13px ui-monospace,Menlo,Consolas,monospace;overflow-wrap:anywhere}
td code{overflow-wrap:normal}
details{background:var(--card);border-radius:6px;padding:12px 16px;margin:0 0 12px}
summary{cursor:pointer;font-weight:500}details[open]>summary{margin-bottom:12px}
.behind{background:none;padding:0;margin:48px 0 0}.behind>summary{font-size:20px;font-weight:600}
footer{margin-top:56px;font-size:14px;color:var(--quiet)}
.key{display:flex;flex-wrap:wrap;gap:4px 18px;list-style:none;margin:10px 0 0;padding:0;
font-size:14px;color:var(--quiet)}
.key i{display:inline-block;width:12px;height:12px;border-radius:3px;background:currentColor;
margin-right:6px}
@media(max-width:600px){.plots svg .tick{font-size:14.5px}
.checks :is(table,tbody,tr,td){display:block}
.checks th{display:none}.checks td{border:0;padding:0 0 2px}.checks tr{padding:8px 0;
border-bottom:1px solid var(--line)}.full .room svg{min-width:0}}
@media print{main{max-width:none;padding:0}
figure,details{break-inside:avoid}}
"""
)
"""The style of everything but the stage."""
