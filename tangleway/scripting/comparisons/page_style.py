"""The style that a comparison's page adds to that of a report."""

_COLOURS = (
    ("#59636e", "#a3adb7", "none"),
    ("#0060B0", "#56B4E9", "none"),
    ("#B03A00", "#F0803C", "7 3"),
    ("#00705A", "#5CC9A7", "2 3"),
    ("#93347E", "#E08CC4", "9 3 2 3"),
    ("#8A5A00", "#F0C24A", "4 2"),
    ("#4B4FA6", "#A9ACF0", "12 4"),
    ("#1b1f24", "#e8ebee", "1 4"),
)
"""Each case's colour in light and in dark mode, and its dashes."""

LOOKS = tuple(f"case-{number}" for number in range(len(_COLOURS)))

_CASES = "".join(
    f".{look}{{color:{day}}}.line.{look}{{stroke-dasharray:{dashes}}}"
    f"@media screen and (prefers-color-scheme:dark){{.{look}{{color:{night}}}}}"
    for look, (day, night, dashes) in zip(LOOKS, _COLOURS, strict=True)
)

PAGE_STYLE = (
    _CASES
    + """
h1,h2,h3,h4,p,li,.answer,.settings td,.bars span{overflow-wrap:anywhere}
header p{white-space:pre-line}
.plots{align-items:start}.key{margin:0 0 8px}
.answers{display:grid;grid-template-columns:repeat(auto-fit,minmax(min(100%,380px),1fr));gap:20px;
margin:24px 0 16px}
.answer{background:var(--card);border-radius:6px;padding:14px 18px;font-size:18px}
.answer ul{margin:8px 0;padding-left:22px}.answer p{margin:8px 0 0;font-size:15px}
.answer>i{display:inline-block;width:14px;height:14px;border-radius:3px;margin-right:8px}
.answer>i,.bars i,.key i{background:currentColor;print-color-adjust:exact}
.verdict{font-size:16px}.verdict ul{padding-left:22px}
.figures th[scope=row]{color:var(--ink);font-weight:400;overflow-wrap:break-word}
.figures td.number:not(:last-child){white-space:normal}
.figures th.number{white-space:normal;overflow-wrap:anywhere}
.figures :is(td,th):last-child{padding-right:0}
.figures small{display:block;color:var(--quiet);font-size:12px;line-height:1.3}
.bars{display:grid;grid-template-columns:fit-content(35%) 1fr;gap:2px 10px;font-size:14px}
.bars h4{grid-column:1/-1;margin:8px 0 0}
.bars i{display:inline-block;height:12px;margin-right:6px;border-radius:2px}
@media(max-width:600px){main{padding:20px 12px 40px}figure{padding:12px 10px}
.figures :is(td,th),.settings :is(td,th){padding-right:8px;font-size:13px}}
@media print{.plots,.answers{grid-template-columns:1fr 1fr;gap:10px}body,.answer{font-size:13px}
h2{margin-top:20px;break-after:avoid}.answer,.verdict,tr{break-inside:avoid}
.figures :is(td,th),.settings :is(td,th){font-size:11px;padding:3px 6px 3px 0}
.figures small{font-size:9px}.streets{max-height:9cm}details.behind:not([open]){display:none}}
"""
)
