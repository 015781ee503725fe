/** Light or dark, following the system setting. */
export const style = `
:root{color-scheme:light dark;--ink:#1c2430;--soft:#5f6b7a;--line:#d5dbe3;--ground:#fff;--sheet:#fff;--card:#f6f8fa;--bad:#c22f2f;--good:#1a7f45;
--leads:#7fb5e6;--down:#4b5563;--frozen:#a78bda;--apart:#e9a23b;--unfit:#d06a9c;--full:#8d7a3f;--readonly:#9aa5b1;--still:#f0b4b4;--mark:#fff1b8}
@media(prefers-color-scheme:dark){:root{--ink:#e5e9ef;--soft:#95a1b1;--line:#303a46;--ground:#0f141a;--sheet:#161b22;--card:#161b22;--bad:#ff7b72;--good:#56d364;
--leads:#2f6ca8;--down:#8b95a3;--frozen:#8468bd;--apart:#b9781c;--unfit:#a34873;--full:#7d6b34;--readonly:#5e6975;--still:#7a2f2f;--mark:#4d4214}}
*{box-sizing:border-box}
body{margin:0 auto;padding:24px clamp(12px,4vw,40px) 60px;max-width:1180px;font:15px/1.5 system-ui,sans-serif;color:var(--ink);background:var(--ground);overflow-wrap:break-word}
h1{font-size:22px;line-height:1.35;margin:0 0 6px;text-wrap:balance}h1 b{color:var(--bad)}h1 b.good{color:var(--good)}
h2{font-size:16px;margin:34px 0 10px}
p{margin:6px 0}.soft,.note,.legend{color:var(--soft);font-size:13px}
.command{display:flex;gap:8px;align-items:center;margin:14px 0}
code{font:13px ui-monospace,monospace;background:var(--card);border:1px solid var(--line);border-radius:6px;padding:6px 10px;overflow-x:auto;white-space:pre}
button{font:inherit;font-size:13px;color:var(--ink);background:var(--card);border:1px solid var(--line);border-radius:6px;padding:5px 12px;cursor:pointer;white-space:nowrap}
button:hover{border-color:var(--soft)}
.picture{overflow-x:auto;background:var(--sheet);border:1px solid var(--line);border-radius:8px}
svg.story{display:block}.step{cursor:pointer}.step:focus,.step:hover{outline:none}.step:hover text,.step:focus text{text-decoration:underline}
.lanes{width:100%;min-width:640px;display:block;font:12px system-ui,sans-serif}.wide{overflow-x:auto}
.lanes text{fill:var(--ink)}.lanes .time{fill:var(--soft)}.lanes .lane{fill:var(--card)}.lanes .grid{stroke:var(--line)}
.leads{fill:var(--leads);background:var(--leads)}.down{fill:var(--down);background:var(--down)}.frozen{fill:var(--frozen);background:var(--frozen)}
.apart{fill:var(--apart);background:var(--apart)}.unfit{fill:var(--unfit);background:var(--unfit)}.full{fill:var(--full);background:var(--full)}
.read-only{fill:var(--readonly);background:var(--readonly)}.still{fill:var(--still);background:var(--still)}
.lanes .tick{stroke:var(--bad);stroke-width:1.5;cursor:pointer}.lanes .hovered,.lanes .pinned{stroke-width:5}
.legend span{display:inline-block;white-space:nowrap;margin-right:12px}.legend i{display:inline-block;width:12px;height:12px;border-radius:3px;margin-right:5px;vertical-align:-1px}.legend i.tick{width:2px;background:var(--bad)}
#search{font:inherit;color:inherit;background:var(--card);border:1px solid var(--line);border-radius:6px;padding:6px 10px;width:min(320px,100%)}
#events{list-style:none;margin:10px 0;padding:0;max-height:480px;overflow:auto;border:1px solid var(--line);border-radius:8px;font-size:13.5px}
#events li{padding:2px 12px 2px 86px;text-indent:-74px;cursor:pointer}#events li.hovered{background:var(--card)}#events li.pinned{background:var(--mark)}
#events .fault{color:var(--bad)}time{display:inline-block;min-width:74px;text-indent:0;color:var(--soft);font-variant-numeric:tabular-nums}
.changed{color:var(--ink);padding:2px 0 6px;text-indent:0}p.changed{padding:8px 12px;background:var(--mark)}
#events small{color:var(--soft);margin-left:6px;white-space:nowrap}
#stalls{max-height:320px;overflow:auto}#stalls td{font-family:inherit;font-variant-numeric:tabular-nums}#stalls td:not(:last-child){white-space:nowrap;text-align:right}#stalls time{min-width:0}
table{border-collapse:collapse;font-size:13px}td{padding:2px 18px 2px 0;vertical-align:top}td:first-child{font-family:ui-monospace,monospace}
`;
